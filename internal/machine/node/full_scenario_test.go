package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestFullScenarios plays the files of testdata/full. a is a node with W=1, which owns all partitions
// together with b and c. The test takes the part of these two. The disk has 100 MiB, and its
// thresholds are 20 and 10 MiB. Commands:
//
//	measure left=MIB [kib=]                  reports the free space
//	put KEY [bytes=], delete KEY, get KEY    requests of a client; a delete has the context of a read
//	apply KEY [bytes=] [of=NODE], hint KEY for=NODE, read KEY    requests of peer b
//	answer NODE refused|stored|done          answers the latest request to a peer
//
// The output has the answer to the client, the messages to peers, and the number of written records.
func TestFullScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/full", func(t *testing.T, path string) {
		p := newFullNode(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			p.output.Reset()
			p.command(t, d)
			p.settle()
			return p.output.String()
		})
	})
}

// fullNode has the Control and the only shard of node a.
type fullNode struct {
	*testShard
	control *node.Control
	asked   map[id.Node]core.Envelope // the latest request to each peer that is not answered
	writes  byte                      // number of requests, for write IDs
	output  strings.Builder
}

func newFullNode(t *testing.T) *fullNode {
	t.Helper()
	o := controlOptions("a:1")
	o.Self, o.Shards, o.Coordinator.W, o.MaxHintBytes = "a", 1, 1, 1<<20
	setThresholds(&o)
	p := &fullNode{testShard: newTestShard(o, newLayout(t, "a", "b", "c")), asked: make(map[id.Node]core.Envelope)}
	var err error
	if p.control, err = node.NewControl(o, p.store); err != nil {
		t.Fatal(err)
	}
	drain(p.control, p.store, p.control.Begin)
	return p
}

func (p *fullNode) command(t *testing.T, d *datadriven.TestData) {
	key := ""
	if len(d.CmdArgs) > 0 {
		key = d.CmdArgs[0].Key
	}
	size, of, owner := 10, "b", "c"
	d.MaybeScanArgs(t, "bytes", &size)
	d.MaybeScanArgs(t, "of", &of)
	d.MaybeScanArgs(t, "for", &owner)
	switch d.Cmd {
	case "measure":
		p.measure(t, d)
	case "put", "delete", "get":
		p.now.Wall += time.Minute // a get would ask whether recent puts are finished
		p.submit(d.Cmd, key, size)
	case "apply":
		p.deliver("b", []byte(key), &core.Apply{Key: newKey(key), Set: versionOf(id.Node(of), make([]byte, size))})
	case "hint":
		p.deliver("b", []byte(key), &core.Hint{Key: newKey(key), Set: versionOf("b", make([]byte, size)), Owner: id.Node(owner)})
	case "read":
		p.deliver("b", []byte(key), &core.Read{Key: newKey(key)})
	case "answer":
		p.answer(t, id.Node(key), d.CmdArgs[1].Key)
	default:
		t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
	}
}

func (p *fullNode) measure(t *testing.T, d *datadriven.TestData) {
	var whole, kib uint64
	d.ScanArgs(t, "left", &whole)
	d.MaybeScanArgs(t, "kib", &kib)
	p.control.MeasuredSpace(p.now, kvstore.SpaceReport{Left: whole*mib + kib<<10, Total: 100 * mib})
	if v := p.control.View(); v != nil {
		view := stableView("a", p.layout)
		view.Space = v.Space
		p.SetView(p.now, view, &p.out)
	}
	fmt.Fprintln(&p.output, p.control.Status().Space.State)
}

func (p *fullNode) submit(op, key string, size int) {
	p.writes++
	r := &clientop.Request{
		Req: 1, Op: clientop.OpGet, Key: newKey(key), Deadline: p.now.Mono + time.Second,
		Options: clientop.Options{R: 1, WriteID: version.WriteID{p.writes}},
	}
	switch op {
	case "put":
		r.Op, r.Value = clientop.OpPut, make([]byte, size)
	case "delete":
		var out core.Out
		p.Submit(p.now, &clientop.Request{Req: 2, Op: clientop.OpInspect, Key: r.Key}, &out)
		r.Op, r.Context, r.HasContext = clientop.OpDelete, out.Replies[0].Result.Context, true
	}
	p.Submit(p.now, r, &p.out)
}

func (p *fullNode) answer(t *testing.T, n id.Node, how string) {
	e, ok := p.asked[n]
	if !ok {
		t.Fatalf("%s has no request to answer", n)
	}
	delete(p.asked, n)
	var m core.Message = &core.Refused{Why: core.RefusedStorageFull}
	switch how {
	case "stored":
		m = &core.Applied{}
	case "done":
		m = &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Acknowledged: 1, Required: 1}}
	}
	p.Deliver(p.now, &core.Envelope{
		From: n, To: "a", Cluster: cluster, Req: e.Req, Start: e.Start, Reply: true,
		Stamp: e.Stamp, Deadline: p.now.Mono + time.Second, Msg: m,
	}, &p.out)
}

// settle makes all writes durable, and prints the effects.
func (p *fullNode) settle() {
	for {
		writes, held := countRecords(p.out.Writes), append(p.out.SendsHeld, p.out.Sends...)
		for i := range held {
			p.sent(&held[i])
		}
		for _, r := range append(p.out.Replies, p.out.RepliesHeld...) {
			fmt.Fprintf(&p.output, "client: %v %v\n", r.Result.Code, r.Result.Outcome)
		}
		if writes > 0 {
			fmt.Fprintf(&p.output, "%d records written\n", writes)
		}
		p.store.Commit(p.out.Writes)
		n := p.EndBatch()
		p.out.Reset()
		if writes == 0 {
			return
		}
		p.Durable(p.now, n, &p.out)
	}
}

// sent prints a message to a peer.
func (p *fullNode) sent(e *core.Envelope) {
	message := strings.TrimPrefix(fmt.Sprintf("%T", e.Msg), "*core.")
	if r, ok := e.Msg.(*core.Refused); ok {
		message += ": " + r.Why.String()
	}
	if !e.Reply {
		p.asked[e.To] = *e
	}
	fmt.Fprintf(&p.output, "to %s: %s\n", e.To, message)
}

// countRecords counts the writes that are not for the index of rows.
func countRecords(writes []kvstore.Write) (n int) {
	for i := range writes {
		if _, _, _, isIndex := kvstore.ParseRowIndexKey(writes[i].Key); !isIndex {
			n++
		}
	}
	return n
}
