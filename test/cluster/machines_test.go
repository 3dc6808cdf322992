//go:build long

package cluster

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// Tests of tier 3 and of upgrades run real processes and cause faults. Clients use a few keys all the
// time and record their operations and the results. At the end, the test checks this history with the
// same checks as the simulator.

var tier3Seed = flag.Uint64("tier3.seed", 0, "seed of random faults and operations; 0 for a random seed")

const (
	replicas     = 3 // N
	quorum       = 2 // R and W
	tier3Clients = 6
	tier3Keys    = 24
	// clientPause is the pause between two operations of a client. It leaves CPU time for the
	// rest of the machine.
	clientPause = 4 * time.Millisecond
	// requestTimeout is the timeout that requests ask for.
	requestTimeout = time.Second
)

// machines is a cluster with clients that record their operations.
type machines struct {
	t     *testing.T
	nodes []*process
	dirs  []string
	seed  uint64
	http  *http.Client
	// owners is the number of nodes that have each key, in all datacentres.
	owners int

	keys string // prefix of the clients' keys
	mu   sync.Mutex
	log  *audit.Log
}

// begin starts a new history with new keys.
func (m *machines) begin(round int) {
	m.log = audit.NewLog(m.owners, m.seed+uint64(round))
	m.keys = fmt.Sprintf("round-%d/", round)
}

// others returns all nodes except node i.
func (m *machines) others(i int) (out []*process) {
	for n, p := range m.nodes {
		if n != i {
			out = append(out, p)
		}
	}
	return out
}

// awaitStatus waits until p reports one of the given states for node i.
func (m *machines) awaitStatus(p *process, i int, want ...string) {
	m.t.Helper()
	until(m.t, fmt.Sprintf("%s to consider n%d %v", p.ID, i+1, want), func() error {
		s, err := p.status()
		if err != nil {
			return err
		}
		at := slices.IndexFunc(s.Members, func(member nodestatus.Member) bool { return member.ID == fmt.Sprint("n", i+1) })
		if at < 0 {
			return errors.New("it does not list the node")
		}
		return unless(slices.Contains(want, s.Members[at].Status), "it is %s", s.Members[at].Status)
	})
}

// caller is a client. Several run at the same time.
type caller struct {
	m       *machines
	rng     *rand.Rand
	last    map[string]*audit.Op // operation that returned the latest context, by key
	timeout time.Duration        // of its requests
}

// work starts clients. The returned function waits until they have done every kind of operation,
// and stops them.
func (m *machines) work() (stop func()) {
	var callers [tier3Clients]*caller
	for i := range callers {
		callers[i] = m.caller(i)
	}
	end := repeat(m.t, len(callers), clientPause, func(i, _ int) { callers[i].act() })
	return func() {
		until(m.t, "operations of every kind", func() error {
			m.mu.Lock()
			defer m.mu.Unlock()
			tally := m.log.Tally()
			tally.StrictReads = 1 // only counted by the check at the end
			return unless(tally.Missing() == "", "%s", tally.Missing())
		})
		end()
	}
}

func (m *machines) caller(i int) *caller {
	return &caller{m: m, rng: rand.New(rand.NewPCG(m.seed, uint64(i))), last: make(map[string]*audit.Op), timeout: requestTimeout}
}

// prober returns a client with a long timeout, for requests that must succeed even on a slow
// machine.
func (m *machines) prober() *caller {
	c := m.caller(tier3Clients)
	c.timeout = patientRequest
	return c
}

// act executes one random operation through a random node.
func (c *caller) act() {
	key := c.m.keys + strconv.Itoa(c.rng.IntN(tier3Keys))
	c.m.mu.Lock()
	o := c.m.log.RandomOp(c.rng, key, c.last[key], quorum)
	c.m.mu.Unlock()
	if p := c.m.nodes[c.rng.IntN(len(c.m.nodes))]; o.Write {
		_ = c.sendWrite(o, p, c.m.nodes)
	} else {
		_ = c.sendRead(o, p)
	}
}

func query(strict bool, name string, timeout time.Duration) string {
	q := fmt.Sprintf("?%s=%d&timeout=%v", name, quorum, timeout)
	if strict {
		return q + "&quorum=strict"
	}
	return q + "&quorum=sloppy"
}

