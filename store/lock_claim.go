package store

import (
	"bytes"
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/request"
)

// claim sends the requests of one call of Lock. No other claim has its value. So the key shows whether a write with an
// unknown outcome has taken effect, and a write with the version of this value cannot touch the lock of somebody else.
type claim struct {
	key     *Guarded
	options *options // with a TTL
	value   []byte

	// What the key had in the latest answer. It was missing if both are zero.
	version uint64 // of this claim's value
	holder  string // describes another value
	held    uint64 // the version of that one

	possiblyWritten bool // a write has had an unknown outcome
}

func newClaim(g *Guarded, options []Option) (*claim, error) {
	o := g.request(clientop.OpGuardedWrite, options)
	o.Lifetime.TTL = cmp.Or(o.Lifetime.TTL, DefaultLockTTL)
	switch {
	case o.If.Kind != clientop.Always || o.KeepExpiry || !o.Lifetime.Expires.IsZero():
		o.Reject(errors.New("conditions, KeepExpiry and WithExpires are not allowed for a lock"))
	case o.Lifetime.TTL < MinLockTTL:
		o.Reject(fmt.Errorf("the ttl is %v; a lock's ttl must be at least %v", o.Lifetime.TTL, MinLockTTL))
	}
	host, _ := os.Hostname() // only for people
	return &claim{key: g, options: o, value: fmt.Appendf(nil, "%s pid %d %s", host, os.Getpid(), cryptorand.Text())}, o.Check()
}

// acquire takes the lock, and returns the time before its successful write.
func (c *claim) acquire(ctx context.Context, wait bool, now func() instant) (sent instant, err error) {
	requests, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, func() {
		sleep(requests, giveUpTime)
		stop()
	})()
	for failures := 1; ctx.Err() == nil; failures++ {
		if sent, err = c.take(requests, now); err == nil {
			return sent, nil
		}
		if locked := errors.Is(err, ErrLocked); !locked && !mayPass(err) || !wait && (locked || failures == maxFailures) {
			break
		}
		if !c.await(ctx, errors.Is(err, ErrLocked), pauseAfter(failures)) {
			break
		}
	}
	if c.version != 0 || c.possiblyWritten && c.read(requests) == nil {
		_ = c.release(requests) // otherwise the value expires
	}
	if ctx.Err() != nil && (wait || err == nil) {
		err = waitEnded(ctx, err)
	}
	return sent, err
}

// await pauses between two tries. If the lock is held, it waits until the key changes. It returns false if ctx has ended.
func (c *claim) await(ctx context.Context, locked bool, pause time.Duration) bool {
	began := time.Now()
	if locked {
		q := requestOf(clientop.OpGuardedGet, c.options)
		q.Wait = &request.Wait{For: lockWait, Tag: c.held}
		if r, err := c.key.do(ctx, q); err == nil && r.Version != c.held {
			c.note(r)
			return true
		}
	}
	return sleep(ctx, pause-time.Since(began)) // the read may have failed at once
}

// take tries once to write the claim's value. It returns the time before the write.
func (c *claim) take(ctx context.Context, now func() instant) (sent instant, err error) {
	if c.holder != "" { // waiters only read, which needs no disk
		if err := c.read(ctx); err != nil {
			return sent, err
		}
	}
	for c.holder == "" { // a value of an earlier write is written again, because its age is not known
		sent = now()
		if err = c.write(ctx, clientop.OpGuardedWrite); errors.Is(err, ErrConditionFailed) {
			continue
		}
		if took := now().since(sent); err == nil && took > c.options.Lifetime.TTL/2 {
			err = &Error{Op: opLock, Kind: ErrTimeout, Outcome: Unknown, Detail: fmt.Sprintf("the answer took %v, more than half of the TTL", took)}
		}
		return sent, err
	}
	return sent, &Error{Op: opLock, Kind: ErrLocked, Outcome: NotWritten, Detail: "its holder is " + c.holder}
}

