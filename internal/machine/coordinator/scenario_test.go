package coordinator

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestScenarios plays the files in testdata. In each, node a coordinates requests for one key, with N=3 and R=W=2.
// A file with a hyphen in its name is the scenario of a safety rule. `go test -rewrite` writes the output anew.
//
// These commands print what a sends, the answer to the client, and the tasks that are running afterwards:
//
//	put|get|delete [OPTION...]       a client's request; the put with the write ID 1 has the value v1
//	add [OPTION...]                  a client adds 1 to a counter
//	setnx [OPTION...]                a client puts a value if the key is missing
//	script [read=N] [waited=DURATION]   a script adds 1, after it has read this number or a missing key
//	durable                          a's own batch is on its disk
//	answer NODE...                   each node executes and answers its open questions
//	refuse NODE stale|full|overloaded|stopping   the node refuses its open questions
//	unsent NODE                      they could not be sent
//	duplicate NODE                   the network delivers the node's latest answer or forward again
//	pass DURATION                    time passes
//	stall DURATION                   time passes while a stands still, so its timers do not run
//	dead|suspected NODE...           a learns that these nodes are dead, or suspects them
//	holds NODE OWNER                 a learns that the node has hints or markers for the owner
//	clock right|wrong|unknown [ahead=DURATION]   a learns how its wall clock compares with the others
//	shutdown finishing|announcing    a reaches this phase of an orderly stop
//	layout copy|moved|done           the cluster reaches this phase of the change to its larger layout
//	members NODE...                  the cluster has finished a change to a layout with these members
//
// The options of a request are:
//
//	strict, overwrite, previous, blocking, r=N, w=N, timeout=DURATION, ttl=DURATION   as in the API
//	seen                the context is that of the latest result, or of the latest command write
//	id=N                the write ID; the default is one more than the last
//	repeat              the sender repeats a write that got no answer
//	begin-by=DURATION   the write must begin within this time; if it is negative, the time is over
//	first               the write must go to the first live owner
//	forwarded           node e forwards the write, by default with begin-by=300ms
//
// The other commands create or print data. A PLACE is the replica of a node, such as b, or its hints, such as b.hints.
//
//	cluster nodes=N [foreign] [grows=N] [reduced]   begins a scenario; foreign: a is no owner; reduced: one vote may do
//	write PLACE VALUE [id=N] [ttl=DURATION]   another node replaces what it has with a value, or with "tombstone"
//	write PLACE add=N                another node adds to a counter
//	copy|move PLACE PLACE            the second place gets what the first one has
//	forget PLACE                     the place removes the key and its clock
//	show PLACE|client                prints the values and the clock, or the client's context; b1 is b's first dot
//
// The output and the command write give a TTL by the clocks of the other nodes. A negative one has expired.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, new(scenario).run)
	})
}

// scenario is the state of a file in testdata.
type scenario struct {
	*bench
	key     []byte
	layouts []*ring.Layout
	// questions has the messages to each node that it has not answered.
	questions map[id.Node][]core.Envelope
	// deliveries has, for each node, a function that delivers its latest message.
	deliveries map[id.Node]func()
	// places has the replicas and hints of the other nodes.
	places map[string]version.Siblings
	// dots has the versions that other nodes have minted.
	dots map[version.WriteID]version.Dot
	// context is what the client has seen.
	context version.Clock
	// forwards is the number of forwards that e has sent.
	forwards uint32
}

// run executes a command and returns its output.
func (s *scenario) run(t *testing.T, d *datadriven.TestData) string {
	if d.Cmd == "cluster" {
		*s = newScenario(t, d)
		return s.describe(s.layouts[0])
	}
	s.t = t
	switch d.Cmd {
	case "write":
		return s.write(d)
	case "copy", "move":
		return s.transfer(word(d, 0), word(d, 1), d.Cmd == "move")
	case "forget":
		delete(s.places, word(d, 0))
		return s.show(word(d, 0))
	case "show":
		return s.show(word(d, 0))
	}
	return s.play(d) + s.effects()
}

// word returns an argument of a command by its position, or "".
func word(d *datadriven.TestData, i int) string {
	if i >= len(d.CmdArgs) {
		return ""
	}
	return d.CmdArgs[i].Key
}

