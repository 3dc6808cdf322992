package redis

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// defaultClients get only the sentinels and the master name. Each increments a counter of its own, pauses for 50 ms, and
// prints "CLIENT = VALUE" or "CLIENT ! ERROR". The busy one hardly pauses, so that a switch meets a command in flight.
var defaultClients = []string{
	"redis-py", "django-redis", "ioredis", "node-redis", "go-redis", "go-redis-busy", "rueidis",
	"Jedis", "Lettuce", "Redisson", "redis-rb", "Predis", "redis-rs",
}

// cost is what a client has seen during one phase of a test.
type cost struct {
	pause    time.Duration // the longest time between two successes
	failed   int
	repeated int // increments that neither a success nor a failed command explains
}

// counter follows the replies of one client.
type counter struct {
	cost
	successes int // since the start of awaitAll
	value     int
	at        time.Time // of value
	uncertain int       // commands that have failed since then
}

// counters records the output of all default clients.
type counters struct {
	mu      sync.Mutex
	clients map[string]*counter
	others  strings.Builder // the lines that are not a success
}

func (c *counters) note(line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name, rest, _ := strings.Cut(line, " ")
	client := c.clients[name]
	value, err := strconv.Atoi(strings.TrimPrefix(rest, "= "))
	if client != nil && err == nil {
		client.pause = max(client.pause, time.Since(client.at))
		client.repeated += max(0, value-client.value-1-client.uncertain)
		client.successes++
		client.value, client.at, client.uncertain = value, time.Now(), 0
		return
	}
	if client != nil && strings.HasPrefix(rest, "! ") {
		client.failed++
		client.uncertain++
	}
	if client == nil || client.uncertain <= 3 {
		fmt.Fprintf(&c.others, "%s %.200s\n", time.Now().Format("15:04:05.00"), line)
	}
}

// awaitAll waits until each client has had forty more successes, which takes at least 2 s.
func (c *counters) awaitAll(t *testing.T) {
	t.Helper()
	c.forEach(func(_ string, client *counter) { client.successes = 0 })
	await(t, "all clients work", func() error {
		var stuck []string
		c.forEach(func(name string, client *counter) {
			if client.successes < 40 {
				stuck = append(stuck, name)
			}
		})
		if len(stuck) > 0 {
			return fmt.Errorf("%q are stuck", stuck)
		}
		return nil
	})
}

func (c *counters) forEach(visit func(name string, client *counter)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range defaultClients {
		visit(name, c.clients[name])
	}
}

// measure runs one phase, waits until all clients work, and logs and returns their costs.
func (c *counters) measure(t *testing.T, phase string, run func()) map[string]cost {
	t.Helper()
	c.forEach(func(_ string, client *counter) { client.cost = cost{} })
	c.note("== " + phase)
	run()
	c.awaitAll(t)
	costs := map[string]cost{}
	c.forEach(func(name string, client *counter) {
		costs[name] = client.cost
		t.Logf("%-15s %-13s %5.2f s %4d failed %2d repeated", phase, name, client.pause.Seconds(), client.failed, client.repeated)
	})
	return costs
}

// startDefaultClients runs the clients until the test ends. They all work when it returns.
func startDefaultClients(t *testing.T, sentinels []string) *counters {
	t.Helper()
	c := &counters{clients: map[string]*counter{}}
	for _, name := range defaultClients {
		c.clients[name] = &counter{at: time.Now()}
	}
	running := new(sync.WaitGroup)
	t.Cleanup(func() {
		running.Wait()
		if t.Failed() {
			t.Log("the clients printed:\n" + c.others.String())
		}
	})
	if os.Getenv("REDIS_RS") == "" {
		t.Fatal("REDIS_RS is not set: run make redis-defaults")
	}
	for _, words := range [][]string{
		{"python3", "defaults/count.py"},
		{"node", "defaults/count.js", "ioredis"},
		{"node", "defaults/count.js", "node-redis"},
		javaCommand(t, "defaults/Count.java"),
		{"ruby", "defaults/count.rb"},
		{"php", "defaults/count.php"},
		{os.Getenv("REDIS_RS")},
	} {
		startProgram(t, running, slices.Concat(words, sentinels), nil, c.note)
	}
	c.startGoClients(t, running, sentinels)
	c.awaitAll(t)
	return c
}

func (c *counters) startGoClients(t *testing.T, running *sync.WaitGroup, sentinels []string) {
	ctx := t.Context()
	repeat := func(name string, every time.Duration, increment func() (int64, error)) {
		running.Go(func() {
			for turns := time.Tick(every); ctx.Err() == nil; <-turns {
				if value, err := increment(); err != nil {
					c.note(fmt.Sprint(name, " ! ", err))
				} else {
					c.note(fmt.Sprint(name, " = ", value))
				}
			}
		})
	}
	for name, every := range map[string]time.Duration{"go-redis": 50 * time.Millisecond, "go-redis-busy": time.Millisecond} {
		db := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels})
		t.Cleanup(func() { _ = db.Close() })
		repeat(name, every, func() (int64, error) { return db.Incr(ctx, name).Result() })
	}
	db, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: sentinels, Sentinel: rueidis.SentinelOption{MasterSet: "mymaster"},
		DisableCache: true, // the nodes do not have CLIENT TRACKING
	})
	must(t, err)
	t.Cleanup(db.Close)
	repeat("rueidis", 50*time.Millisecond, func() (int64, error) { return db.Do(ctx, db.B().Incr().Key("rueidis").Build()).AsInt64() })
}
