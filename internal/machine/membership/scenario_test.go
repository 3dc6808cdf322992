package membership_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// TestScenarios runs the files in testdata/scenarios. They have these commands:
//
//	start NAME [addr=] [seeds=(…)] [expect=] [zone=] [weight=] [instance=] [n=] [delay=] [auto=] [force] [wipe] [fixed]
//	duplicate NAME OTHER addr=          copy the node's data directory to a new process OTHER
//	crash NAME
//	join NAME seeds=(…) [timeout=]      send a Join request; run shows its result
//	change NAME KIND [NODE…] [with=] [replicas=] [force]   send a Change request, KIND as in clientop.ChangeKind
//	run DURATION [quiet] [messages]     advance the time; show views, results of joins, and messages
//	cut a=(…) b=(…) [one-way], heal     break connections, with one-way only from a to b; restore all
//	stall NAME DURATION                 stop the process for a while
//	watch NAME…                         show when these nodes change the status of a peer
//	report NAME PEER [ok=N] [failed=N]  report results of a shard's requests to a peer
//	alias NAME ADDRESS                  give the node an additional address
//	put NAME                            store a key
//	copy NAME, restore NAME             copy the durable state of a node's disk, and restore it
//	status [NAME…]                      show the status of the nodes
//	agree                               show whether all running nodes use the same layout
//	counters NAME
//
// The address of node n1 is n1:1, and a seed n1 means this address. n1/2 is the second
// instance of n1. A layout is shown as its number and a letter, and a cluster as C1 or
// C2, both in the order of their first appearance. So the output does not depend on
// random names.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) {
		p := &player{world: newWorld(1), t: t, copies: make(map[string]map[string][]byte), duplicates: make(map[string]*node)}
		p.log = func(format string, args ...any) {
			line := fmt.Sprintf("%6.3f  ", p.now.Seconds()) + fmt.Sprintf(format, args...)
			p.output.WriteString(strings.TrimRight(line, " ") + "\n")
		}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			p.t = t
			p.output.Reset()
			p.command(d)
			if len(p.faults) > 0 {
				t.Errorf("%s: violated invariants:\n%s", d.Pos, strings.Join(p.faults, "\n"))
			}
			return p.output.String()
		})
	})
}

// player runs the commands of a scenario file.
type player struct {
	*world
	t          *testing.T
	output     strings.Builder
	copies     map[string]map[string][]byte // copies of disks, by node
	duplicates map[string]*node             // by the name in the scenario file
}

func (p *player) command(d *datadriven.TestData) {
	switch d.Cmd {
	case "start":
		p.start(d)
	case "duplicate":
		p.copyDirectory(d)
	case "crash":
		p.node(d).crash()
	case "join":
		p.join(d)
	case "change":
		p.change(d)
	case "run":
		log := p.log
		if d.HasArg("quiet") {
			p.log = func(string, ...any) {}
		}
		p.messages = d.HasArg("messages")
		p.run(p.duration(d.CmdArgs[0].Key))
		p.log = log
	case "cut":
		p.cutNetwork(d)
	case "stall":
		p.node(d).stalled = p.now + p.duration(d.CmdArgs[1].Key)
	case "watch":
		for _, arg := range d.CmdArgs {
			p.nodeByID(arg.Key).watched = true
		}
	case "report":
		p.report(d)
	case "heal":
		clear(p.cut)
	case "copy":
		p.copies[d.CmdArgs[0].Key] = maps.Clone(p.node(d).store.saved)
	case "restore":
		s := p.node(d).store
		s.saved = maps.Clone(p.copies[d.CmdArgs[0].Key])
		s.crash()
	case "put":
		p.node(d).store.apply([]kvstore.Write{{Key: kvstore.NewKey("k").Data(), Value: []byte("v")}})
	case "status":
		p.showStatus(d)
	case "alias":
		p.aliases[d.CmdArgs[1].Key] = p.node(d).cfg.Addr
	case "agree":
		p.showAgreement()
	case "counters":
		fmt.Fprintf(&p.output, "%+v\n", p.node(d).counters())
	default:
		d.Fatalf(p.t, "unknown command %s", d.Cmd)
	}
}