// nodesOf returns the arguments of a command that have no value.
func nodesOf(d *datadriven.TestData) (nodes []id.Node) {
	for _, arg := range d.CmdArgs {
		if len(arg.Vals) == 0 {
			nodes = append(nodes, id.Node(arg.Key))
		}
	}
	return nodes
}

func newScenario(t *testing.T, d *datadriven.TestData) scenario {
	var nodes, grows int
	d.ScanArgs(t, "nodes", &nodes)
	s := scenario{
		bench: newBench(t, "a", nodes).repairing(1 << 20), questions: map[id.Node][]core.Envelope{}, deliveries: map[id.Node]func(){},
		places: map[string]version.Siblings{}, dots: map[version.WriteID]version.Dot{},
	}
	s.now.Wall += 24 * time.Hour // so that a clock that is behind shows a positive time
	if d.HasArg("reduced") {
		s.config.MinR, s.config.MinW = 1, 1
	}
	old := s.Coordinator.view.ReadLayout()
	s.setLayouts(core.PhaseDone, old)
	s.key, s.layouts = s.bench.key(!d.HasArg("foreign")), []*ring.Layout{old}
	if !d.MaybeScanArgs(t, "grows", &grows) {
		return s
	}
	next := s.plan(layout(t, grows).Members())
	for i := range 1000 {
		s.key = fmt.Appendf(nil, "key-%d", i)
		p := old.Partition(s.key)
		if old.Owns("a", p) && next.Owns("a", p) && slices.ContainsFunc(next.Owners(p), func(n id.Node) bool { return !old.Owns(n, p) }) {
			return s
		}
	}
	t.Fatal("no key of a gets a new owner")
	return s
}

func (s *scenario) describe(l *ring.Layout) string {
	all := l.AppendPreference(nil, l.Partition(s.key), len(l.Members()))
	return fmt.Sprintf("layout %d: owners %v, fallbacks %v\n", l.Name().Number, all[:l.OwnerCount()], all[l.OwnerCount():])
}

// play executes a command that a takes part in. It returns what the command prints beside its effects.
func (s *scenario) play(d *datadriven.TestData) string {
	first := word(d, 0)
	switch d.Cmd {
	case "put", "get", "delete", "add", "setnx", "script":
		s.send(s.request(d), d.HasArg("forwarded"))
	case "durable":
		s.commit()
	case "answer":
		return s.respond(nodesOf(d), func(e core.Envelope) { s.reply(e, s.answerTo(e)) })
	case "refuse":
		reasons := map[string]core.Refusal{
			"stale": core.RefusedStale, "full": core.RefusedStorageFull, "overloaded": core.RefusedOverloaded, "stopping": refusedStopping,
		}
		return s.respond(nodesOf(d)[:1], func(e core.Envelope) { s.reply(e, &core.Refused{Why: reasons[word(d, 1)]}) })
	case "unsent":
		return s.respond(nodesOf(d), s.refuse)
	case "duplicate":
		s.deliveries[id.Node(first)]()
	case "pass":
		s.pass(s.duration(first))
	case "stall":
		s.now.Mono += s.duration(first)
		s.now.Resumed = s.now.Mono
	case "dead":
		s.believe(core.Dead, nodesOf(d)...)
	case "suspected":
		s.believe(core.Suspected, nodesOf(d)...)
	case "holds":
		s.announce(id.Node(first), id.Node(word(d, 1)), s.layouts[0].Partition(s.key))
	case "clock":
		states := map[string]core.ClockState{"right": core.ClockRight, "wrong": core.ClockWrong, "unknown": core.ClockUnknown}
		v := *s.Coordinator.view
		v.Clock = core.Clock{State: states[first], Origin: s.now.Wall - s.now.Mono, Offset: s.option(d, "ahead"), Tied: d.HasArg("tied")}
		s.SetView(s.now, &v, &s.out)
		s.collect()
	case "shutdown":
		v := *s.Coordinator.view
		v.Shutdown = map[string]core.Shutdown{"finishing": core.ShutdownFinishing, "announcing": core.ShutdownAnnouncing}[first]
		s.SetView(s.now, &v, &s.out)
		s.collect()
	case "layout":
		return s.changeLayout(first)
	case "members":
		var members []ring.Member
		for _, n := range nodesOf(d) {
			members = append(members, ring.Member{ID: n, Weight: 1})
		}
		s.setLayouts(core.PhaseDone, s.plan(members))
		return s.describe(s.layouts[1])
	default:
		d.Fatalf(s.t, "unknown command %s", d.Cmd)
	}
	return ""
}

