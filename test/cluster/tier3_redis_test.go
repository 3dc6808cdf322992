//go:build tier3

package cluster

import (
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/usermodel"
)

// Clients of Redis count, change large sets, send transactions and keep sessions, with the default quorum. Each reply must show the
// earlier writes of its connection. When the faults have ended, every node must show all acknowledged writes.

const (
	redisClientCount = 6
	// rushClientCount is the number of further clients that count during an orderly stop, so that forwarded increments meet it.
	rushClientCount = 12
	// lanes is the number of connections that a client has to its node. It uses all but the first only for increments.
	lanes = 4
	// maxProblems limits the wrong replies that a round reports.
	maxProblems = 10
	// redisTimeout is how long a client waits for a reply: the default timeout of a request, and some more.
	redisTimeout = 2*time.Second + answerGrace
	// connectionSteps limits the steps of a connection. A node remembers the last 256 keys that a connection has written.
	connectionSteps = 200
	// openSums is the number of counters, and of hashes, that get increments at a time. Each is half as hot as the one before.
	openSums = 6
	// rushSums is the number of further counters for an orderly stop. The stopping node executes the increments of some of them.
	rushSums = 64
	// openEntries is the number of members, and of sessions, that a connection uses at a time.
	openEntries = 3
	// firstMembers makes a set larger than 4 KiB, from which on nodes send each other only its changes.
	firstMembers = 200
	// The TTLs of sessions. No round takes as long as the second one.
	shortSession, longSession = time.Second, 24 * time.Hour
	// executedOnce is less than the peer timeout. A slower write may have been forwarded to two owners, and the second copy can
	// arrive after a later delete (docs/guarantees.md, "Deleted values stay deleted"). So nothing follows such a write.
	executedOnce = 200 * time.Millisecond
)

// redisClients are the clients of Redis in one round, with what they have written.
type redisClients struct {
	m       *isolated
	sets    [2]string // the keys of the large sets
	end     chan struct{}
	running sync.WaitGroup
	steps   atomic.Int64
	// stepping is held for reading during each step, so that locking it waits for the running ones.
	stepping sync.RWMutex

	mu       sync.Mutex // guards the fields below, and what they point to
	sums     []*digitSum
	open     [2*openSums + rushSums]*digitSum // hashes, hot counters, and those for orderly stops
	total    map[audit.Outcome]int            // the increments by 1 of one counter, which lasts through all faults
	entries  []*entry
	problems int                 // replies that have broken a promise
	done     map[string]int      // acknowledged commands, by their names
	failures map[string][]string // errors, by the ID of the node
}

// startRedisClients creates the large sets of a round, and starts the clients.
func (m *isolated) startRedisClients(round int) *redisClients {
	m.t.Helper()
	r := &redisClients{m: m, end: make(chan struct{}), total: map[audit.Outcome]int{}, done: map[string]int{}, failures: map[string][]string{}}
	for i := range r.sets {
		r.sets[i] = fmt.Sprint(m.keys, "set-", i)
		add := []string{"SADD", r.sets[i]}
		for range firstMembers {
			e := r.newEntry(r.sets[i])
			e.state, add = entryThere, append(add, e.member)
		}
		until(m.t, "the first members", func() error {
			return r.through(m.nodes[0], func(c *redisConn) error { _, err := c.do(redisTimeout, add...); return err })
		})
	}
	for i := range redisClientCount {
		c := &redisClient{redisClients: r, rng: rand.New(rand.NewPCG(m.seed+uint64(round), uint64(100+i)))}
		r.running.Go(func() {
			c.run(r.end, 2*clientPause, c.countHot, c.countTotal, c.transact, c.useMember, c.useMember, c.useSession, c.useSession)
		})
	}
	m.t.Cleanup(r.running.Wait) // if the test ends early, its context stops them
	return r
}

// through calls f with a new connection to a node.
func (r *redisClients) through(p *process, f func(*redisConn) error) error {
	conn, err := r.m.dial(p)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	return f(newRedisConn(conn))
}

// newEntry returns a member of a set that nobody has added yet, or a session if set is empty.
func (r *redisClients) newEntry(set string) *entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := &entry{key: set, member: fmt.Sprintf("member-%030d", len(r.entries))}
	if set == "" {
		e = &entry{key: fmt.Sprint(r.m.keys, "session-", len(r.entries))}
	}
	r.entries = append(r.entries, e)
	return e
}

