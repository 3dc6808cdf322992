package main

import (
	"context"
	"time"
)

// quorum is a minimal store for comparison, not a product. It shows the least work of a
// leaderless store with N=3, R=2 and W=2 on this machine. Each node coordinates its callers'
// requests over one binary connection to each other node. It keeps one version of each key in
// memory and has no membership, hints, repair, timeouts or causality. quorum-sync also appends
// each write to a log, and acknowledges it after an fdatasync for a batch of writes.
type quorum struct {
	processes
	variant     string
	connections []*mux
}

func (q *quorum) start(dir string, _ int) error {
	addrs, err := freeAddrs(3)
	if err != nil {
		return err
	}
	if err := q.runSelf(dir, "quorum", q.variant, addrs); err != nil {
		return err
	}
	for _, a := range addrs {
		m, err := dialMux(a)
		if err != nil {
			return err
		}
		q.connections = append(q.connections, m)
		q.closeLater(m.conn)
	}
	return retry(10*time.Second, func(ctx context.Context) error {
		for i := range q.connections {
			if _, err := q.caller(i).do(ctx, "put", "ready", nil); err != nil {
				return err
			}
		}
		return nil
	})
}

func (q *quorum) caller(i int) caller {
	return &quorumCaller{connection: q.connections[i%len(q.connections)], replies: make(chan int, 1)}
}

type quorumCaller struct {
	connection *mux
	replies    chan int // their lengths
	buf        []byte
}

func (c *quorumCaller) do(ctx context.Context, op, key string, value []byte) (int, error) {
	replies := c.replies
	reply := func(b []byte) { replies <- len(b) }
	if op == "put" {
		c.buf = record(c.buf[:0], 0, key, value)
		c.connection.call(kindPut, reply, c.buf)
	} else {
		c.connection.call(kindGet, reply, []byte(key))
	}
	select {
	case n := <-replies:
		return n - 8, nil // without the version
	case <-ctx.Done():
		c.replies = make(chan int, 1) // a late reply goes to the old channel
		return 0, ctx.Err()
	}
}
