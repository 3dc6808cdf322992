package redis

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// sentinelClients are the names under which the clients report their successes. Each tries ten times a second.
var sentinelClients = []string{
	"redis-py", "ioredis", "node-redis", "go-redis", "Jedis", "Lettuce", "Redisson", "Lettuce MasterReplica",
	"ioredis subscriber", "node-redis subscriber", "go-redis subscriber", "Redisson subscriber",
}

// progress records the output of all clients.
type progress struct {
	mu        sync.Mutex
	successes map[string][]time.Time
	others    strings.Builder // the lines that are no success
}

func (p *progress) note(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if client, ok := strings.CutPrefix(line, "ok "); ok {
		p.successes[client] = append(p.successes[client], time.Now())
	} else {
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

// startClients runs all clients until the test ends.
func (c *sentinelCluster) startClients(t *testing.T, addrs []string) *progress {
	t.Helper()
	p := &progress{successes: map[string][]time.Time{}}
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
		startProgram(t, &running, slices.Concat(words, []string{c.name}, addrs), c.env, p.note)
	}
	db := newFailoverClient(c.name, addrs, c.user, c.secret, c.tls)
	t.Cleanup(func() { _ = db.Close() })
	running.Go(func() { writeWithGoRedis(t.Context(), db, p) })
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

func writeWithGoRedis(ctx context.Context, db *redis.Client, p *progress) {
	for turns := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-turns {
		err := db.Set(ctx, "app/go-redis", "v", 0).Err()
		if err == nil {
			p.note("ok go-redis")
			err = db.Publish(ctx, "app/go-redis", "v").Err()
		}
		if err != nil {
			p.note("go-redis: " + err.Error())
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
