package coordinator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// TestScenarios plays the files in testdata. In each, node a coordinates requests for one key, with N=3 and R=W=2.
// `go test -rewrite` writes the output anew. The commands are:
//
//	cluster nodes=N [foreign] [grows=N]   begins a scenario; with foreign, a is no owner of the key
//	layout copy|moved|done                the cluster reaches this phase of the change to its larger layout
//	dead NODE...                          a learns that these nodes are dead
//	put|get|delete [OPTION...]            a client's request: strict, overwrite, blocking, seen, r=N, w=N, timeout=D
//	durable                               a's own batch is on its disk
//	answer NODE [value]                   the node answers its latest question; to a read it has the value x, or nothing
//	refuse NODE stale|full|overloaded     it refuses the question
//	unsent NODE                           the question could not be sent
//	pass DURATION                         time passes
//
// Each command prints what a sends, the answer to the client, and the tasks that are running after it.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var s scenario
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "cluster" {
				s = newScenario(t, d)
				return s.describe(s.layouts[0])
			}
			s.t = t
			return s.play(d) + s.effects()
		})
	})
}

// scenario is the state of a file in testdata.
type scenario struct {
	*bench
	key     []byte
	layouts []*ring.Layout
	// questions has the latest message to each node.
	questions map[id.Node]core.Envelope
	// x is the value that other nodes may have.
	x version.Siblings
}