// release deletes the claim's value. The error wraps ErrLockLost if somebody else has removed it.
func (c *claim) release(ctx context.Context) error {
	c.possiblyWritten = false
	for failures := 0; c.version != 0; {
		switch err := c.write(ctx, clientop.OpGuardedDelete); {
		case errors.Is(err, ErrConditionFailed):
			if c.version == 0 && !c.possiblyWritten {
				return c.lost(opUnlock)
			}
		case err != nil:
			if failures++; failures == maxFailures || !mayPass(err) || !sleep(ctx, pauseAfter(failures)) {
				return err
			}
		}
	}
	return nil
}

// write puts or deletes the claim's value if the key has c.version. After a success or ErrConditionFailed, the claim knows
// what the key has.
func (c *claim) write(ctx context.Context, op clientop.Op) error {
	q := requestOf(op, c.options)
	// A write for a missing key is not hedged: a late copy could take the lock again after its release.
	q.If, q.Present, q.Hedged = ifVersion(c.version), true, c.version != 0
	if op == clientop.OpGuardedWrite {
		q.Value = c.value
	}
	r, err := c.do(ctx, q)
	c.possiblyWritten = c.possiblyWritten || isUnknown(err)
	switch {
	case err == nil && op == clientop.OpGuardedWrite:
		c.version = r.Version
	case err == nil:
		c.version = 0
	case errors.Is(err, ErrConditionFailed) && r != nil:
		c.note(r)
	case errors.Is(err, ErrConditionFailed):
		return cmp.Or(c.read(ctx), err)
	}
	return err
}

// read finds out what the key has.
func (c *claim) read(ctx context.Context) error {
	r, err := c.do(ctx, requestOf(clientop.OpGuardedGet, c.options))
	if err == nil {
		c.note(r)
	}
	return err
}

// do sends a request. Its time is limited, so that a renewal has a second try.
func (c *claim) do(ctx context.Context, q *options) (*request.State, error) {
	ctx, cancel := context.WithTimeout(ctx, c.options.Lifetime.TTL/renewalShare)
	defer cancel()
	return c.key.do(ctx, q)
}

// note records what the key has.
func (c *claim) note(r *request.State) {
	c.version, c.holder = 0, ""
	if bytes.Equal(r.Data, c.value) {
		c.version = r.Version
	} else if r.Version != 0 {
		c.holder, c.held = fmt.Sprintf("%.100q", r.Data), r.Version
	}
}

// lost returns the error for a key that no longer has the claim's value.
func (c *claim) lost(op string) error {
	if c.holder != "" {
		return &Error{Op: op, Kind: ErrLockLost, Detail: "its holder is " + c.holder}
	}
	return &Error{Op: op, Kind: ErrLockLost, Detail: "its key was deleted or has expired"}
}

// waitEnded returns the error of a wait whose context has ended. last is the error of the latest try, or nil.
func waitEnded(ctx context.Context, last error) error {
	e := &Error{Op: opLock, Kind: ErrTimeout, Outcome: NotWritten, Cause: errors.Join(ctx.Err(), last)}
	if errors.Is(ctx.Err(), context.Canceled) {
		e.Kind = context.Canceled
	}
	if why, ok := errors.AsType[*Error](last); ok {
		e.Outcome, e.Detail = cmp.Or(why.Outcome, NotWritten), why.Kind.Error()+": "+why.Detail
	}
	return e
}

// mayPass reports whether another request may succeed after an error. A node that stops leaves the outcome unknown.
func mayPass(err error) bool { return IsTemporary(err) || isUnknown(err) }

func isUnknown(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Outcome == Unknown
}

// pauseAfter returns the pause after some tries have failed.
func pauseAfter(failures int) time.Duration {
	p := backoff.Policy{Retries: math.MaxInt, Base: 10 * time.Millisecond, Factor: 2, Max: 200 * time.Millisecond, Jitter: 0.2}
	d, _ := p.Delay(failures, rand.New(rand.NewPCG(rand.Uint64(), 0)))
	return d
}

// sleep waits for d. It returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
