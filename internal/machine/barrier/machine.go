package barrier

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Local is the rest of the shard.
type Local interface {
	// HasClients reports whether a client of this node waits for an answer.
	HasClients() bool
	// HasUnowned reports whether a partition has keys that this node must give to their owners.
	HasUnowned(p ring.Partition) bool
	// NextHinted returns the first partition from p on that has hints or markers, and for whom they are.
	NextHinted(p ring.Partition) (hinted ring.Partition, pending []core.HintsPending, ok bool)
}

// Comparer compares partitions with other owners. Package antientropy implements it.
type Comparer interface {
	// Require adds a comparison to a job. The partitions of a job must ascend.
	Require(job uint64, p ring.Partition, with id.Node)
	// Remaining counts the comparisons of a job that are not complete, and names the peer of one.
	Remaining(job uint64) (left int, with id.Node)
	// Cancel drops them.
	Cancel(job uint64)
}

// Config configures a Machine.
type Config struct {
	Self          id.Node
	Start         uint64 // the random number of this start of the process
	Shard, Shards int
	// Interval is the pause between two barriers. If it is 0, this node leads barriers only for a drain.
	Interval time.Duration
}

// Machine does one shard's part of all barriers.
type Machine struct {
	config   Config
	local    Local
	comparer Comparer
	sender   peercall.Sender // also numbers barriers and jobs
	view     *core.View
	members  []member // with this node, sorted; empty in a cluster that is not divided

	leads []*lead // one for each other datacentre, if this shard is a leader
	parts []*part // the latest one for each leader and target

	links   []link      // only in the first shard
	report  []core.Link // the latest result of Report
	changed bool        // links has changed since
}

// member is the process of a member.
type member struct {
	node         id.Node
	datacentreID string
	start        uint64
}

// link has the results of the barriers from one datacentre to another one.
type link struct {
	core.Link
	drainedIn scope // of the barrier that has set Drained
}

// New returns a Machine without a view.
func New(c Config, local Local, comparer Comparer) *Machine {
	sender := peercall.Sender{Caller: peercall.WithoutRetries(), Machine: core.MachineBarrier, Shard: c.Shard, Start: c.Start}
	return &Machine{config: c, sender: sender, local: local, comparer: comparer, view: &core.View{Self: c.Self}}
}

// SetView installs a new view, and ends the barriers that do not fit it.
func (m *Machine) SetView(now core.Now, v *core.View) {
	before, members := m.view, m.members
	m.view = v
	m.sender.SetView(v)
	m.members = m.listMembers()
	sameDrains := v.Drain == before.Drain &&
		slices.EqualFunc(v.OtherDatacentres, before.OtherDatacentres, func(a, b core.Datacentre) bool { return a.Decisions.Drain == b.Decisions.Drain })
	sameLayouts := v.Stamp() == before.Stamp() && v.HasSameDatacentres(before)
	scopesChanged := !sameDrains || !sameLayouts || !slices.Equal(members, m.members)
	if scopesChanged {
		m.reviewParts()
		m.reviewLinks()
	}
	m.reviewLeads(now, scopesChanged)
}

func (m *Machine) listMembers() []member {
	v := m.view
	if len(v.OtherDatacentres) == 0 {
		return nil
	}
	all := append(make([]member, 0, len(v.Peers)+1), member{v.Self, v.HomeID, m.config.Start})
	for i := range v.Peers {
		all = append(all, member{v.Peers[i].ID, v.Peers[i].HomeID, v.Peers[i].Start})
	}
	slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.node, b.node) })
	return all
}

func (m *Machine) findMember(n id.Node) (member, bool) {
	i, found := slices.BinarySearchFunc(m.members, n, func(p member, n id.Node) int { return cmp.Compare(p.node, n) })
	if !found {
		return member{}, false
	}
	return m.members[i], true
}

// measures reports whether this shard keeps the results of a datacentre's barriers.
func (m *Machine) measures(source string) bool {
	return m.config.Shard == 0 && len(m.members) > 0 && (m.config.Interval > 0 || m.datacentre(source).drain != 0)
}

// reviewLinks lists the links of the present datacentres, and keeps what is still true of them.
func (m *Machine) reviewLinks() {
	var links []link
	add := func(source, target string) {
		if !m.measures(source) {
			return
		}
		l := *cmp.Or(m.findLink(source, target), &link{Source: source, Target: target})
		if l.Drained != 0 && !m.isCurrent(&l.drainedIn) {
			// The drain needs another barrier, for example after a restart. The node may have started from a snapshot
			// that lacks the drain, and acknowledged writes that the target does not have.
			l.Drained = 0
		}
		l.Progress = core.BarrierProgress{}
		links = append(links, l)
	}
	for i := range m.view.OtherDatacentres {
		add(m.view.HomeID, m.view.OtherDatacentres[i].ID)
		add(m.view.OtherDatacentres[i].ID, m.view.HomeID)
	}
	m.changed = m.changed || len(links)+len(m.links) > 0
	m.links = links
}

func (m *Machine) findLink(source, target string) *link {
	for i := range m.links {
		if l := &m.links[i]; l.Source == source && l.Target == target {
			return l
		}
	}
	return nil
}

// record notes the progress of a barrier, and its result if it has passed.
func (m *Machine) record(p *part, progress core.BarrierProgress) {
	l := m.findLink(p.source.id, p.target.id)
	if l == nil {
		return
	}
	m.changed = m.changed || l.Progress != progress || p.step == core.StepPassed
	l.Progress = progress
	if p.step != core.StepPassed {
		return
	}
	l.Progress = core.BarrierProgress{}
	l.Drained, l.drainedIn = p.source.drain, p.scope
	if p.began >= l.Through { // another leader may have been faster
		l.Measured, l.Through, l.Skipped = true, p.began, p.skipped
	}
}

// Report returns the links of this node, and whether they have changed since the last call.
func (m *Machine) Report() (links []core.Link, changed bool) {
	if !m.changed {
		return m.report, false
	}
	m.report, m.changed = nil, false
	for i := range m.links {
		m.report = append(m.report, m.links[i].Link)
	}
	return m.report, true
}
