package node_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const largeValueBytes = 2 * clientop.SmallReadBytes

// newReadingShard returns a shard with a small value, the large values large0 to large9, and memory for three of them.
func newReadingShard(t *testing.T, members ...id.Node) *testShard {
	t.Helper()
	o := controlOptions("a:1")
	o.ReadBytes = 3 * largeValueBytes
	o.Coordinator.R = len(members)/2 + 1
	b := newTestShard(o, newLayout(t, members...))
	store := func(key string, size int) {
		b.deliver("n1", []byte(key), &core.Apply{Key: newKey(key), Set: versionOf("n1", bytes.Repeat([]byte{'v'}, size))})
	}
	store("small", 10)
	for i := range 10 {
		store(fmt.Sprint("large", i), largeValueBytes)
	}
	b.commit()
	return b
}

func (b *testShard) beginGet(key string, fetch clientop.Fetch) {
	q := &clientop.Request{Op: clientop.OpGet, Key: newKey(key), Arrived: b.now.Mono, Deadline: b.now.Mono + time.Second}
	if fetch == clientop.FetchHead {
		q.Names, q.Options = types.NoNames(), clientop.Options{Typed: true, Fetch: fetch}
	}
	b.Submit(b.now, q, &b.out)
}

func TestLargeReadsWaitForMemory(t *testing.T) {
	b := newReadingShard(t, "n1")
	for i := range 10 {
		b.beginGet(fmt.Sprint("large", i), clientop.FetchValue)
	}
	b.beginGet("small", clientop.FetchValue)
	b.beginGet("large0", clientop.FetchHead)
	if r := b.out.Replies; len(r) != 2 || r[0].Result.Size() != 10 || r[1].Result.Size() != 0 || len(r[1].Result.Set.Live()) != 1 {
		t.Fatalf("%d reads are answered at once; want the small one and the head", len(r))
	}
	b.commit()
	for _, want := range []int{3, 3, 3, 1} {
		if at, _ := b.Next(); at > b.now.Mono {
			t.Fatal("the shard is not due although it has memory")
		}
		b.Tick(b.now, &b.out)
		b.Tick(b.now, &b.out)
		if len(b.out.Replies) != want || b.out.Replies[0].Result.Size() != largeValueBytes {
			t.Fatalf("a drain answers %d large reads; want %d", len(b.out.Replies), want)
		}
		b.commit()
	}
	if b.beginGet("large0", clientop.FetchValue); len(b.out.Replies) != 1 {
		t.Error("a further large read needs two tries, although there is memory")
	}
}

func TestWaitingReadsAreAnswered(t *testing.T) {
	for want, end := range map[contract.Code]func(*testShard){
		contract.CodeStopped:    func(b *testShard) { b.Abandon(&b.out) },
		contract.CodeOverloaded: func(b *testShard) { b.Tick(core.Now{Mono: b.now.Mono + 900*time.Millisecond}, &b.out) },
	} {
		b := newReadingShard(t, "n1")
		b.beginGet("large0", clientop.FetchValue)
		if end(b); len(b.out.Replies) != 1 || b.out.Replies[0].Result.Code != want || b.Waiting() != 0 {
			t.Errorf("the replies are %+v; want one with %v", b.out.Replies, want)
		}
	}
}

func TestOwnerLeavesOutValues(t *testing.T) {
	b := newReadingShard(t, "n1", "n2", "n3")
	answer := func(m core.Read) *core.ReadReply {
		m.Key = newKey("large0")
		b.deliver("n2", m.Key.Bytes(), &m)
		return b.out.Sends[len(b.out.Sends)-1].Msg.(*core.ReadReply)
	}
	if a := answer(core.Read{Allowance: clientop.SmallReadBytes}); a.Omitted != largeValueBytes || !a.Set.IsEmpty() {
		t.Errorf("with a small allowance, the answer has %d bytes and omits %d", a.Set.DataBytes(), a.Omitted)
	}
	if a := answer(core.Read{Allowance: clientop.SmallReadBytes, Head: true}); a.Set.DataBytes() != 0 || len(a.Set.Live()) != 1 || !a.Excerpt {
		t.Errorf("the answer for a head is %+v", a)
	}
	if a := answer(core.Read{}); a.Set.DataBytes() != largeValueBytes {
		t.Errorf("without an allowance, the answer has %d bytes", a.Set.DataBytes())
	}
}