func stateOf(e *core.Envelope) *core.GossipState {
	switch m := e.Msg.(type) {
	case *core.Gossip:
		return &m.State
	case *core.GossipReply:
		return &m.State
	}
	return &core.GossipState{}
}

// showMessage returns the content of a message. n1#2.7 is n1's record with incarnation 2,
// changed at heartbeat 7. The heartbeats are in the order of the members' hashes.
func showMessage(e *core.Envelope) string {
	s, kind := stateOf(e), "request with"
	if e.Reply {
		kind = "reply with"
	}
	parts := []string{kind}
	for _, m := range s.Members {
		parts = append(parts, fmt.Sprintf("%s#%d.%d", m.ID, m.Incarnation, m.Changed))
	}
	for _, b := range s.Digest.Chunk {
		if len(b.Heartbeats) > 0 {
			parts = append(parts, fmt.Sprintf("heartbeats %v", b.Heartbeats))
		}
	}
	for _, v := range s.Digest.Versions {
		parts = append(parts, fmt.Sprintf("has #%d.%d", v.Incarnation, v.Changed))
	}
	if len(s.Wants) > 0 {
		parts = append(parts, fmt.Sprintf("wants %d", len(s.Wants)))
	}
	if len(s.Layouts.Live) > 0 {
		parts = append(parts, "layouts")
	}
	return strings.Join(parts, " ")
}

func (p *player) cutNetwork(d *datadriven.TestData) {
	var a, b []string
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "a":
			a = addresses(arg.Vals)
		case "b":
			b = addresses(arg.Vals)
		}
	}
	for _, x := range a {
		for _, y := range b {
			p.cut[[2]string{x, y}] = true
			if !d.HasArg("one-way") {
				p.cut[[2]string{y, x}] = true
			}
		}
	}
}

func (p *player) report(d *datadriven.TestData) {
	r := core.PeerReport{Peer: id.Node(d.CmdArgs[1].Key)}
	d.MaybeScanArgs(p.t, "ok", &r.OK)
	d.MaybeScanArgs(p.t, "failed", &r.Failed)
	n := p.node(d)
	n.step(func(now core.Now, out *core.Out) { n.machine.Report(now, []core.PeerReport{r}, out) })
}

func (p *player) nodeByID(name string) *node {
	i := slices.IndexFunc(p.nodes, func(n *node) bool { return string(n.cfg.Self) == name })
	if i < 0 {
		p.t.Fatalf("no node %s", name)
	}
	return p.nodes[i]
}

// node returns the node that the first argument of the command names.
func (p *player) node(d *datadriven.TestData) *node {
	if duplicate, ok := p.duplicates[d.CmdArgs[0].Key]; ok {
		return duplicate
	}
	name, instance, several := strings.Cut(d.CmdArgs[0].Key, "/")
	if !several {
		return p.nodeByID(name)
	}
	for _, n := range p.nodes {
		if string(n.cfg.Self) == name && fmt.Sprint(n.cfg.Instance) == instance {
			return n
		}
	}
	p.t.Fatalf("no instance %s of %s", instance, name)
	return nil
}

func (p *player) duration(s string) time.Duration {
	d, err := time.ParseDuration(s)
	if err != nil {
		p.t.Fatal(err)
	}
	return d
}

// copyDirectory creates a node with a copy of another one's data directory, at another
// address.
func (p *player) copyDirectory(d *datadriven.TestData) {
	n := p.node(d)
	cfg := n.cfg
	d.ScanArgs(p.t, "addr", &cfg.Addr)
	duplicate := p.add(cfg)
	duplicate.store, duplicate.start = &store{saved: maps.Clone(n.store.saved)}, 1000
	duplicate.store.crash()
	p.duplicates[d.CmdArgs[1].Key] = duplicate
}

