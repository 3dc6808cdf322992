//go:build upgrade

package cluster

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

const (
	upgradeLockers = 6  // callers that compete for locks; few, because several clusters share the machine
	lastingKeys    = 48 // enough that each node owns some in each state
)

// guardedClients use guarded keys. Callers of the Go client take and release locks all the time. Locks are too brief to
// show lost data, so there are also lasting keys, which change only between the steps of an upgrade.
type guardedClients struct {
	u       *upgrade
	locks   *lockers
	lasting []released.GuardedKey // as their latest writes have left them
	step    int                   // number of calls of change
}

// startGuarded writes the lasting keys, and starts the callers.
func (u *upgrade) startGuarded() {
	u.t.Helper()
	g := &guardedClients{u: u, locks: &lockers{t: u.t, start: time.Now()}}
	for i := range lastingKeys {
		g.lasting = append(g.lasting, released.GuardedKey{Database: 1 + i%2, Key: fmt.Append(nil, "lasting-", i)})
	}
	g.onLasting(func(_ int, k *released.GuardedKey, p *process) error {
		return g.write(k, p, http.MethodPut, "", "first")
	})
	g.change()

	cfg := remote.DefaultConfig()
	cfg.Timeout = apiTimeout
	client, err := remote.New(u.t.Context(), []string{u.nodes[0].Addr}, cfg)
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(client.Close)
	var tries atomic.Int64
	g.locks.stop = repeat(u.t, upgradeLockers, lockPause, func(_, _ int) {
		lock := rand.N(lockCount)
		a := g.locks.try(u.t.Context(), client.Guarded(fmt.Sprint("lock-", lock)), fmt.Sprint(tries.Add(1)))
		g.locks.mu.Lock()
		defer g.locks.mu.Unlock()
		g.locks.tries[lock] = append(g.locks.tries[lock], a)
	})
	u.guarded = g
}

// check waits until each lock has had holders with the present mix of releases, and compares the lasting keys with what
// was written.
func (g *guardedClients) check() {
	g.u.t.Helper()
	g.locks.awaitWork(g.u.mix())
	g.onLasting(func(_ int, k *released.GuardedKey, p *process) error {
		now, err := g.read(k, p)
		if changed := k.Changed(&now.Content); err == nil && (changed != "" || now.Version != k.Version) {
			err = fmt.Errorf("with %s: %s had version %d, and has %d at %s; %s", g.u.mix(), k, k.Version, now.Version, p.ID, changed)
		}
		return err
	})
}

// change puts a value with or without a TTL in some lasting keys, or deletes them. The first call changes all keys. A
// quarter of them then stays as the old release has written it, and each further call changes another quarter.
func (g *guardedClients) change() {
	g.u.t.Helper()
	g.onLasting(func(i int, k *released.GuardedKey, p *process) error {
		if g.step > 0 && i%4 != 1+g.step%3 {
			return nil
		}
		value := fmt.Sprint("of step ", g.step)
		switch turn := (i/4 + g.step/3) % 3; {
		case turn == 0 && k.Version != 0:
			return g.write(k, p, http.MethodDelete, "", "")
		case turn == 1:
			return g.write(k, p, http.MethodPut, "&ttl=24h", value)
		default:
			return g.write(k, p, http.MethodPut, "", value)
		}
	})
	g.step++
}

// onLasting calls f for each lasting key, with a node that runs. The node of a key changes from step to step.
func (g *guardedClients) onLasting(f func(i int, k *released.GuardedKey, p *process) error) {
	g.u.t.Helper()
	var running []*process
	for i, p := range g.u.all {
		if state := g.u.running[i]; state != nodeKilled && state != nodeStopped {
			running = append(running, p)
		}
	}
	eachBy(g.u.t, writerReaders, len(g.lasting), func(i int) error { return f(i, &g.lasting[i], running[(i/4+g.step)%len(running)]) })
}

// write sends a write over HTTP whose condition is the key's version, and notes the result in k. Nobody else writes the
// key, so the write may lose only to an earlier try of its own.
func (g *guardedClients) write(k *released.GuardedKey, p *process, method, parameters, value string) error {
	var version uint64
	tries := 0
	if err := g.u.retry(fmt.Sprintf("a %s of %s through %s", method, k, p.ID), func() (err error) {
		tries++
		version, err = k.WriteIf(g.u.t.Context(), p.Addr, k.Version, method, parameters, []byte(value))
		return err
	}); err != nil {
		return err
	}
	now, err := g.read(k, p)
	if err != nil {
		return err
	}
	want := released.Content{Expires: now.Expires}
	if method == http.MethodPut {
		want.Values = [][]byte{[]byte(value)}
	}
	now.Highest = max(now.Highest, version)
	switch changed := want.Changed(&now.Content); {
	case version == 0 && tries == 1:
		err = fmt.Errorf("it has lost, although the key had version %d", k.Version)
	case changed != "":
		err = fmt.Errorf("afterwards %s", changed)
	case (now.Expires != "") != (parameters != ""):
		err = fmt.Errorf("it has the parameters %q, and the key expires at %q", parameters, now.Expires)
	case now.Highest == k.Highest && (version != 0 || method == http.MethodPut):
		err = fmt.Errorf("its version is not above %d", k.Highest)
	default:
		*k = now
		return nil
	}
	return fmt.Errorf("with %s: a %s of %s through %s: %w", g.u.mix(), method, k, p.ID, err)
}

// read reads a key with commands of Redis.
func (g *guardedClients) read(k *released.GuardedKey, p *process) (now released.GuardedKey, err error) {
	err = g.u.retry(fmt.Sprintf("a read of %s through %s", k, p.ID), func() (err error) {
		now, err = k.Read(g.u.t.Context(), p.Addr)
		return err
	})
	return now, err
}
