//go:build tier3

package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	accounts       = 20
	openingBalance = 100

	// transferScript moves an amount if the first account has it.
	transferScript = `if tonumber(redis.call('get', KEYS[1])) < tonumber(ARGV[1]) then return 0 end
		redis.call('decrby', KEYS[1], ARGV[1]) redis.call('incrby', KEYS[2], ARGV[1]) return 1`
	sumScript = "local sum = 0 for _, key in ipairs(KEYS) do sum = sum + redis.call('get', key) end return sum"

	// bucketScript reads the time, and reads and writes each key with a TTL, as the token buckets of gateways do.
	bucketScript = `local now = redis.call('time')[1]
		for _, key in ipairs(KEYS) do redis.call('setex', key, 60, math.max(now, redis.call('get', key) or 0)) end return 1`
)

// TestTier3Transfers moves amounts between accounts through five nodes while these are killed, paused and cut off, for
// -tier3.minutes. Each transaction that reads all accounts must find the same sum.
func TestTier3Transfers(t *testing.T) {
	m := newMachines(t, 5)
	m.openAccounts()
	transfers, sums := m.startScripts(2, moveAmount), m.startScripts(1, m.checkSum)
	rng := rand.New(rand.NewPCG(m.seed, 0))
	end := time.Now().Add(time.Duration(*tier3Minutes * float64(time.Minute)))
	for first := true; first || time.Now().Before(end); first = false {
		for _, fault := range []func(i int) (undo func()){
			func(i int) func() { m.nodes[i].kill(); return m.nodes[i].restart },
			m.pause,
			func(i int) func() { m.net.split(i); return m.net.heal },
		} {
			i := rng.IntN(len(m.nodes))
			undo := fault(i)
			transfers.await(10, i)
			sums.await(1, i)
			undo()
			transfers.await(10, -1)
		}
		undo := m.anyFault(rng) // it may leave keys without a majority
		transfers.awaitTries(100)
		undo()
		transfers.await(10, -1)
		sums.await(1, -1)
	}
	transfers.stop("transfers under faults")
	sums.stop("sums under faults")
	for _, p := range m.nodes { // this reads each key, so none stays held
		until(t, "the sum at "+p.ID, func() error { return m.inDatabase1(p, m.checkSum) })
	}
}

// TestTier3BusyPair checks that no node starves while the clients of three nodes use the same two keys. It prints their rate
// and latency beside those of one key and of transfers.
func TestTier3BusyPair(t *testing.T) {
	m := prepareLoopback(t, 3)
	m.serveAll()
	m.openAccounts()
	bucket := func(keys ...string) func(*redisConn) error {
		return func(c *redisConn) error {
			_, err := c.eval(bucketScript, keys)
			return err
		}
	}
	measure := func(name string, action func(*redisConn) error) []int {
		load := m.startScripts(8, action)
		load.await(1000, -1)
		return load.stop(name)
	}
	measure("one busy key", bucket("bucket"))
	if shares := measure("a busy pair", bucket("tokens", "timestamp")); slices.Max(shares) > 10*slices.Min(shares) {
		t.Errorf("the nodes have answered %v scripts for the same keys", shares)
	}
	measure("one of 20 keys", func(c *redisConn) error { return bucket(fmt.Sprint("bucket", rand.N(accounts)))(c) })
	measure("transfers between 20 keys", moveAmount)
	until(t, "the sum", func() error { return m.inDatabase1(m.nodes[0], m.checkSum) })
}

func accountNames() (names []string) {
	for i := range accounts {
		names = append(names, fmt.Sprint("account", i))
	}
	return names
}

func (c *redisConn) eval(script string, keys []string, args ...string) ([]string, error) {
	return c.do(requestTimeout+answerGrace, slices.Concat([]string{"EVAL", script, strconv.Itoa(len(keys))}, keys, args)...)
}

// inDatabase1 calls use with a new connection to a node.
func (m *isolated) inDatabase1(p *process, use func(*redisConn) error) error {
	conn, err := m.dial(p)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	c := newRedisConn(conn)
	if _, err := c.do(answerGrace, "SELECT", "1"); err != nil {
		return err
	}
	return use(c)
}