func (p *player) start(d *datadriven.TestData) {
	name, instance, several := strings.Cut(d.CmdArgs[0].Key, "/")
	i := slices.IndexFunc(p.nodes, func(n *node) bool {
		return string(n.cfg.Self) == name && (!several || fmt.Sprint(n.cfg.Instance) == instance)
	})
	n, ok := p.duplicates[d.CmdArgs[0].Key]
	switch {
	case ok:
	case i >= 0:
		n = p.nodes[i]
	default:
		cfg := config(name)
		if several {
			_, err := fmt.Sscan(instance, &cfg.Instance)
			if err != nil {
				p.t.Fatal(err)
			}
		}
		n = p.add(cfg)
	}
	for _, arg := range d.CmdArgs[1:] {
		p.configure(d, n, arg)
	}
	if err := n.begin(); err != nil {
		fmt.Fprintf(&p.output, "%v\n", err)
	}
}

func (p *player) configure(d *datadriven.TestData, n *node, arg datadriven.CmdArg) {
	switch arg.Key {
	case "addr":
		n.cfg.Addr = arg.Vals[0]
	case "seeds":
		n.cfg.Seeds = addresses(arg.Vals)
	case "expect":
		arg.Scan(p.t, 0, &n.cfg.Expect)
	case "zone":
		n.cfg.Zone = arg.Vals[0]
	case "weight":
		arg.Scan(p.t, 0, &n.cfg.Weight)
	case "n":
		arg.Scan(p.t, 0, &n.cfg.N)
	case "delay":
		n.cfg.LayoutDelay = p.duration(arg.Vals[0])
	case "auto":
		n.cfg.LayoutAuto = arg.Vals[0] == "on"
	case "force":
		n.cfg.ForceServe = true
	case "fixed":
		n.cfg.FixedAddr = true
	case "spare":
		n.cfg.Spare = true
	case "wipe":
		n.store = newStore()
		n.cfg.Instance++
		n.cluster = 0
	default:
		d.Fatalf(p.t, "unknown argument %s", arg.Key)
	}
}

// addresses returns the addresses of nodes: n1:1 for n1.
func addresses(names []string) []string {
	var addrs []string
	for _, n := range names {
		if !strings.Contains(n, ":") {
			n += ":1"
		}
		addrs = append(addrs, n)
	}
	return addrs
}

func (p *player) join(d *datadriven.TestData) {
	n := p.node(d)
	timeout := 20 * time.Second
	var seeds []string
	for _, arg := range d.CmdArgs[1:] {
		if arg.Key == "timeout" {
			timeout = p.duration(arg.Vals[0])
		} else {
			seeds = addresses(arg.Vals)
		}
	}
	n.step(func(now core.Now, out *core.Out) {
		n.machine.Join(now, &clientop.Request{Req: 1, Op: clientop.OpJoin, Seeds: seeds, Deadline: now.Mono + timeout}, out)
	})
}

func (p *player) change(d *datadriven.TestData) {
	c := &clientop.Change{}
	for k := clientop.LeaveNode; k <= clientop.AcceptLoss; k++ {
		if k.String() == d.CmdArgs[1].Key {
			c.Kind = k
		}
	}
	for _, arg := range d.CmdArgs[2:] {
		switch arg.Key {
		case "with":
			c.Replacement = id.Node(arg.Vals[0])
		case "replicas":
			arg.Scan(p.t, 0, &c.Replicas)
		case "force":
			c.Force = true
		default:
			c.Nodes = append(c.Nodes, id.Node(arg.Key))
		}
	}
	n := p.node(d)
	n.step(func(now core.Now, out *core.Out) {
		n.machine.Change(now, &clientop.Request{Req: 1, Op: clientop.OpChange, Change: c, Deadline: now.Mono + 5*time.Second}, out)
	})
}

