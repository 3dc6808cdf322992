package tcpframes

import (
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/documents"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
)

// relays creates the messages with which a node sends puts to another datacentre.
type relays struct {
	documents.Documents
	count uint32
	start uint64
}

func newRelays() *relays {
	d := documents.New(1)
	return &relays{Documents: d, start: d.Uint64()}
}

// next returns a message with a new document, and the size of the document.
func (r *relays) next(now time.Duration) (*core.Envelope, int) {
	r.count++
	w := version.Write{Timestamp: time.Now().UnixNano(), Data: r.Next()}
	binary.BigEndian.PutUint64(w.ID[:], r.Uint64())
	binary.BigEndian.PutUint64(w.ID[8:], r.Uint64())
	actor := version.Actor{Node: "node-1", Epoch: version.Epoch{Start: r.start, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, w)
	return &core.Envelope{
		From: "node-1", To: "node-4", Cluster: r.start + 1, Instance: r.start + 2, Start: r.start,
		Req: core.NewReqID(r.IntN(2), core.MachineCoordinator, r.Uint32N(4), r.count), Partition: ring.Partition(r.IntN(256)),
		Stamp:    core.Stamp{Layout: ring.Name{Number: 3, Digest: r.start + 3}, Phase: core.PhaseDone},
		Deadline: now + 6*time.Second - time.Duration(r.IntN(1e6)),
		Msg:      &core.Relay{Key: kvstore.NewKey(fmt.Sprintf("document:%08d", r.IntN(1e8))), Set: set},
	}, len(w.Data)
}

// A put of 1 KiB of JSON costs a link between datacentres at most 0.6 times the value and 150 bytes, with its answer
// and the headers of all packets. The test prints the cost.
func TestTrafficOfPuts(t *testing.T) {
	long.Only(t)
	const (
		puts     = 4000
		interval = 15 * time.Millisecond // 200 puts a second by three nodes
		headers  = 14 + 20 + 32          // of a packet: Ethernet, IP, and TCP with timestamps
		frame    = 4
	)
	synctest.Test(t, func(t *testing.T) {
		n := memconn.New()
		a, b := startIn(t, n, "a", everyone), startIn(t, n, "b", everyone)
		r, value := newRelays(), 0
		for range puts {
			e, size := r.next(a.mono())
			value += size
			a.Queue("b:1", e)
			a.Flush("b:1")
			got := <-b.delivered
			b.Queue("a:1", &core.Envelope{
				From: got.To, To: got.From, Cluster: got.Cluster, Instance: got.Instance + 1, Req: got.Req, Reply: true, Start: got.Start,
				Partition: got.Partition, Stamp: got.Stamp, Deadline: b.mono() + id.MaxMessageAge, CanWait: true, Msg: &core.Relayed{},
			})
			b.Flush("a:1")
			time.Sleep(interval)
			for len(a.delivered) > 0 {
				<-a.delivered
			}
		}
		sent, answered := a.Stats().Sent, b.Stats().Sent
		packets := 2 * (sent.Messages + answered.Messages) // with an acknowledgement for each
		total := (sent.Bytes + answered.Bytes + frame*(sent.Messages+answered.Messages) + headers*packets) / puts
		t.Logf("a value of %d bytes needs %d; the messages have %d, and the answers %d", value/puts, total, sent.Bytes/puts, answered.Bytes/puts)
		if most := uint64(0.6*float64(value)/puts) + 150; total > most {
			t.Errorf("a put needs %d bytes on the link; want at most %d", total, most)
		}
	})
}
