package removal

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

const (
	ttl      = roundGap
	interval = time.Minute
	// removalTime is enough for the search and the round.
	removalTime = 2*interval + ttl
)

// member is one node.
type member struct {
	*Remover
	expiry  *Expiry
	skew    time.Duration // error of the wall clock
	id      id.Node
	start   uint64
	replica *replica.Replica
	store   *coretest.Disk
	out     core.Out
	down    bool
}

// cluster simulates nodes in virtual time. Three of them own the partition of key.
type cluster struct {
	*coretest.Cluster
	t        testing.TB
	layout   *ring.Layout
	members  []*member
	failSend func(e *core.Envelope) bool // reports whether a message cannot be sent; nil: none
	log      []core.Envelope             // all messages so far
	key      []byte
	owners   []*member // of key; the first one directs its removal
	other    *member   // the member that does not own key
	failure  string    // the first failure of a scenario
}

func newCluster(tb testing.TB) *cluster {
	tb.Helper()
	c := newClusterOf(tb, 4, 8, ring.AllFallbacks)
	c.other = c.members[slices.IndexFunc(c.members, func(m *member) bool { return !slices.Contains(c.owners, m) })]
	return c
}

func newClusterOf(tb testing.TB, nodes, partitions, fallbacks int) *cluster {
	tb.Helper()
	c := &cluster{t: tb, key: []byte("key")}
	c.Cluster = coretest.NewCluster(tb, time.Hour, c.receive)
	c.Origin, c.OnDeliver = 999*time.Hour, func(e *core.Envelope) { c.log = append(c.log, *e) }
	var of []ring.Member
	for i := range nodes {
		m := &member{store: coretest.NewDisk()}
		m.id = id.Node(fmt.Sprintf("n%02d", i))
		c.members = append(c.members, m)
		of = append(of, ring.Member{ID: m.id, Weight: 1})
	}
	l, err := ring.Form(partitions, 3, of)
	if err == nil {
		l, err = l.WithFallbackLimit(fallbacks)
	}
	if err != nil {
		tb.Fatal(err)
	}
	c.layout = l
	for i, m := range c.members {
		c.build(m, uint64(i+1))
	}
	c.view()
	for _, owner := range l.Owners(l.Partition(c.key)) {
		c.owners = append(c.owners, c.member(owner))
	}
	return c
}

// newDeleted returns a cluster whose owners have the tombstone of a deleted key.
func newDeleted(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t)
	_, deletion := deleted()
	c.store(deletion, c.owners...)
	return c
}

// build starts a member with the data in its store.
func (c *cluster) build(m *member, start uint64) {
	m.start = start
	tracker := NewTracker()
	m.replica = replica.New(replica.Config{Self: m.id, Start: start, Shards: 1, MaxHintBytes: 1 << 20, Watch: tracker}, m.store)
	m.replica.OpenHints(c.layout.Partitions(), &m.out)
	pool := new(admission.SlotPool)
	m.Remover = New(Config{Self: m.id, Start: start, Shards: 1, TTL: ttl, Interval: interval, Seed: start}, m.replica, tracker, pool)
	m.expiry = NewExpiry(m.replica, tracker, pool)
}

// view sends all members a view with the current starts.
func (c *cluster) view() {
	for _, m := range c.members {
		c.viewAt(m, core.PhaseDone, c.layout)
	}
}

// viewAt sends one member a view with some live layouts.
func (c *cluster) viewAt(m *member, phase core.Phase, live ...*ring.Layout) {
	v := &core.View{Self: m.id, Cluster: 1, Agreed: core.FormatNewest, Layouts: core.LayoutState{Live: live, Phase: phase}}
	for _, peer := range c.members {
		p := core.Peer{ID: peer.id, Start: peer.start}
		if peer.down {
			p.Status = core.Dead
		}
		if peer != m {
			v.Peers = append(v.Peers, p)
		}
	}
	now := c.at(m)
	v.Clock = core.Clock{State: core.ClockRight, Origin: now.Wall - now.Mono}
	m.SetView(now, v)
	m.expiry.SetView(now, v)
	c.collect(m)
}

// at returns the time as a member sees it.
func (c *cluster) at(m *member) core.Now {
	return core.Now{Mono: c.Now, Wall: c.Time().Wall + m.skew}
}

func (c *cluster) member(n id.Node) *member {
	return c.members[slices.IndexFunc(c.members, func(m *member) bool { return m.id == n })]
}

// collect executes a member's effects.
func (c *cluster) collect(m *member) {
	c.t.Helper()
	if m.out.Failed != nil {
		c.t.Fatal(m.out.Failed)
	}
	for i := range m.out.Sends {
		if d := m.out.Sends[i].Deadline - c.Now; d <= 0 || d > id.MaxMessageAge {
			c.t.Errorf("%s sends a message with a deadline in %v; the maximum age is %v", m.id, d, id.MaxMessageAge)
		}
	}
	n := m.replica.EndBatch()
	sends, _ := m.store.Execute(&m.out)
	c.Queue = append(c.Queue, sends...)
	m.out.Reset()
	if !m.store.Slow {
		m.replica.Durable(n)
		m.Durable(c.at(m), n)
	}
}

