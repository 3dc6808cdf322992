package redis

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// sentinelClients are the names under which the clients report their successes. All but the subscribers add the result of
// an increment, as in "ok Jedis=7".
var sentinelClients = []string{
	"redis-py", "ioredis", "node-redis", "go-redis", "Jedis", "Lettuce", "Redisson", "Lettuce MasterReplica",
	"ioredis subscriber", "node-redis subscriber", "go-redis subscriber", "Redisson subscriber",
}

// The pauses between the increments of a client. A busy one usually has a command in flight.
const (
	usualPause = 100 * time.Millisecond
	busyPause  = time.Millisecond
)

// count is the result of an increment.
type count struct {
	value          int
	failuresBefore int // since the previous result
}

// progress records the output of all clients.
type progress struct {
	mu        sync.Mutex
	successes map[string][]time.Time
	counts    map[string][]count // the results of each client's increments
	failures  map[string]int     // of each client since its latest success
	others    strings.Builder    // the lines that are no success
}

func (p *progress) note(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if success, ok := strings.CutPrefix(line, "ok "); ok {
		client, text, _ := strings.Cut(success, "=")
		if value, err := strconv.Atoi(text); err == nil {
			p.counts[client] = append(p.counts[client], count{value, p.failures[client]})
			p.failures[client] = 0
		}
		p.successes[client] = append(p.successes[client], time.Now())
	} else {
		client, _, _ := strings.Cut(line, ": ")
		p.failures[client]++
		fmt.Fprintf(&p.others, "%s %.200s\n", time.Now().Format("15:04:05.0"), line)
	}
}

// awaitAll waits until each client has had twenty more successes.
func (p *progress) awaitAll(t *testing.T) {
	t.Helper()
	p.mu.Lock()
	before := maps.Clone(p.successes)
	p.mu.Unlock()
	await(t, "all clients work", func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		works := func(client string) bool { return len(p.successes[client]) >= len(before[client])+20 }
		if stuck := slices.DeleteFunc(slices.Clone(sentinelClients), works); len(stuck) > 0 {
			return fmt.Errorf("%q are stuck", stuck)
		}
		return nil
	})
}

// checkCounts checks that each successful increment has counted once, and no failed one has.
func (p *progress) checkCounts(t *testing.T) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, client := range sentinelClients {
		if len(p.counts[client]) == 0 && !strings.HasSuffix(client, "subscriber") {
			t.Errorf("%s has not counted", client)
		}
	}
	for client, counts := range p.counts {
		for i := 1; i < len(counts); i++ {
			before, after := counts[i-1].value, counts[i].value
			most := before + 1
			if client == "Lettuce MasterReplica" {
				// It returns to the restarted node, and closes that connection 5 s after the switch. A command in flight then fails.
				most += min(1, counts[i].failuresBefore)
			}
			if after <= before || after > most {
				t.Errorf("%s has counted from %d to %d", client, before, after)
			}
		}
	}
}

// longestPause returns the longest time without a success of a client, from a time until the present.
func (p *progress) longestPause(client string, since time.Time) (longest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range p.successes[client] {
		if at.After(since) {
			longest = max(longest, at.Sub(since))
			since = at
		}
	}
	return max(longest, time.Since(since))
}

// startClients runs all clients until the test ends. They wait for pause between their increments.
func (c *sentinelCluster) startClients(t *testing.T, addrs []string, pause time.Duration) *progress {
	t.Helper()
	p := &progress{successes: map[string][]time.Time{}, counts: map[string][]count{}, failures: map[string]int{}}
	env := append(slices.Clone(c.env), fmt.Sprint("PAUSE_MS=", pause.Milliseconds()))
	var running sync.WaitGroup
	t.Cleanup(func() {
		running.Wait()
		if t.Failed() {
			t.Log("the clients printed:\n" + p.others.String())
		}
	})
	for _, words := range [][]string{
		{"python3", "clients/failover.py"},
		{"node", "clients/failover.js"},
		javaCommand(t, "clients/Failover.java", c.javaOptions...),
	} {
		startProgram(t, &running, slices.Concat(words, []string{c.name}, addrs), env, p.note)
	}
	db := newFailoverClient(c.name, addrs, c.user, c.secret, c.tls)
	t.Cleanup(func() { _ = db.Close() })
	running.Go(func() { countWithGoRedis(t.Context(), db, p, "go-redis", pause) })
	running.Go(func() { receiveWithGoRedis(t.Context(), db, p) })
	return p
}

// startProgram runs a program until the test ends, and passes each line of its output to note.
func startProgram(t *testing.T, running *sync.WaitGroup, words, env []string, note func(line string)) {
	t.Helper()
	command := exec.CommandContext(t.Context(), words[0], words[1:]...)
	command.Env = slices.Concat(command.Environ(), clientEnvironment(t), env)
	output, err := command.StdoutPipe()
	must(t, err)
	command.Stderr = command.Stdout
	must(t, command.Start())
	running.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			note(lines.Text())
		}
		note(fmt.Sprint(words[0], " has ended: ", command.Wait()))
	})
}

func newFailoverClient(name string, nodes []string, user, secret string, tlsConfig *tls.Config) *redis.Client {
	db := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: name, SentinelAddrs: nodes,
		Dialer:      redis.NewDialer(&redis.Options{DialTimeout: time.Second, TLSConfig: tlsConfig}),
		DialTimeout: 15 * time.Second, DialerRetries: 1, ReadTimeout: 2500 * time.Millisecond, MaxRetries: -1,
		Username: user, Password: secret, SentinelUsername: user, SentinelPassword: secret,
	})
	return db
}

// startDefaultGoRedis lets several goroutines count with the default options of go-redis, which repeat a command without a reply.
func (c *sentinelCluster) startDefaultGoRedis(t *testing.T, p *progress) {
	db := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: c.name, SentinelAddrs: c.nodes.Addrs(), TLSConfig: c.tls,
		Username: c.user, Password: c.secret, SentinelUsername: c.user, SentinelPassword: c.secret,
	})
	var running sync.WaitGroup
	t.Cleanup(func() {
		running.Wait()
		_ = db.Close()
	})
	for i := range 8 {
		running.Go(func() { countWithGoRedis(t.Context(), db, p, fmt.Sprint("default go-redis ", i), busyPause) })
	}
}

func countWithGoRedis(ctx context.Context, db *redis.Client, p *progress, client string, pause time.Duration) {
	for turns := time.Tick(pause); ctx.Err() == nil; <-turns {
		value, err := db.Incr(ctx, "app/"+client).Result()
		if err == nil {
			p.note(fmt.Sprint("ok ", client, "=", value))
			err = db.Publish(ctx, "app/"+client, "v").Err()
		}
		if err != nil {
			p.note(client + ": " + err.Error())
		}
	}
}

// receiveWithGoRedis subscribes anew after a silence, because go-redis leaves a subscription at a frozen node.
func receiveWithGoRedis(ctx context.Context, db *redis.Client, p *progress) {
	for turns := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-turns {
		subscription := db.Subscribe(ctx, "app/go-redis")
		for {
			received, err := subscription.ReceiveTimeout(ctx, 2500*time.Millisecond)
			if err != nil {
				break
			}
			if _, ok := received.(*redis.Message); ok {
				p.note("ok go-redis subscriber")
			}
		}
		_ = subscription.Close()
	}
}
