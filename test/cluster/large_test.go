//go:build long

package cluster

import (
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// largeHash counts the increments of a hash with many fields.
type largeHash struct {
	sent, acknowledged [500]atomic.Int64 // by field
	total              atomic.Int64      // of acknowledged
}

// write increments fields through a node until the connection breaks. It ignores errors of the node.
func (h *largeHash) write(conn *redisConn, first int) {
	for i := first; ; i = (i + 7) % len(h.sent) {
		h.sent[i].Add(1)
		switch _, err := conn.do(time.Minute, "HINCRBY", "large", strconv.Itoa(i), "1"); {
		case err == nil:
			h.acknowledged[i].Add(1)
			h.total.Add(1)
		case !isRedisError(err):
			return
		}
	}
}

func (h *largeHash) awaitWrites(t *testing.T, n int64) {
	t.Helper()
	want := h.total.Load() + n
	until(t, "increments", func() error { return unless(h.total.Load() >= want, "%d of %d are done", h.total.Load(), want) })
}

// check reads each field by itself.
func (h *largeHash) check(conn *redisConn) error {
	for i := range h.sent {
		reply, err := conn.do(time.Minute, "HGET", "large", strconv.Itoa(i))
		if err != nil {
			return err
		}
		got, _ := strconv.ParseInt(append(reply, "0")[0], 10, 64)
		if least, most := h.acknowledged[i].Load(), h.sent[i].Load(); got < least || got > most {
			return fmt.Errorf("field %d is %d, want %d to %d", i, got, least, most)
		}
	}
	return nil
}

func connectRedis(t *testing.T, p *process) *redisConn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", p.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return newRedisConn(conn)
}

// TestKillsWithLargeKey kills one node and then all, while clients of each node change one large hash. Its latest changes are then only in
// the logs of the engines, which the simulator does not run.
func TestKillsWithLargeKey(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3, "--redis-database-0", "ordinary")
	var h largeHash
	for _, first := range nodes {
		var writers sync.WaitGroup
		for i := range 2 * len(nodes) {
			conn := connectRedis(t, nodes[i%len(nodes)])
			writers.Go(func() { h.write(conn, i) })
		}
		h.awaitWrites(t, 1000)
		first.kill()
		h.awaitWrites(t, 300)
		first.restart()
		h.awaitWrites(t, 1000)
		for _, p := range nodes {
			p.kill()
		}
		writers.Wait()
		for _, p := range nodes {
			p.restart()
		}
		conn := connectRedis(t, first)
		until(t, "all increments to be read", func() error { return h.check(conn) })
	}
}