func newScenario(t *testing.T, d *datadriven.TestData) scenario {
	var nodes, grows int
	d.ScanArgs(t, "nodes", &nodes)
	s := scenario{bench: newBench(t, "a", nodes).repairing(1 << 20), questions: make(map[id.Node]core.Envelope)}
	old := s.Coordinator.view.ReadLayout()
	s.key, s.layouts = s.bench.key(!d.HasArg("foreign")), []*ring.Layout{old}
	s.x, _ = s.x.Put(version.Clock{}, version.Actor{Node: "b", Epoch: version.Epoch{Start: 9, Seq: 1}}, version.Write{ID: version.WriteID{99}, Data: []byte("x")})
	if !d.MaybeScanArgs(t, "grows", &grows) {
		return s
	}
	next, err := old.Plan(2, layout(t, grows).Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	s.layouts = append(s.layouts, next)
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

// play executes a command. It returns what the command prints beside its effects.
func (s *scenario) play(d *datadriven.TestData) string {
	var first string
	if len(d.CmdArgs) > 0 {
		first = d.CmdArgs[0].Key
	}
	question, asked := s.questions[id.Node(first)]
	if !asked && slices.Contains([]string{"answer", "refuse", "unsent"}, d.Cmd) {
		d.Fatalf(s.t, "%s was not asked", first)
	}
	switch d.Cmd {
	case "layout":
		return s.changeLayout(first)
	case "dead":
		for _, arg := range d.CmdArgs {
			s.believe(core.Dead, id.Node(arg.Key))
		}
	case "put", "get", "delete":
		s.submit(s.request(d))
	case "durable":
		s.commit()
	case "answer":
		s.answer(question, s.answerTo(question.Msg, d.HasArg("value")))
	case "refuse":
		reasons := map[string]core.Refusal{"stale": core.RefusedStale, "full": core.RefusedStorageFull, "overloaded": core.RefusedOverloaded}
		s.answer(question, &core.Refused{Why: reasons[d.CmdArgs[1].Key]})
	case "unsent":
		s.refuse(question)
	case "pass":
		s.pass(s.duration(first))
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

func (s *scenario) changeLayout(phase string) string {
	switch phase {
	case "copy":
		s.move(core.PhaseCopy, s.layouts...)
		return s.describe(s.layouts[1])
	case "moved":
		s.move(core.PhaseMoved, s.layouts...)
	default:
		s.move(core.PhaseDone, s.layouts[1])
	}
	return ""
}

func (s *scenario) request(d *datadriven.TestData) core.Request {
	s.ids++
	q := core.Request{Op: core.OpGet, Key: core.NewKey(s.key), Options: core.Options{WriteID: version.WriteID{s.ids}, Overwrite: d.HasArg("overwrite")}}
	switch d.Cmd {
	case "put":
		q.Op, q.Value = core.OpPut, fmt.Appendf(nil, "v%d", s.ids)
	case "delete":
		q.Op = core.OpDelete
	}
	d.MaybeScanArgs(s.t, "r", &q.Options.R)
	d.MaybeScanArgs(s.t, "w", &q.Options.W)
	if timeout, ok := d.Arg("timeout"); ok {
		q.Deadline = s.now.Mono + s.duration(timeout.Vals[0])
	}
	if d.HasArg("strict") {
		q.Options.Quorum = core.QuorumStrict
	}
	if d.HasArg("blocking") {
		q.Options.Repair = core.RepairBlocking
	}
	if d.HasArg("seen") {
		q.Context = s.x.Clock
	}
	return q
}

// answerTo returns the answer of a node that does what it is asked.
func (s *scenario) answerTo(question core.Message, hasValue bool) core.Message {
	if hasValue {
		return &core.ReadReply{Set: s.x}
	}
	switch question.(type) {
	case *core.Apply:
		return &core.Applied{}
	case *core.Hint:
		return &core.Hinted{}
	case *core.Forward:
		return &core.Forwarded{Result: core.Result{Code: core.CodeOK, Outcome: core.Written, Acknowledged: 2, Required: 2}, Clock: s.peerClock()}
	}
	return &core.ReadReply{}
}

// effects describes what the coordinator has done since the last call, and what it is doing.
func (s *scenario) effects() string {
	var text strings.Builder
	for _, e := range s.sent {
		s.questions[e.To] = e
		fmt.Fprintf(&text, "to %s: %s\n", e.To, showMessage(e.Msg))
	}
	for _, r := range s.replies {
		fmt.Fprintf(&text, "to the client: %s\n", showResult(r.Request.Op, r.Result))
	}
	s.sent, s.replies = nil, nil
	var tasks []string
	for _, r := range s.slots {
		if r.isRunning() {
			tasks = append(tasks, strings.TrimPrefix(fmt.Sprintf("%T", r.task), "*coordinator."))
		}
	}
	fmt.Fprintf(&text, "[%s]", cmp.Or(strings.Join(tasks, ", "), "no request"))
	for _, m := range s.layouts[len(s.layouts)-1].Members() {
		if len(tasks) == 0 && slices.ContainsFunc(s.hintOwners(s.key), func(o core.HintOwner) bool { return o.Node == m.ID }) {
			fmt.Fprintf(&text, "\na will send the key to %s later", m.ID)
		}
	}
	return text.String()
}

func showMessage(m core.Message) string {
	switch m := m.(type) {
	case *core.Apply:
		return "store " + showSet(m.Set)
	case *core.Hint:
		return fmt.Sprintf("keep %s for %s", showSet(m.Set), m.Owner)
	case *core.Forward:
		return fmt.Sprintf("execute the %v", m.Op)
	case *core.Read:
		if m.Hints {
			return "read your hints"
		}
		return "read"
	}
	return fmt.Sprintf("%T", m)
}

func showResult(op core.Op, r core.Result) string {
	what := r.Outcome.String()
	if op == core.OpGet {
		what = showSet(r.Set)
	}
	text := fmt.Sprintf("%v, %s, %d of %d votes", r.Code, what, r.Acknowledged, r.Required)
	if r.Fallbacks > 0 {
		text += fmt.Sprintf(", %d of them by fallbacks", r.Fallbacks)
	}
	return text
}

func showSet(set version.Siblings) string {
	var values []string
	for _, v := range set.Versions {
		values = append(values, cmp.Or(string(v.Data), "tombstone"))
	}
	return "{" + strings.Join(values, " ") + "}"
}