func (p *player) showStatus(d *datadriven.TestData) {
	for _, n := range p.nodes {
		named := slices.ContainsFunc(d.CmdArgs, func(a datadriven.CmdArg) bool {
			if duplicate, ok := p.duplicates[a.Key]; ok {
				return duplicate == n
			}
			name, instance, several := strings.Cut(a.Key, "/")
			return id.Node(name) == n.cfg.Self && (!several || instance == fmt.Sprint(n.cfg.Instance))
		})
		if n.machine == nil || len(d.CmdArgs) > 0 && !named {
			continue
		}
		s := n.machine.Status()
		fmt.Fprintf(&p.output, "%s in %s, %s", s.Self, p.showCluster(s.Cluster), p.showLayouts(s.Layouts))
		if s.UnderReplicated {
			fmt.Fprintf(&p.output, ", under-replicated")
		}
		if s.Isolated {
			fmt.Fprintf(&p.output, ", isolated")
		}
		if len(s.Blocking) > 0 {
			fmt.Fprintf(&p.output, ", blocked by %v", s.Blocking)
		}
		if s.NotJoined != "" {
			fmt.Fprintf(&p.output, ", not joined: %s", p.anonymous(s.NotJoined))
		}
		if !s.Serving {
			fmt.Fprintf(&p.output, ", waits for %s", p.anonymous(s.WaitsFor))
		}
		p.output.WriteByte('\n')
		for _, m := range s.Members {
			fmt.Fprintf(&p.output, "  %s %s %s %s inc=%d instance=%d\n", m.ID, m.Addr, m.State, m.Status, m.Incarnation, m.Instance)
		}
	}
}

func (p *player) showAgreement() {
	var running []telemetry.ClusterStatus
	for _, n := range p.nodes {
		if n.machine != nil {
			running = append(running, n.machine.Status())
		}
	}
	first := running[0]
	for _, s := range running[1:] {
		if s.Cluster != first.Cluster || s.Layouts.Stamp() != first.Layouts.Stamp() {
			fmt.Fprintf(&p.output, "%s and %s differ\n", first.Self, s.Self)
		}
	}
	newest := first.Layouts.Live[len(first.Layouts.Live)-1]
	fmt.Fprintf(&p.output, "%d nodes, %s:", len(running), p.showLayouts(first.Layouts))
	for _, m := range newest.Members() {
		fmt.Fprintf(&p.output, " %s", m.ID)
	}
	p.output.WriteByte('\n')
}

// anonymous replaces the names of clusters in a text by C1, C2 and so on.
func (w *world) anonymous(text string) string {
	for i, c := range w.clusters {
		text = strings.ReplaceAll(text, fmt.Sprintf("%016x", c), fmt.Sprintf("C%d", i+1))
	}
	return text
}

func (w *world) showCluster(c uint64) string {
	if c == 0 {
		return "no cluster"
	}
	i := slices.Index(w.clusters, c)
	if i < 0 {
		w.clusters = append(w.clusters, c)
		i = len(w.clusters) - 1
	}
	return fmt.Sprintf("C%d", i+1)
}

// showLayouts returns a layout state in the form "1a → 2a copying".
func (w *world) showLayouts(l core.LayoutState) string {
	var names []string
	for _, layout := range l.Live {
		names = append(names, w.showName(layout.Name()))
	}
	return strings.TrimSpace(strings.Join(names, " → ") + " " + l.Phase.String())
}

func (w *world) showName(name ring.Name) string {
	same := 0
	for _, n := range w.names {
		if n == name {
			return fmt.Sprintf("%d%c", name.Number, 'a'+same)
		}
		if n.Number == name.Number {
			same++
		}
	}
	w.names = append(w.names, name)
	return fmt.Sprintf("%d%c", name.Number, 'a'+same)
}
