package redis

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/test/internal/proxy"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, step func() error) {
	t.Helper()
	eventually.SucceedsWithin(t, 3*time.Minute, 100*time.Millisecond, what, step)
}

func restart(t *testing.T, n *procs.Node) {
	t.Helper()
	must(t, n.Start(t.Context(), n.Addr))
	await(t, n.ID+" serves", func() error { return n.Serves(t.Context()) })
}

func subscribe(t *testing.T, n *procs.Node, channel string) *redis.PubSub {
	t.Helper()
	s := connect(t, "tcp", n.Addr, 0).Subscribe(t.Context(), channel)
	t.Cleanup(func() { _ = s.Close() })
	_, err := s.ReceiveTimeout(t.Context(), time.Minute)
	must(t, err)
	return s
}

// publishNumbers publishes the numbers from first to last, each with some data.
func publishNumbers(t *testing.T, n *procs.Node, channel string, first, last int, data []byte) {
	t.Helper()
	db := connect(t, "tcp", n.Addr, 0)
	for i := first; i <= last; i++ {
		await(t, "the node takes a message", func() error { return db.Publish(t.Context(), channel, fmt.Sprint(i, " ", string(data))).Err() })
	}
}

// receiveNumbers returns an error if the connection ends before the last number. A message out of order fails the test.
func receiveNumbers(t *testing.T, s *redis.PubSub, first, last int) error {
	t.Helper()
	for i := first; i <= last; i++ {
		received, err := s.ReceiveTimeout(t.Context(), 2*time.Minute)
		if err != nil {
			return fmt.Errorf("message %d: %w", i, err)
		}
		if m, ok := received.(*redis.Message); !ok || !strings.HasPrefix(m.Payload, fmt.Sprint(i, " ")) {
			t.Fatalf("got %.40q in place of message %d", received, i)
		}
	}
	return nil
}

// TestChannelsUnderFaults shows in two datacentres that a subscriber gets each message once and in order, or is closed.
func TestChannelsUnderFaults(t *testing.T) {
	network := proxy.New(t, nil)
	eu, us := startDatacentres(t, network)
	near, far := subscribe(t, eu[1], "news"), subscribe(t, us[0], "news")
	publishNumbers(t, eu[0], "news", 1, 1000, nil)
	must(t, errors.Join(receiveNumbers(t, near, 1, 1000), receiveNumbers(t, far, 1, 1000)))

	t.Log("the publisher's node is killed, and counts from 1 again")
	must(t, eu[0].Kill())
	restart(t, eu[0])
	publishNumbers(t, eu[0], "news", 1001, 1100, nil)
	must(t, errors.Join(receiveNumbers(t, near, 1001, 1100), receiveNumbers(t, far, 1001, 1100)))

	t.Log("a subscriber's node pauses")
	must(t, us[0].Suspend())
	publishNumbers(t, eu[0], "news", 1101, 1200, nil)
	must(t, us[0].Resume())
	must(t, errors.Join(receiveNumbers(t, near, 1101, 1200), receiveNumbers(t, far, 1101, 1200)))

	t.Log("the link is cut while more is published than its queues hold")
	network.Cut(eu[0].ID, eu[1].ID, eu[2].ID)
	data := make([]byte, 200<<10)
	for i := 1201; i <= 1500; i++ {
		_, _ = rand.Read(data) // so that the link cannot compress it
		publishNumbers(t, eu[0], "news", i, i, data)
		must(t, receiveNumbers(t, near, i, i))
	}
	network.Heal()
	err := receiveNumbers(t, far, 1201, 1500)
	if t.Log("behind the cut:", err); !errors.Is(err, io.EOF) {
		t.Fatal("the subscriber behind the cut was not closed")
	}

	t.Log("a subscriber's node is killed")
	must(t, us[0].Kill())
	publishNumbers(t, eu[0], "news", 1501, 1600, nil)
	must(t, receiveNumbers(t, near, 1501, 1600))
	restart(t, us[0])
	await(t, "a new subscriber gets messages", func() error {
		channel := rand.Text()
		s := subscribe(t, us[0], channel)
		publishNumbers(t, eu[0], channel, 1, 100, nil)
		return receiveNumbers(t, s, 1, 100)
	})
}

const cachedKeys = 2000

func fill(t *testing.T, db *redis.Client) {
	t.Helper()
	pairs := map[string]any{}
	for i := range cachedKeys {
		pairs[fmt.Sprint("key", i)] = i
	}
	await(t, "the keys are written", func() error { return db.MSet(t.Context(), pairs).Err() })
}

// checkSize checks the first answer of each node to DBSIZE.
func checkSize(t *testing.T, nodes procs.Cluster, database int, want int64) {
	t.Helper()
	for _, n := range nodes {
		await(t, n.ID+" counts the keys", func() error {
			got, err := connect(t, "tcp", n.Addr, database).DBSize(t.Context()).Result()
			if err == nil && got != want {
				t.Errorf("%s has %d keys in database %d; want %d", n.ID, got, database, want)
			}
			return err
		})
	}
}

// TestFlushUnderFaults shows that no key returns after FLUSHDB has replied OK, and that it fails without a majority.
func TestFlushUnderFaults(t *testing.T) {
	network := proxy.New(t, nil)
	nodes := startNodes(t, network, "eu")
	ctx, cache := t.Context(), connect(t, "tcp", nodes[0].Addr, 2)
	fill(t, connect(t, "tcp", nodes[0].Addr, 3))

	t.Log("a node is killed during FLUSHDB, and returns with its disk")
	fill(t, cache)
	flushed := make(chan error, 1)
	go func() { flushed <- cache.FlushDB(ctx).Err() }()
	eventually.Reaches(t, "FLUSHDB begins", func() int64 { return cache.DBSize(ctx).Val() }, func(n int64) bool { return n < cachedKeys })
	must(t, errors.Join(nodes[2].Kill(), <-flushed))
	restart(t, nodes[2])
	checkSize(t, nodes, 2, 0)

	t.Log("a node is cut off")
	fill(t, cache)
	network.Cut(nodes[1].ID)
	alone, listener := connect(t, "tcp", nodes[1].Addr, 2), subscribe(t, nodes[1], "news")
	if err := alone.Eval(ctx, "redis.call('set', KEYS[1], 1) return redis.call('publish', 'news', '0 ')", []string{"k"}).Err(); err == nil {
		t.Error("a script commits without a majority")
	}
	publishNumbers(t, nodes[1], "news", 1, 1, nil)
	must(t, receiveNumbers(t, listener, 1, 1)) // and not the script's message
	err := alone.FlushDB(ctx).Err()
	if t.Log("without a majority:", err); !redis.HasErrorPrefix(err, "FLUSHDB has not deleted all keys") {
		t.Error("FLUSHDB does not report its failure")
	}
	must(t, cache.FlushDB(ctx).Err())
	network.Heal()
	checkSize(t, nodes, 2, 0)
	checkSize(t, nodes, 3, cachedKeys)
}
