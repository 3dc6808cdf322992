package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// redisStore is a Redis primary with two replicas. A put sends SET and WAIT 1 in one round trip;
// a get reads from the primary.
type redisStore struct {
	processes
	synced bool // a put waits until the primary and a replica have synced it to their files
	client *redis.Client
}

// redisProtocol is dynamo-memory, used through the client of Redis. The callers are spread over the nodes.
type redisProtocol struct {
	dynamo
	nodes []*redis.Client
}

func (s *redisProtocol) start(dir string, callers int) error {
	if err := s.dynamo.start(dir, callers); err != nil {
		return err
	}
	for _, addr := range s.cluster.Addrs() {
		s.nodes = append(s.nodes, s.redisClient(addr, 0, callers))
	}
	return nil
}

func (s *redisProtocol) caller(i int) caller { return redisCaller{s.nodes[i%len(s.nodes)]} }

// redisCaller uses one node.
type redisCaller struct{ client *redis.Client }

func (c redisCaller) do(ctx context.Context, op, key string, value []byte) (int, error) {
	if op == "get" {
		b, err := c.client.Get(ctx, key).Bytes()
		return len(b), err
	}
	return 0, c.client.Set(ctx, key, value, 0).Err()
}

// redisClient returns a client for a database of a server, which stop closes.
func (p *processes) redisClient(addr string, database, callers int) *redis.Client {
	c := p.newRedisClient([]string{addr}, database, callers)
	p.closeLater(c)
	return c
}

// newRedisClient returns a client that spreads its connections over some servers. It repeats no command, so that each failure
// is counted.
func (p *processes) newRedisClient(addrs []string, database, connections int) *redis.Client {
	var dialed atomic.Uint64
	dial := new(net.Dialer).DialContext
	if p.access.tls != nil {
		dial = (&tls.Dialer{Config: p.access.tls}).DialContext
	}
	return redis.NewClient(&redis.Options{
		Addr: addrs[0], DB: database, PoolSize: connections, MaxRetries: -1, DisableIdentity: true, ReadTimeout: 5 * time.Second,
		Username: p.access.user, Password: p.access.secret,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dial(ctx, network, addrs[dialed.Add(1)%uint64(len(addrs))])
		},
	})
}

// redisCommands implements bench.Redis.
type redisCommands struct {
	client *redis.Client
	wait   []any // the command that follows each write in the same round trip; nil for none
}

func (c redisCommands) close() { _ = c.client.Close() }

// Command implements bench.Redis.
func (c redisCommands) Command(ctx context.Context, args ...any) (any, error) {
	if c.wait == nil || args[0] == "GET" {
		reply, err := c.client.Do(ctx, args...).Result()
		if errors.Is(err, redis.Nil) {
			return nil, nil
		}
		return reply, err
	}
	both := c.client.Pipeline()
	written := both.Do(ctx, args...)
	err := c.sendAndWait(ctx, both)
	return written.Val(), err
}

// sendAndWait sends some writes and c.wait in one round trip.
func (c redisCommands) sendAndWait(ctx context.Context, writes redis.Pipeliner) error {
	if c.wait == nil {
		_, err := writes.Exec(ctx)
		return err
	}
	waited := writes.Do(ctx, c.wait...)
	if _, err := writes.Exec(ctx); err != nil {
		return err
	}
	counts, ok := waited.Val().([]any) // of WAITAOF: the primary, and the replicas
	if !ok {
		counts = []any{waited.Val()}
	}
	if slices.Contains(counts, any(int64(0))) {
		return fmt.Errorf("too few servers have acknowledged the write: %s returned %v", c.wait[0], counts)
	}
	return nil
}

func (s *redisStore) installed() error {
	if err := findProgram("redis-server", "redis-server"); err != nil || !s.synced {
		return err
	}
	text, err := exec.CommandContext(context.Background(), "redis-server", "--version").Output()
	var major, minor int
	if _, version, found := strings.Cut(string(text), " v="); found {
		_, err = fmt.Sscanf(version, "%d.%d", &major, &minor)
	}
	if err == nil && (major < 7 || major == 7 && minor < 2) {
		err = fmt.Errorf("WAITAOF needs Redis 7.2 or later, and redis-server is %d.%d", major, minor)
	}
	return err
}

func (s *redisStore) firstAddr() string { return s.client.Options().Addr }

func (s *redisStore) start(dir string, callers int) error {
	addrs, err := freeAddrs(3)
	if err != nil {
		return err
	}
	host, primary, _ := strings.Cut(addrs[0], ":")
	err = eachServer(dir, func(i int, own string) error {
		_, port, _ := strings.Cut(addrs[i], ":")
		args := append(s.access.redisFlags(port), "--bind", host, "--dir", own, "--save", "", "--repl-diskless-sync-delay", "0")
		if s.synced {
			args = append(args, "--appendonly", "yes", "--appendfsync", "always")
		}
		if i > 0 {
			args = append(args, "--replicaof", host, primary)
		}
		return s.run(dir, "redis-server", args...)
	})
	if err != nil {
		return err
	}
	s.client = s.redisClient(addrs[0], 0, callers)
	return retry(20*time.Second, func(ctx context.Context) error {
		state, err := s.client.Info(ctx, "replication").Result()
		if err == nil && strings.Count(state, "state=online") != 2 {
			err = errors.New("the replicas are not connected yet")
		}
		return err
	})
}

func (s *redisStore) caller(int) caller { return s }

func (s *redisStore) do(ctx context.Context, op, key string, value []byte) (int, error) {
	if op == "get" {
		return redisCaller{s.client}.do(ctx, op, key, value)
	}
	_, err := redisCommands{s.client, s.wait()}.Command(ctx, "SET", key, value)
	return 0, err
}

func (s *redisStore) commands(connections int) redisCommands {
	return redisCommands{s.newRedisClient([]string{s.firstAddr()}, 0, connections), s.wait()}
}

// wait returns the command that waits until a write has two copies.
func (s *redisStore) wait() []any {
	if s.synced {
		return []any{"waitaof", 1, 1, 2000}
	}
	return []any{"wait", 1, 2000}
}