// read executes a read and records it.
func (c *caller) read(p *process, key string, strict bool) error {
	c.m.mu.Lock()
	o := c.m.log.Read(key, quorum, strict)
	c.m.mu.Unlock()
	return c.sendRead(o, p)
}

// sendRead sends a read and records the result.
func (c *caller) sendRead(o *audit.Op, p *process) error {
	a, err := p.request(c.timeout, http.MethodGet, "/v1/kv/"+url.PathEscape(o.Key)+query(o.Strict, "r", c.timeout), nil, nil)
	var values [][]byte
	var clock version.Clock
	if err == nil {
		values, clock, err = a.found()
	}
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	if err != nil {
		c.m.log.Failed(o, audit.Unknown)
		return err
	}
	c.m.log.ReadDone(o, values, clock)
	c.last[o.Key] = o
	return nil
}

// put executes a put with a value of about size bytes, and records it.
func (c *caller) put(p *process, key string, from *audit.Op, strict bool, size int) error {
	c.m.mu.Lock()
	o := c.m.log.Put(key, from, quorum, strict, size)
	c.m.mu.Unlock()
	return c.sendWrite(o, p, []*process{p})
}

// sendWrite sends a write and records the result. If the outcome is unknown, it retries half of
// the writes once, with the same write ID and through any node.
func (c *caller) sendWrite(o *audit.Op, p *process, nodes []*process) error {
	clock, outcome, err := p.send(o, c.timeout)
	if outcome == audit.Unknown && c.rng.IntN(2) == 0 {
		again, second, err2 := nodes[c.rng.IntN(len(nodes))].send(o, c.timeout)
		if second == audit.Done {
			clock, outcome, err = again, second, err2
		}
	}
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	if outcome != audit.Done {
		c.m.log.Failed(o, outcome)
		return err
	}
	c.m.log.WriteDone(o, clock)
	c.last[o.Key] = o
	return nil
}

// send sends a write to a node.
func (p *process) send(o *audit.Op, timeout time.Duration) (c version.Clock, outcome audit.Outcome, err error) {
	// With the canonical name of this header, net/http would retry the write when a connection
	// breaks, and hide the result of the first attempt.
	header := map[string]string{"idempotency-key": o.ID.String()}
	if clock, ok := o.SentContext(); ok && !clock.IsEmpty() {
		header["Dynamo-Context"] = version.NewContext([]byte(o.Key), clock).Token()
	}
	method := http.MethodPut
	if o.Delete {
		method = http.MethodDelete
	}
	a, err := p.request(timeout, method, "/v1/kv/"+url.PathEscape(o.Key)+query(o.Strict, "w", timeout), o.Value, header)
	if err != nil {
		return c, audit.Unknown, err
	}
	if a.Status == http.StatusNoContent {
		c, err = a.clock()
		return c, audit.Done, err
	}
	var body struct {
		Error struct{ Outcome string }
	}
	if err := json.Unmarshal(a.Body, &body); err != nil {
		return c, audit.Unknown, err
	}
	if body.Error.Outcome == "not_written" {
		outcome = audit.NotWritten
	}
	return c, outcome, fmt.Errorf("status %d: %s", a.Status, a.Body)
}

// mustWrite writes through a node. The first attempt must succeed.
func (c *caller) mustWrite(p *process, key string, strict bool) {
	c.m.t.Helper()
	if err := c.put(p, key, nil, strict, 100); err != nil {
		c.m.t.Errorf("a write of %s through %s, strict %v: %v", key, p.ID, strict, err)
	}
}

// awaitWrite writes through a node until a write succeeds.
func (c *caller) awaitWrite(p *process, key string, strict bool) {
	c.m.t.Helper()
	until(c.m.t, fmt.Sprintf("a write of %s through %s, strict %v, to succeed", key, p.ID, strict), func() error {
		return c.put(p, key, nil, strict, 100)
	})
}

// awaitOps waits until clients have started that many more operations.
func (m *machines) awaitOps(operations int) {
	m.t.Helper()
	count := func() int {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.log.Len()
	}
	least := count() + operations
	until(m.t, fmt.Sprint(operations, " operations"), func() error {
		left := least - count()
		return unless(left <= 0, "%d are left", left)
	})
}

