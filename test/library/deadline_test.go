//go:build long || race || simbugs

package library

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

// Nodes answer shortly before the caller's deadline, and the error must still name it. A request's own timeout must not.
func TestVirtualDeadlineIsDeadlineExceeded(t *testing.T) {
	const short = 50 * time.Millisecond
	onBothInLab(t, 3, nil, func(t *testing.T, l *lab, c database) {
		l.net.Split([]string{l.hosts[0].name, "client"}, []string{l.hosts[1].name, l.hosts[2].name})
		for name, call := range map[string]func(context.Context, store.Option) error{
			"Get":           func(ctx context.Context, o store.Option) error { return errorOf(c.Get(ctx, "k", o)) },
			"Put":           func(ctx context.Context, o store.Option) error { return errorOf(c.Put(ctx, "k", nil, nil, o)) },
			"Add":           func(ctx context.Context, o store.Option) error { return errorOf(c.Counter("n", o).Add(ctx, 1)) },
			"a guarded Get": func(ctx context.Context, o store.Option) error { return errorOf(c.Guarded("k").Get(ctx, o)) },
		} {
			for _, limits := range []struct{ deadline, timeout time.Duration }{{short, time.Minute}, {time.Minute, short}} {
				ctx, cancel := context.WithTimeout(t.Context(), limits.deadline)
				err := call(ctx, store.WithTimeout(limits.timeout))
				cancel()
				if !errors.Is(err, store.ErrTimeout) || errors.Is(err, context.DeadlineExceeded) != (limits.deadline == short) {
					t.Errorf("%s with %+v: %v", name, limits, err)
				}
			}
		}
	})
}