// takeDigit returns one of the open sums, and a digit of it that nobody has used.
func (r *redisClients) takeDigit(i int) (s *digitSum, digit int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s = r.open[i]; s == nil || len(s.outcomes) == usermodel.MaxDigits {
		s = &digitSum{key: fmt.Sprint(r.m.keys, "sum-", len(r.sums)), inTransactions: i < openSums}
		r.open[i], r.sums = s, append(r.sums, s)
	}
	s.outcomes, s.replies = append(s.outcomes, audit.Unknown), append(s.replies, 0)
	return s, len(s.outcomes) - 1
}

// awaitSteps waits until the clients have made that many more steps.
func (r *redisClients) awaitSteps(steps int) {
	r.m.t.Helper()
	least := r.steps.Load() + int64(steps)
	until(r.m.t, fmt.Sprint(steps, " steps of the clients of Redis"), func() error {
		left := least - r.steps.Load()
		return unless(left <= 0, "%d are left", left)
	})
}

// failuresDuring runs f while further clients count. It returns the errors of the commands that begin meanwhile, by the ID of their node.
func (r *redisClients) failuresDuring(f func()) map[string][]string {
	take := func() map[string][]string {
		r.stepping.Lock()
		defer r.stepping.Unlock()
		taken := r.failures
		r.failures = map[string][]string{}
		return taken
	}
	take()
	end := make(chan struct{})
	defer close(end)
	for i := range rushClientCount {
		c := &redisClient{redisClients: r, rng: rand.New(rand.NewPCG(r.m.seed, uint64(r.steps.Load())+uint64(i)))}
		r.running.Go(func() { c.run(end, time.Millisecond, c.countMany) })
	}
	r.awaitSteps(4 * rushClientCount)
	f()
	return take()
}

// stop waits until each kind of command was acknowledged, and stops the clients.
func (r *redisClients) stop() {
	r.m.t.Helper()
	until(r.m.t, "commands of every kind", func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		kinds := []string{"INCR", "INCRBY", "EXEC", "SADD", "SREM", "SISMEMBER", "SET", "PEXPIRE", "DEL", "GET"}
		missing := slices.DeleteFunc(kinds, func(name string) bool { return r.done[name] > 0 })
		return unless(len(missing) == 0, "there was no %v", missing)
	})
	close(r.end)
	r.running.Wait()
}

// check reads all keys through every node of a cluster that has converged. It repeats reads that are wrong, because a sloppy
// quorum may consist of fallbacks while the machine stalls.
func (r *redisClients) check() {
	r.m.t.Helper()
	for _, p := range r.m.nodes {
		eventually.SucceedsWithin(r.m.t, patientRequest, 10*eventually.Pause, "the right data at "+p.ID, func() error {
			return r.through(p, func(c *redisConn) error {
				return errors.Join(r.checkTotal(c), r.checkSums(c), r.checkSets(c), r.checkSessions(c))
			})
		})
	}
	unknown, states := r.total[audit.Unknown], map[presence]int{}
	for _, s := range r.sums {
		unknown += len(slices.DeleteFunc(slices.Clone(s.outcomes), func(o audit.Outcome) bool { return o != audit.Unknown }))
	}
	for _, e := range r.entries {
		states[e.during(time.Now())]++
	}
	r.m.t.Logf("Redis has acknowledged %v; %d increments are unknown; of the members and sessions, %d are there, %d are gone, and %d may be either",
		r.done, unknown, states[entryThere], states[entryGone], states[entryUncertain])
}

func (r *redisClients) checkTotal(c *redisConn) error {
	reply, err := c.do(redisTimeout, "GET", r.m.keys+"total")
	if err != nil || len(reply) == 0 {
		return errors.Join(errors.New("the total is missing"), err)
	}
	sum, err := strconv.Atoi(reply[0])
	least, unknown := r.total[audit.Done], r.total[audit.Unknown]
	return unless(err == nil && least <= sum && sum <= least+unknown, "the total is %s after %d acknowledged and %d unknown increments", reply[0], least, unknown)
}

