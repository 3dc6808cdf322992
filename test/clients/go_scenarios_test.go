//go:build clients

package clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/client"
)

// executeScenario executes the commands that have several steps. The table explains them.
func (g *goDriver) executeScenario(ctx context.Context, op, key, arg string) (any, error) {
	switch op {
	case "wait", "consume":
		read, err := g.session.Get(ctx, key)
		if ignoreMissing(err) != nil {
			return nil, err
		}
		if _, err := g.session.Put(ctx, key, []byte(arg), nil); err != nil {
			return nil, err
		}
		if op == "wait" {
			return valuesOf(g.session.Get(ctx, key, client.Latest(), client.WaitWhile(read, time.Minute)))
		}
		return done(g.session.Delete(ctx, key, read.Context))
	case "gwait":
		read, readErr := g.db.Guarded(key).Get(ctx)
		_, putErr := g.db.Guarded(key).Put(ctx, []byte(arg))
		changed, err := g.db.Guarded(key).Wait(ctx, read.Version, time.Minute)
		return string(changed.Data), errors.Join(ignoreMissing(readErr), putErr, err)
	case "slip":
		return done(g.db.Put(ctx, key, []byte("x"), nil, client.IfMissing()))
	case "stranger":
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return done(client.New(ctx, []string{g.Stranger}, nil)) // it must fail before any put
	case "crowd":
		lock := g.db.Guarded(key)
		return "ok", each(make([]int, number(arg)), func(int) error { return addLocked(ctx, lock, g.db.Guarded(key+"/sum")) })
	case "interrupt":
		return "ok", interrupt(ctx, g.db.Guarded(key))
	case "flood":
		return g.flood(ctx, key, number(arg))
	}
	return nil, fmt.Errorf("the command %s is unknown", op)
}

// flood fails if the gets do not share their connections. The Go client reports overload to its caller, who retries.
func (g *goDriver) flood(ctx context.Context, key string, gets int) (int64, error) {
	var size, connections atomic.Int64
	cfg := client.DefaultConfig()
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		connections.Add(1)
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	db, err := client.New(ctx, g.Addrs, cfg)
	if err != nil {
		return 0, err
	}
	defer db.Close()
	get := func() error {
		value, err := valuesOf(db.Get(ctx, key))
		size.Add(int64(len(value)))
		return err
	}
	err = each(make([]int, gets), func(int) error { return soon(ctx, get) })
	if n := connections.Load(); n > int64(gets/10) {
		return 0, fmt.Errorf("%d gets have opened %d connections", gets, n)
	}
	return size.Load(), err
}

func ignoreMissing(err error) error {
	if errors.Is(err, client.ErrKeyNotFound) {
		return nil
	}
	return err
}

func addLocked(ctx context.Context, key, sum *client.Guarded) error {
	lock, err := key.Lock(ctx, client.WithTTL(time.Hour))
	if err != nil {
		return err
	}
	old, readErr := sum.Get(ctx)
	_, err = sum.Put(ctx, append(old.Data, 'x'))
	return errors.Join(ignoreMissing(readErr), err, lock.Unlock())
}

func interrupt(ctx context.Context, key *client.Guarded) error {
	brief, cancel := context.WithTimeout(ctx, 200*time.Microsecond)
	defer cancel()
	lock, err := key.Lock(brief, client.WithTTL(time.Hour))
	if err == nil {
		return lock.Unlock()
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Outcome == client.Unknown { // a busy node; the caller is told
		_, err = key.Delete(ctx)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}
