package sim

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	changes "github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// rackPartitions is enough for each set of three owners among four machines to have a partition.
const rackPartitions = 8

// rack is a few machines that a test switches on and off. The checkers of random runs are off, because they assume one cluster that
// loses few disks. The rack judges its own keys instead.
type rack struct {
	w           *world
	history     *restartHistory
	inMemory    bool
	founder     *process // starts without --join; nil: all machines have it
	replacement *process // starts with --spare; may be nil
	keys        []rackKey
	remedies    []remedy
	problems    []string
}

func newRack(h *restartHistory, seed uint64, trace io.Writer) *rack {
	plan := manualPlan(seed, len(h.roles))
	plan.Rows, plan.Partitions = false, rackPartitions
	plan.N = h.replicas
	plan.W = h.replicas/2 + 1
	plan.R = plan.W
	r := &rack{w: newWorld(plan, trace), history: h}
	r.w.manual, r.w.checkers, r.w.configure = true, nil, r.configure
	r.w.net.bandwidth = 0
	return r
}

// configure gives each machine the addresses of all machines, including removed ones.
func (r *rack) configure(p *process, o *node.Options) {
	o.Expect, o.Spare = r.history.expect, r.history.roles[p.index] == spareRole || p == r.replacement
	o.InMemory = r.inMemory
	switch {
	case p == r.founder:
		o.Seeds = nil
	case !p.lostDisk.hasSetAside: // otherwise the node has chosen its seeds itself
		o.Seeds = nil
		for _, q := range r.w.nodes {
			o.Seeds = append(o.Seeds, q.addr)
		}
	}
}

func (r *rack) failf(format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf(format, args...))
}

func (r *rack) run(d time.Duration) {
	defer r.w.reportPanic()
	r.w.runUntil(r.w.now + d)
}

// within runs until a condition holds, and reports whether that has happened in time.
func (r *rack) within(limit time.Duration, holds func() bool) bool {
	for end := r.w.now + limit; !holds(); r.run(time.Second) {
		if r.w.now > end || r.w.aborted {
			return false
		}
	}
	return true
}

func (r *rack) running() []*process {
	return slices.DeleteFunc(slices.Clone(r.w.nodes), func(p *process) bool { return !p.up })
}

// found starts a machine once without --join.
func (r *rack) found(p *process) {
	r.founder = p
	r.w.start(p)
	r.founder = nil
}

// wipe switches a machine off, and gives it an empty disk.
func (r *rack) wipe(p *process) {
	if p.up {
		r.w.crash(p)
	}
	r.w.startEmpty(p, nil, nil)
}

// rackReply receives the reply to a request. Its code is 0 until then.
type rackReply struct{ clientop.Reply }

func (a *rackReply) Take(reply *clientop.Reply) clientop.Flusher {
	a.Reply = *reply
	return nil
}

// send submits a request to a running process.
func (r *rack) send(p *process, q *clientop.Request) *rackReply {
	reply := new(rackReply)
	q.To, q.Arrived, q.Deadline = reply, r.w.mono(p), r.w.mono(p)+defaultRequest
	if q.Op == clientop.OpChange {
		r.w.input(p, controlLoop, q)
	} else {
		r.w.input(p, 0, q)
	}
	return reply
}

// await runs until all replies have arrived or are overdue.
func (r *rack) await(replies ...*rackReply) {
	r.within(defaultRequest, func() bool {
		return !slices.ContainsFunc(replies, func(a *rackReply) bool { return a.Result.Code == 0 })
	})
}

// change sends an operator's command to a node.
func (r *rack) change(p *process, c clientop.Change) *rackReply {
	r.w.trace.printf(r.w.now, "an operator asks %v to %v %v", p.id, c.Kind, c.Nodes)
	reply := r.send(p, &clientop.Request{Op: clientop.OpChange, Change: &c})
	r.await(reply)
	return reply
}

// notesOf returns the notes that 'dynamo status' prints for a node.
func (r *rack) notesOf(p *process) string {
	st := p.ctl.control.Status()
	shown := nodestatus.Of(st, time.UTC)
	shown.Advice = changes.Advice(&st)
	var texts []string
	for _, note := range shown.Notes(time.Unix(0, int64(r.w.wall(p)))) {
		texts = append(texts, note.Text)
	}
	return strings.Join(texts, " | ")
}

// whyNotServing says why the running machines are not one cluster that serves all requests and has nothing left to copy, or returns "".
func (r *rack) whyNotServing() string {
	running := r.running()
	first := running[0].ctl.control.Status()
	for _, p := range running {
		st := p.ctl.control.Status()
		why := ""
		switch {
		case !st.Serving:
			why = "does not serve"
		case st.Cluster != first.Cluster || st.Reachable < len(running)-1 || len(st.Untrusted) > 0:
			why = "does not work with all other machines"
		case !st.Decisions.Equal(&first.Decisions) || st.Layouts.Stamp() != first.Layouts.Stamp():
			why = "has other decisions or layouts than " + string(first.Self)
		case st.VotersLost:
			why = "has no voters"
		case st.ShownPhase() != core.PhaseDone || st.Member(p.id).State == core.Joining:
			why = "has an unfinished layout change"
		case p.isFilling() || len(r.w.hintRows(p)) > 0 || st.UnownedPartitions > 0:
			why = "has data to copy"
		case !nodestatus.AvailabilityOf(&st, nodestatus.Policy{Strict: true}).Available:
			why = "refuses requests"
		default:
			continue
		}
		return fmt.Sprintf("%v %s", p.id, why)
	}
	return ""
}

// serves runs until the machines serve, and reports whether they do so in time.
func (r *rack) serves(limit time.Duration) bool {
	return r.within(limit, func() bool { return r.whyNotServing() == "" })
}