// receive gives a message to its receiver, or reports to its sender that it cannot be sent.
func (c *cluster) receive(e *core.Envelope) {
	c.t.Helper()
	to := c.member(e.To)
	if c.failSend != nil && c.failSend(e) {
		from := c.member(e.From)
		from.SendFailed(c.at(from), e, &from.out)
		c.collect(from)
		return
	}
	if to.down {
		return
	}
	if e.Reply {
		if e.Start == to.start {
			to.Deliver(c.at(to), e, &to.out)
		}
	} else {
		to.Serve(c.at(to), e, &to.out)
	}
	c.collect(to)
}

// run advances the virtual time by d.
func (c *cluster) run(d time.Duration) {
	c.t.Helper()
	var loops []coretest.Loop
	for _, m := range c.members {
		loops = append(loops, coretest.Loop{Next: m.due, Tick: func() {
			m.Tick(c.at(m), &m.out)
			m.expiry.Tick(c.at(m), &m.out)
			m.budget.pool.EndRound(c.Now)
			c.collect(m)
		}})
	}
	c.Run(d, coretest.All, loops)
}

func (m *member) due() time.Duration {
	if m.down {
		return core.Never
	}
	return min(coretest.Due(m.Next()), coretest.Due(m.expiry.Next()))
}

// store merges a set into the replicas of some members.
func (c *cluster) store(set version.Siblings, to ...*member) {
	c.t.Helper()
	for _, m := range to {
		if _, why := m.replica.Apply(newKey(c.key), set, &m.out); why != 0 {
			c.t.Fatalf("%s refuses a set: %v", m.id, why)
		}
		c.collect(m)
	}
}

// remove removes the key from a member, as handoff does.
func (c *cluster) remove(m *member) {
	c.t.Helper()
	set, _ := m.replica.Read(newKey(c.key), &m.out)
	if !m.replica.Remove(newKey(c.key), set, &m.out) {
		c.t.Fatalf("%s does not remove the key", m.id)
	}
	c.collect(m)
}

// restart restarts a member with the data in a store.
func (c *cluster) restart(m *member, store *coretest.Store) {
	m.store.Store, m.down = store, false
	c.build(m, m.start+100)
}

func (c *cluster) read(m *member) version.Siblings {
	c.t.Helper()
	set, _ := m.replica.Read(newKey(c.key), &m.out)
	return set
}

// holders returns which members have the key: an "o" or "-" for each owner, and "+" for the other member.
func (c *cluster) holders() string {
	c.t.Helper()
	s := ""
	for _, m := range c.owners {
		if !c.read(m).IsEmpty() {
			s += "o"
		} else {
			s += "-"
		}
	}
	if !c.read(c.other).IsEmpty() {
		s += "+"
	}
	return s
}

// require notes a failure if other members than these have the key.
func (c *cluster) require(when, want string) {
	c.t.Helper()
	if got := c.holders(); got != want && c.failure == "" {
		c.failure = fmt.Sprintf("%s: the members with the key are %q; want %q", when, got, want)
	}
}

// expect fails the test if other members than these have the key.
func (c *cluster) expect(when, want string) {
	c.t.Helper()
	if c.require(when, want); c.failure != "" {
		c.t.Error(c.failure)
		c.failure = ""
	}
}

// count returns the number of messages of one type.
func count[M core.Message](c *cluster) (n int) {
	for i := range c.log {
		if _, ok := c.log[i].Msg.(M); ok {
			n++
		}
	}
	return n
}

func actor(n int) version.Actor {
	return version.Actor{Node: id.Node(fmt.Sprintf("z%d", n)), Epoch: version.Epoch{Start: 9, Seq: 1}}
}

// value adds a value to a set, which replaces the versions in it. tombstone does the same with a
// tombstone.
func value(set version.Siblings, n int) version.Siblings {
	set, _ = set.Put(set.Clock, actor(n), version.Write{ID: version.WriteID{byte(n + 1)}, Data: []byte("v")})
	return set
}

func tombstone(set version.Siblings, n int) version.Siblings {
	set, _ = set.Put(set.Clock, actor(n), version.Write{ID: version.WriteID{byte(n + 100)}, Tombstone: true})
	return set
}

// deleted returns the set of a key with a value, and the set after a delete.
func deleted() (v, deletion version.Siblings) {
	v = value(version.Siblings{}, 1)
	return v, tombstone(v, 2)
}

// hint stores a hint for the first owner at a member, or removes it.
func (c *cluster) hint(m *member, key []byte, on bool) {
	c.t.Helper()
	v, _ := deleted()
	if on {
		if _, why := m.replica.Hint(c.Time(), &core.Hint{Key: newKey(key), Set: v, Owner: c.owners[0].id}, false, &m.out); why != 0 {
			c.t.Fatal(why)
		}
	} else if !m.replica.RemoveHint(newKey(key), c.owners[0].id, v, &m.out) {
		c.t.Fatal("the hint is not removed")
	}
	c.collect(m)
}
