//go:build clients

package clients

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Each client runs at least so many rounds before a fault, and after it.
const roundsBefore, roundsAfter = 2, 4

// load is the work of one client during a fault.
type load struct {
	driver
	token            *atomic.Uint64 // the latest fencing token of the lock that all clients share
	held             string         // the token of the lock that this client holds throughout
	rows             []string       // that were written
	counted, unknown int            // increments
}

// runLoads injects a fault while all clients work, and checks their results while the fault lasts.
func runLoads(t *testing.T, c *cluster, drivers []driver, fault string) (loads []*load) {
	t.Helper()
	ctx := t.Context()
	var token atomic.Uint64
	for _, d := range drivers {
		loads = append(loads, &load{driver: d, token: &token})
	}
	must(t, each(loads, func(l *load) error { return l.begin(ctx) }))
	// The fastest client causes the fault, while the others are in the middle of a round.
	inject := sync.OnceValue(func() error { return c.inject(fault) })
	must(t, each(loads, func(l *load) error {
		if err := l.rounds(ctx, roundsBefore); err != nil {
			return err
		}
		if err := inject(); err != nil {
			return err
		}
		return l.rounds(ctx, roundsAfter)
	}))
	must(t, each(loads, func(l *load) error { return l.check(ctx) }))
	if fault == "cut" {
		c.checkCut(t)
	}
	for _, l := range loads {
		t.Logf("%s: %d rounds; %d increments acknowledged, %d unknown", l.name, len(l.rows), l.counted, l.unknown)
	}
	return loads
}

func (l *load) expectAll(ctx context.Context, lines ...string) error {
	for _, line := range lines {
		if err := l.expect(ctx, line); err != nil {
			return err
		}
	}
	return nil
}

// begin starts a watch and takes a lock. Each gets a client of its own, so that it must find another node by itself.
func (l *load) begin(ctx context.Context) (err error) {
	if l.held, err = l.ask(ctx, "lock @/held 30", `\d+`); err != nil {
		return err
	}
	return l.expectAll(ctx, "connect", "rput @/rows gone x", "watch @/rows", "soon watched => gone=x", "connect")
}

func (l *load) rounds(ctx context.Context, n int) error {
	for range n {
		i := strconv.Itoa(len(l.rows))
		l.rows = append(l.rows, i+"=x")
		if err := l.expectAll(ctx, "put @/"+i+" x", "get @/"+i+" => x", "rput @/rows "+i+" x"); err != nil {
			return err
		}
		switch answer, err := l.ask(ctx, "add @/counter 1", `\d+|Unavailable \w+`); {
		case err != nil:
			return err
		case answer == "Unavailable unknown":
			l.unknown++
		case answer != "Unavailable not_written":
			l.counted++
		}
		if err := l.takeTurn(ctx); err != nil {
			return err
		}
	}
	return nil
}

// takeTurn takes and releases the shared lock.
func (l *load) takeTurn(ctx context.Context) error {
	answer, err := l.ask(ctx, "lock shared 20", `\d+`)
	if err != nil {
		return err
	}
	token, _ := strconv.ParseUint(answer, 10, 64) // ask has checked the digits
	if before := l.token.Swap(token); token <= before {
		return fmt.Errorf("%s: the fencing token %d follows %d", l.name, token, before)
	}
	return l.expect(ctx, "unlock shared")
}

func (l *load) check(ctx context.Context) error {
	if err := l.expectAll(ctx, "rdelete @/rows gone", "soon watched => "+strings.Join(l.rows, ",")); err != nil {
		return err
	}
	renewed := func() error {
		answer, err := l.ask(ctx, "gget @/held", `.* \d+`)
		if strings.HasSuffix(answer, " "+l.held) {
			return fmt.Errorf("%s: the lock is not renewed", l.name)
		}
		return err
	}
	if err := soon(ctx, renewed); err != nil {
		return err
	}
	if err := l.expectAll(ctx, "lost @/held => false", "unlock @/held"); err != nil {
		return err
	}
	return l.checkCounter(ctx, 2)
}

// checkCounter reads a number of replicas. Each acknowledged increment must count once, and each unknown one at most once.
func (l *load) checkCounter(ctx context.Context, replicas int) error {
	var allowed []string
	for n := range l.unknown + 1 {
		allowed = append(allowed, strconv.Itoa(l.counted+n))
	}
	return l.expect(ctx, fmt.Sprintf("soon count @/counter %d => %s", replicas, strings.Join(allowed, "|")))
}