func (r *redisClients) checkSums(c *redisConn) error {
	for _, s := range r.sums {
		fields, err := readSum(c, s)
		if err == nil {
			_, err = s.judge(fields, s.acknowledged())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readSum returns the value of a counter, or both fields of a hash.
func readSum(c *redisConn, s *digitSum) ([]string, error) {
	if !s.inTransactions {
		return c.do(redisTimeout, "GET", s.key)
	}
	fields, err := c.do(redisTimeout, "HVALS", s.key)
	if len(fields) == 1 {
		fields = append(fields, "")
	}
	return fields, err
}

func (r *redisClients) checkSets(c *redisConn) error {
	for _, key := range r.sets {
		reply, err := c.do(redisTimeout, "SMEMBERS", key)
		if err != nil {
			return err
		}
		found := make(map[string]bool)
		for _, member := range reply {
			found[member] = true
		}
		for _, e := range r.entries {
			if e.key != key {
				continue
			}
			if err := e.judge(found[e.member], time.Now()); err != nil {
				return err
			}
			delete(found, e.member)
		}
		if len(found) > 0 {
			return fmt.Errorf("nobody has added %v to %s", slices.Sorted(maps.Keys(found)), key)
		}
	}
	return nil
}

func (r *redisClients) checkSessions(c *redisConn) error {
	for _, e := range r.entries {
		if e.member != "" {
			continue
		}
		began := time.Now()
		reply, err := c.do(redisTimeout, "GET", e.key)
		if err == nil {
			err = e.judgeSession(reply, began)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// redisClient is a client of one node at a time. After any error it connects to a random node, and changes none of its
// earlier entries any more.
type redisClient struct {
	*redisClients
	rng *rand.Rand

	node              *process
	lanes             []*lane // empty while it is not connected
	members, sessions [openEntries]*entry
}

// lane is a connection of a client.
type lane struct {
	*redisConn
	added map[*digitSum][]int // the acknowledged digits of this connection
}

// run does random actions with a pause, until end is closed.
func (c *redisClient) run(end <-chan struct{}, pause time.Duration, actions ...func() error) {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	defer c.disconnect()
	for n := 1; ; n++ {
		select {
		case <-tick.C:
		case <-end:
			return
		case <-c.m.t.Context().Done():
			return
		}
		if len(c.lanes) == 0 {
			c.step(c.connect)
		} else {
			c.step(actions[c.rng.IntN(len(actions))])
		}
		if n%connectionSteps == 0 {
			c.disconnect()
		}
	}
}

// step does an action, and notes its error.
func (c *redisClient) step(action func() error) {
	c.stepping.RLock()
	defer c.stepping.RUnlock()
	defer c.steps.Add(1)
	if err := action(); err != nil {
		c.mu.Lock()
		c.failures[c.node.ID] = append(c.failures[c.node.ID], err.Error())
		c.mu.Unlock()
		c.disconnect()
	}
}

func (c *redisClient) connect() error {
	c.node = c.m.nodes[c.rng.IntN(len(c.m.nodes))]
	for range lanes {
		conn, err := c.m.dial(c.node)
		if err != nil {
			return err
		}
		c.lanes = append(c.lanes, &lane{newRedisConn(conn), map[*digitSum][]int{}})
	}
	return nil
}

func (c *redisClient) disconnect() {
	for _, l := range c.lanes {
		_ = l.Close()
	}
	*c = redisClient{redisClients: c.redisClients, rng: c.rng}
}

// do sends a command over the first connection.
func (c *redisClient) do(command ...string) ([]string, error) {
	return c.lanes[0].do(redisTimeout, command...)
}

// outcomeOfCommand returns what the error of a command says about its write.
func outcomeOfCommand(err error) audit.Outcome {
	if err == nil {
		return audit.Done
	}
	answer, _ := errors.AsType[redisError](err)
	outcome, _ := answer.outcome()
	return outcome
}

// report fails the test if a reply has broken a promise. The caller holds mu.
func (c *redisClient) report(problem error) {
	if problem != nil && c.problems < maxProblems {
		c.problems++
		c.m.t.Errorf("a client of %s: %v", c.node.ID, problem)
	}
}

// drawSum returns a number below openSums, and most often 0.
func (c *redisClient) drawSum() int { return min(bits.TrailingZeros64(c.rng.Uint64()), openSums-1) }

// noteIncrement notes and judges the result of an increment.
func (c *redisClient) noteIncrement(name string, l *lane, s *digitSum, digit int, reply []string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.outcomes[digit] = outcomeOfCommand(err); err == nil {
		c.report(s.acknowledge(digit, reply, l.added[s]))
		l.added[s] = append(l.added[s], digit)
		c.done[name]++
	}
}

// countHot increments one counter over all connections at once, so that the node combines the increments.
func (c *redisClient) countHot() error {
	i := openSums + c.drawSum()
	return c.count(func() int { return i })
}

// countMany increments another counter over each connection.
func (c *redisClient) countMany() error {
	return c.count(func() int { return 2*openSums + c.rng.IntN(rushSums) })
}

// count sends an increment over each connection, and then reads the replies. choose returns the index of an open sum.
func (c *redisClient) count(choose func() int) (failed error) {
	var sums [lanes]*digitSum
	var digits [lanes]int
	for i, l := range c.lanes {
		sums[i], digits[i] = c.takeDigit(choose())
		if err := l.send(redisTimeout, []string{"INCRBY", sums[i].key, fmt.Sprint(usermodel.Number(digits[i]))}); err != nil {
			return err
		}
	}
	for i, l := range c.lanes {
		reply, err := l.reply()
		c.noteIncrement("INCRBY", l, sums[i], digits[i], reply, err)
		failed = errors.Join(failed, err)
	}
	return failed
}

func (c *redisClient) countTotal() error {
	_, err := c.do("INCR", c.m.keys+"total")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total[outcomeOfCommand(err)]++
	c.done["INCR"] = c.total[audit.Done]
	return err
}

// transact adds the same number to two fields of a hash, and sets its TTL, in one transaction.
func (c *redisClient) transact() error {
	if _, err := c.do("MULTI"); err != nil {
		return err
	}
	s, digit := c.takeDigit(c.drawSum())
	number, ttl := fmt.Sprint(usermodel.Number(digit)), fmt.Sprint(longSession.Milliseconds())
	commands := [][]string{{"HINCRBY", s.key, "a", number}, {"HINCRBY", s.key, "b", number}, {"PEXPIRE", s.key, ttl}, {"EXEC"}}
	err := c.lanes[0].send(redisTimeout, commands...)
	var reply []string
	for i := 0; i < len(commands) && err == nil; i++ {
		reply, err = c.lanes[0].reply()
	}
	c.noteIncrement("EXEC", c.lanes[0], s, digit, reply[:min(len(reply), 2)], err)
	return err
}

// useMember adds, removes or looks up a member of a large set. Members are also added twice, and after their removal.
func (c *redisClient) useMember() error {
	slot := &c.members[c.rng.IntN(openEntries)]
	if *slot == nil || c.rng.IntN(8) == 0 {
		*slot = c.newEntry(c.sets[c.rng.IntN(len(c.sets))])
	}
	switch e, n := *slot, c.rng.IntN(5); {
	case n < 2:
		return c.change(slot, func(reply string) (bool, presence) { return reply == "0", entryThere }, "SADD", e.key, e.member)
	case n < 4:
		return c.change(slot, func(reply string) (bool, presence) { return reply == "1", entryGone }, "SREM", e.key, e.member)
	default:
		return c.lookUp(func(reply []string, began time.Time) error { return e.judge(reply[0] == "1", began) }, "SISMEMBER", e.key, e.member)
	}
}

// useSession creates, extends, deletes or reads a session.
func (c *redisClient) useSession() (err error) {
	slot, began := &c.sessions[c.rng.IntN(openEntries)], time.Now()
	switch e, n := *slot, c.rng.IntN(5); {
	case e == nil || n == 0:
		e, ttl := c.newEntry(""), []time.Duration{shortSession, longSession}[c.rng.IntN(2)]
		*slot = e
		err = c.change(slot, func(string) (bool, presence) { return false, entryThere }, "SET", e.key, e.key, "PX", fmt.Sprint(ttl.Milliseconds()))
		e.expireIn(ttl, began)
	case n == 1:
		extends := func(reply string) (bool, presence) {
			return reply == "1", map[string]presence{"0": entryGone, "1": entryThere}[reply]
		}
		if err = c.change(slot, extends, "PEXPIRE", e.key, fmt.Sprint(longSession.Milliseconds())); err == nil {
			e.expireIn(longSession, began)
		}
	case n == 2:
		err = c.change(slot, func(reply string) (bool, presence) { return reply == "1", entryGone }, "DEL", e.key)
	default:
		err = c.lookUp(e.judgeSession, "GET", e.key)
	}
	return err
}

// change sends a write of the entry in a slot. meaning says whether the write has found the entry, and what it has left of it.
func (c *redisClient) change(slot **entry, meaning func(reply string) (found bool, after presence), command ...string) error {
	e, began := *slot, time.Now()
	reply, err := c.do(command...)
	took := time.Since(began)
	c.mu.Lock()
	defer c.mu.Unlock()
	e.history = append(e.history, fmt.Sprintf("%s at %s: %v, %v, in %v", command[0], c.node.ID, reply, err, took))
	if err != nil {
		if outcomeOfCommand(err) == audit.Unknown {
			e.state = entryUncertain
		}
		return err
	}
	found, after := meaning(reply[0])
	if took < executedOnce {
		c.report(e.judge(found, began))
	} else { // the reply may be that of a second execution
		*slot = nil
		if command[0] == "PEXPIRE" && !found {
			after = entryUncertain
		}
	}
	e.state = after
	c.done[command[0]]++
	return nil
}

// lookUp sends a read, and judges its reply.
func (c *redisClient) lookUp(judge func(reply []string, began time.Time) error, command ...string) error {
	began := time.Now()
	reply, err := c.do(command...)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report(judge(reply, began))
	c.done[command[0]]++
	return nil
}
