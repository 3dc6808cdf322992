package coordinator

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// expiring returns a put that expires in a minute.
func (b *bench) expiring() clientop.Request {
	r := b.put(true)
	r.Options.Expires = int64(b.now.Wall + time.Minute)
	return r
}

// A get shows a value until it expires, and then a context that covers it.
func TestGetAfterTheExpiry(t *testing.T) {
	b := newBench(t, "a", 3)
	b.clockView(core.ClockRight)
	put := b.expiring()
	b.submit(put)
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	b.result()
	get := func() clientop.Result {
		b.submit(clientop.Request{Op: clientop.OpGet, Key: put.Key, Options: clientop.Options{R: 1}})
		return b.result()
	}
	if r := get(); r.Code != contract.CodeOK || r.Set.Live()[0].Expires != put.Options.Expires {
		t.Errorf("before the end: %+v", r)
	}
	b.now.Wall += time.Minute
	if r := get(); r.Code != contract.CodeNotFound || len(r.Set.Live()) > 0 || r.Context.IsEmpty() {
		t.Errorf("after the end: %+v", r)
	}
}

// A restore writes all siblings in one step. A retry finds them.
func TestRestoreWritesAllSiblings(t *testing.T) {
	b := newBench(t, "a", 3)
	b.clockView(core.ClockRight)
	var saved version.Siblings
	for i := range 3 {
		a := clientop.NotMinted()
		saved, _ = saved.Put(version.Clock{}, a, version.Write{ID: version.WriteID{byte(i + 1)}, Data: fmt.Append(nil, i), Timestamp: int64(i), Expires: int64(i) * int64(time.Hour)})
	}
	r := b.put(true)
	restore, err := clientop.NewRestore(saved)
	if err != nil {
		t.Fatal(err)
	}
	r.Op, r.Value, r.Restore = clientop.OpRestore, nil, restore
	again := r
	b.submit(r)
	b.commit()
	set := b.take("b").Msg.(*core.Apply).Set
	if len(set.Versions) != 3 {
		t.Fatalf("%d siblings are written", len(set.Versions))
	}
	for i, v := range set.Versions {
		want := saved.Versions[i]
		if v.Dot.Actor.Node != "a" || v.WriteID != want.WriteID || v.Timestamp != want.Timestamp || v.Expires != want.Expires || string(v.Data) != string(want.Data) {
			t.Errorf("sibling %d is %+v; want a new version of %+v", i, v, want)
		}
	}
	b.submit(again)
	if second := b.take("b"); !second.Msg.(*core.Apply).Set.Equal(set) {
		t.Errorf("a retry writes %v after %v", second.Msg.(*core.Apply).Set, set)
	}
}