func (m *isolated) openAccounts() {
	m.t.Helper()
	until(m.t, "the accounts", func() error {
		return m.inDatabase1(m.nodes[0], func(c *redisConn) error {
			_, err := c.eval("for _, key in ipairs(KEYS) do redis.call('setnx', key, ARGV[1]) end", accountNames(), strconv.Itoa(openingBalance))
			return err
		})
	})
}

func moveAmount(c *redisConn) error {
	names, order := accountNames(), rand.Perm(accounts)
	_, err := c.eval(transferScript, []string{names[order[0]], names[order[1]]}, strconv.Itoa(1+rand.N(10)))
	return err
}

func (m *isolated) checkSum(c *redisConn) error {
	sum, err := c.eval(sumScript, accountNames())
	if want := strconv.Itoa(accounts * openingBalance); err == nil && !slices.Equal(sum, []string{want}) {
		m.t.Errorf("the sum of the accounts is %v; want %s", sum, want)
	}
	return err
}

// scriptLoad has clients at each node that repeat an action.
type scriptLoad struct {
	t       *testing.T
	began   time.Time
	ended   atomic.Bool
	running sync.WaitGroup

	mu        sync.Mutex
	successes []int // by node
	failures  int
	latencies latencies // of the successes
}

func (m *isolated) startScripts(clientsPerNode int, action func(*redisConn) error) *scriptLoad {
	l := &scriptLoad{t: m.t, began: time.Now(), successes: make([]int, len(m.nodes))}
	m.t.Cleanup(l.end) // after a failure
	for n := range clientsPerNode * len(m.nodes) {
		i := n % len(m.nodes)
		l.running.Go(func() {
			for !l.ended.Load() {
				if m.inDatabase1(m.nodes[i], func(c *redisConn) error { return l.repeat(i, c, action) }) != nil {
					l.backOff()
				}
			}
		})
	}
	return l
}

// end stops the clients, and waits for them.
func (l *scriptLoad) end() {
	l.ended.Store(true)
	l.running.Wait()
}

// repeat repeats an action at a node until it fails or the load ends.
func (l *scriptLoad) repeat(node int, c *redisConn, action func(*redisConn) error) error {
	for !l.ended.Load() {
		began := time.Now()
		if err := action(c); err != nil {
			return err
		}
		l.mu.Lock()
		l.successes[node]++
		l.latencies = append(l.latencies, time.Since(began))
		l.mu.Unlock()
	}
	return nil
}

// backOff counts a failure, and keeps the client from connecting to a stopped node without a pause.
func (l *scriptLoad) backOff() {
	l.mu.Lock()
	l.failures++
	l.mu.Unlock()
	time.Sleep(50 * time.Millisecond) // real time: a client backs off
}

func (l *scriptLoad) counts() (successes []int, tries int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.successes), len(l.latencies) + l.failures
}

// await waits for n further successes at each node but one, whose index may be -1.
func (l *scriptLoad) await(n, except int) {
	l.t.Helper()
	before, _ := l.counts()
	for i := range before {
		until(l.t, fmt.Sprintf("%d scripts at n%d", n, i+1), func() error {
			after, _ := l.counts()
			return unless(i == except || after[i] >= before[i]+n, "the counts have gone from %v to %v", before, after)
		})
	}
}

// awaitTries waits for n further successes or failures.
func (l *scriptLoad) awaitTries(n int) {
	l.t.Helper()
	_, before := l.counts()
	until(l.t, "scripts to end", func() error {
		_, after := l.counts()
		return unless(after >= before+n, "%d have ended", after-before)
	})
}

// stop stops the clients, prints their results, and returns the successes of each node.
func (l *scriptLoad) stop(name string) []int {
	l.t.Helper()
	l.end()
	rate := float64(len(l.latencies)) / time.Since(l.began).Seconds()
	l.t.Logf("%s: %.0f per second; %v; by node %v; %d failed", name, rate, l.latencies, l.successes, l.failures)
	return l.successes
}