// awaitConverged waits until all nodes serve and consider each other alive, the layout is stable,
// no node has hints or unowned keys, and the replicas of each key are equal. It returns the
// replicas, which it reads from each node directly.
func (m *machines) awaitConverged() map[string][]audit.Replica {
	m.t.Helper()
	for _, p := range m.nodes {
		until(m.t, p.ID+" to be stable", func() error {
			s, err := p.status()
			if err == nil {
				err = testclient.Unsettled(&s, len(m.nodes))
			}
			if err != nil {
				return err
			}
			return unless(len(s.Hints.Pending) == 0 && s.UnownedPartitions == 0, "it has hints for %v, and keys in %d partitions that it does not own",
				s.Hints.Pending, s.UnownedPartitions)
		})
	}
	copies := make(map[string][]audit.Replica)
	for _, key := range m.log.Keys() {
		until(m.t, "equal replicas of "+key, func() error {
			copies[key] = nil
			for _, p := range m.nodes {
				set, err := p.copyOf(key)
				if err != nil {
					return err
				}
				copies[key] = append(copies[key], audit.Replica{Node: p.ID, Set: set})
			}
			return unless(audit.Converged(copies[key], m.owners), "the replicas are %v", copies[key])
		})
	}
	return copies
}

// check waits until the replicas have converged and checks the recorded history. It fails if the
// clients have done too little to test anything.
func (m *machines) check() {
	m.t.Helper()
	copies := m.awaitConverged()
	reported := make(map[string]bool)
	for _, p := range m.log.Check(func(key string) []audit.Replica { return copies[key] }) {
		m.t.Errorf("%s, key %s: %s", p.Promise, p.Key, p.Detail)
		if !reported[p.Key] {
			reported[p.Key] = true
			m.t.Logf("history of %s:\n%s", p.Key, m.log.History(p.Key))
			for _, c := range copies[p.Key] {
				m.t.Logf("%s has %v: %v", c.Node, c.Set.Clock, c.Set.Versions)
			}
		}
	}
	tally := m.log.Tally()
	m.t.Logf("%+v", tally)
	if m.owners > 2*quorum {
		tally.StrictReads = 1 // a read in one datacentre need not find a write in another
	}
	if idle := tally.Missing(); idle != "" {
		m.t.Errorf("too little happened to test anything: %s", idle)
	}
}

// copyOf returns a node's own replica of a key, without hints.
func (p *process) copyOf(key string) (set version.Siblings, err error) {
	body, err := json.Marshal(map[string]string{"key": key})
	if err != nil {
		return set, err
	}
	a, err := p.request(requestTimeout, http.MethodPost, "/rpc/get", body, nil)
	if err != nil {
		return set, err
	}
	if a.Status != http.StatusOK {
		return set, fmt.Errorf("status %d: %s", a.Status, a.Body)
	}
	type dot struct {
		Actor   string
		Counter uint64
	}
	var got struct {
		Values []struct {
			Data        []byte
			Timestamp   time.Time
			IsTombstone bool `json:"is_tombstone"`
			Dot         dot
			WriteID     string `json:"write_id"`
		}
		Clock struct {
			Vector map[string]uint64
			Dots   []dot
		}
	}
	if err := json.Unmarshal(a.Body, &got); err != nil {
		return set, err
	}
	var faults []error
	parse := func(d dot) version.Dot {
		actor, err := version.ParseActor(d.Actor)
		faults = append(faults, err)
		return version.Dot{Actor: actor, Counter: d.Counter}
	}
	for _, v := range got.Values {
		write, err := version.ParseWriteID(v.WriteID)
		faults = append(faults, err)
		set.Versions = append(set.Versions, version.Version{
			Dot: parse(v.Dot), WriteID: write, Data: v.Data, Tombstone: v.IsTombstone, Timestamp: v.Timestamp.UnixNano(),
		})
	}
	var vector, dots []version.Dot
	for actor, counter := range got.Clock.Vector {
		vector = append(vector, parse(dot{actor, counter}))
	}
	for _, d := range got.Clock.Dots {
		dots = append(dots, parse(d))
	}
	set.Clock, err = version.NewClock(vector, dots)
	return set, errors.Join(append(faults, err, set.Validate())...)
}