func (s *scenario) duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		s.t.Fatal(err)
	}
	return d
}

// option returns the duration that a command gives for an option, or 0.
func (s *scenario) option(d *datadriven.TestData, name string) time.Duration {
	text := "0"
	d.MaybeScanArgs(s.t, name, &text)
	return s.duration(text)
}

// plan adds the second layout of the scenario, and returns it.
func (s *scenario) plan(members []ring.Member) *ring.Layout {
	next, err := s.layouts[0].Plan(2, members, 3)
	if err != nil {
		s.t.Fatal(err)
	}
	s.layouts = append(s.layouts, next)
	return next
}

// setLayouts installs a view with these live layouts.
func (s *scenario) setLayouts(phase core.Phase, live ...*ring.Layout) {
	s.setView(&core.View{Self: "a", Cluster: 1, Agreed: core.FormatNewest, Layouts: core.LayoutState{Live: live, Phase: phase}})
}

func (s *scenario) changeLayout(phase string) string {
	switch phase {
	case "copy":
		s.setLayouts(core.PhaseCopy, s.layouts...)
		return s.describe(s.layouts[1])
	case "moved":
		s.setLayouts(core.PhaseMoved, s.layouts...)
	default:
		s.setLayouts(core.PhaseDone, s.layouts[1])
	}
	return ""
}

func (s *scenario) request(d *datadriven.TestData) clientop.Request {
	n := int(s.ids) + 1
	d.MaybeScanArgs(s.t, "id", &n)
	s.ids = byte(n)
	q := clientop.Request{Op: clientop.OpGet, Key: newKey(s.key)}
	q.Options = clientop.Options{WriteID: version.WriteID{s.ids}, Overwrite: d.HasArg("overwrite"), Previous: d.HasArg("previous")}
	switch d.Cmd {
	case "put":
		q.Op, q.Value = clientop.OpPut, fmt.Appendf(nil, "v%d", s.ids)
	case "delete":
		q.Op = clientop.OpDelete
	case "add":
		q.Op, q.Update = clientop.OpUpdate, increment(1)
	case "setnx", "script":
		q.Op, q.Update = clientop.OpUpdate, &types.Update{Transaction: s.transaction(d)}
	}
	d.MaybeScanArgs(s.t, "r", &q.Options.R)
	d.MaybeScanArgs(s.t, "w", &q.Options.W)
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "timeout":
			q.Deadline = s.now.Mono + s.option(d, arg.Key)
		case "begin-by":
			q.BeginBy = s.now.Mono + s.option(d, arg.Key)
		case "ttl":
			q.Options.Expires = int64(s.now.Wall + s.option(d, arg.Key))
		case "first":
			q.Options.FirstOwner = true
		case "strict":
			q.Options.Quorum = clientop.QuorumStrict
		case "blocking":
			q.Options.Repair = clientop.RepairBlocking
		case "repeat":
			q.Options.Repeat = clientop.RepeatUnanswered
		case "seen":
			q.Context, q.HasContext = s.context, true
		}
	}
	return q
}

func (s *scenario) transaction(d *datadriven.TestData) *types.Transaction {
	if d.Cmd == "setnx" {
		return &types.Transaction{Steps: []types.Step{{Kind: types.StepPut, If: types.IfMissing, Value: []byte("mine")}}}
	}
	read, number := types.Snapshot{}, ""
	if d.MaybeScanArgs(s.t, "read", &number) {
		read = types.Snapshot{Type: types.Value, Fields: []types.Field{{Value: []byte(number)}}}
	}
	return &types.Transaction{Steps: []types.Step{{Update: increment(1)}}, Expected: read.Digest(), Waited: s.option(d, "waited")}
}

// send gives a the request, from a client or as a forward of node e.
func (s *scenario) send(q clientop.Request, forwarded bool) {
	if !forwarded {
		s.submit(q)
		return
	}
	m := s.forwardOf()
	m.Op, m.Value, m.Options, m.BeginBy = q.Op, q.Value, q.Options, cmp.Or(q.BeginBy, m.BeginBy)
	m.Update = q.Update
	s.forwards++
	s.deliver("e", func() { s.forward(m, s.forwards) })
}
