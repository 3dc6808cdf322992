package sim

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	fillerCallers = 8
	// A fill ends after maxFillKeys, or when fillRefusals writes in a row were refused.
	maxFillKeys  = 3000
	fillRefusals = 40
	// fillerPause follows each failed request.
	fillerPause = 500 * time.Millisecond

	fillerTTL = 24 * time.Hour

	// emptyTimeout is how long a healed cluster may take to delete all keys and to get its space back. Without headroom, it deletes
	// small values in several turns, each of which waits until the tombstones of the previous one are removed.
	emptyTimeout = 3 * time.Hour
)

// filler is the application of a plan with small disks. Again and again it writes new keys until the disks are full, changes their
// TTLs, and deletes them. It judges its own keys.
type filler struct {
	w     *world
	rng   *rand.Rand
	keys  []*fillerKey // that may have a value
	names int
	busy  int // callers
}

// fillerKey is a key that is written once.
type fillerKey struct {
	name     string
	database kvstore.Database
	value    []byte
	mustStay bool // its put was acknowledged, and nothing may have removed it since
	deleted  bool
}

// fillStep starts one request, and calls done with whether it has succeeded. It returns false if there is nothing left to do.
type fillStep func(done func(ok bool)) bool

func newFiller(w *world) *filler {
	return &filler{w: w, rng: core.Stream(w.plan.Seed, "sim/filler")}
}

// cycle fills the disks and empties them, and then begins again. It ends with the faults.
func (f *filler) cycle() {
	w := f.w
	if w.healing {
		return
	}
	steps := []func() fillStep{f.fill, f.changeTTLs, f.deleteAll}
	switch f.rng.IntN(4) {
	case 0:
		steps = []func() fillStep{f.fill, f.deleteAll}
	case 1:
		steps = []func() fillStep{f.fill, f.deleteAll, f.fill, f.changeTTLs}
	}
	f.runSteps(steps, func() { w.queue.push(w.now+drawTime(f.rng, 25*time.Minute), f.cycle) })
}

// runSteps runs some passes one after the other, with pauses between them.
func (f *filler) runSteps(passes []func() fillStep, then func()) {
	w := f.w
	if len(passes) == 0 || w.healing {
		then()
		return
	}
	f.runPass(passes[0](), func() {
		w.queue.push(w.now+drawTime(f.rng, pick(f.rng, time.Second, 2*time.Minute)), func() { f.runSteps(passes[1:], then) })
	})
}

// runPass lets all callers repeat a step until it has nothing left to do.
func (f *filler) runPass(step fillStep, then func()) {
	w := f.w
	var call func()
	done := func(ok bool) {
		if ok {
			call()
		} else {
			w.queue.push(w.now+fillerPause, call)
		}
	}
	call = func() {
		if step(done) {
			return
		}
		if f.busy--; f.busy == 0 {
			then()
		}
	}
	f.busy = fillerCallers
	for range fillerCallers {
		call()
	}
}

// fill returns a pass that writes new keys of some kinds and one size.
func (f *filler) fill() fillStep {
	w := f.w
	databases := pick(f.rng, []kvstore.Database{0}, []kvstore.Database{1}, []kvstore.Database{fillerCache}, []kvstore.Database{0, 1, fillerCache})
	size := pick(f.rng, 1, 10, 200, 1000)
	w.trace.printf(w.now, "clients fill the databases %v with values of %d bytes", databases, size)
	written, refusals, began := 0, 0, w.now
	return func(done func(bool)) bool {
		if w.healing || written == maxFillKeys || refusals >= fillRefusals {
			return false
		}
		written++
		k := f.newKey(pick(f.rng, databases...), size)
		f.send(k.put(), func(r *clientop.Result) {
			k.mustStay = r.Code == contract.CodeOK && k.database == kvstore.DefaultDatabase // a read of an ordinary key may miss a hint
			k.deleted = r.Outcome == clientop.NotWritten
			if r.Code == contract.CodeOK {
				refusals = 0
			}
			if r.Code == contract.CodeStorageFull {
				if refusals++; refusals == fillRefusals {
					f.checkStatus(began)
				}
			}
			done(r.Code == contract.CodeOK)
		})
		return true
	}
}

func (f *filler) newKey(database kvstore.Database, size int) *fillerKey {
	f.names++
	k := &fillerKey{name: fmt.Sprint("fill-", f.names), database: database, value: bytes.Repeat([]byte{byte(f.names)}, size)}
	f.keys = append(f.keys, k)
	return k
}

// checkStatus checks that an operator can see why writes have been refused for seconds.
func (f *filler) checkStatus(began time.Duration) {
	w := f.w
	w.report.Stats.Space.Filled++
	explains := func(p *process) bool {
		refusesKeys := func(c telemetry.CacheStatus) bool { return c.Obstacle == core.ObstacleTombstones }
		return p.up && (spaceOf(p) == core.SpaceFull || slices.ContainsFunc(p.ctl.control.Status().Caches, refusesKeys))
	}
	isQuiet := len(w.activeFaults) == 0 && w.lastDisturbance < began
	if isQuiet && !slices.ContainsFunc(w.nodes, explains) {
		w.fail("space", "%d writes in a row are refused for lack of space, but no node says that it is full", fillRefusals)
	}
}

// eachKey returns a pass that sends one request for each key.
func (f *filler) eachKey(request func(*fillerKey) *clientop.Request, answered func(*fillerKey, *clientop.Result)) fillStep {
	f.keys = slices.DeleteFunc(f.keys, func(k *fillerKey) bool { return k.deleted })
	left := slices.Clone(f.keys)
	return func(done func(bool)) bool {
		if len(left) == 0 {
			return false
		}
		k := left[0]
		left = left[1:]
		f.send(request(k), func(r *clientop.Result) {
			answered(k, r)
			done(r.Code == contract.CodeOK || r.Code == contract.CodeNotFound || r.Code == contract.CodeStorageFull)
		})
		return true
	}
}

// changeTTLs returns a pass that gives each key a TTL.
func (f *filler) changeTTLs() fillStep {
	f.w.trace.printf(f.w.now, "clients give all keys a TTL")
	return f.eachKey(func(k *fillerKey) *clientop.Request {
		k.mustStay = false // a wrong clock may end the TTL
		return k.expire(expiresOf(f.w.now + fillerTTL))
	}, func(*fillerKey, *clientop.Result) {})
}

// deleteAll returns a pass that tries to delete each key.
func (f *filler) deleteAll() fillStep {
	f.w.trace.printf(f.w.now, "clients delete all keys")
	return f.eachKey(func(k *fillerKey) *clientop.Request {
		k.mustStay = false
		return k.delete()
	}, func(k *fillerKey, r *clientop.Result) { k.deleted = r.Code == contract.CodeOK })
}

// send sends a request to a random node. answered gets the result, or a timeout if the node does not answer.
func (f *filler) send(q *clientop.Request, answered func(*clientop.Result)) {
	w, p := f.w, f.w.nodes[f.rng.IntN(f.w.startedNodes)]
	to := &fillerReply{world: w, answered: answered}
	w.queue.push(w.now+w.plan.RequestTimeout+time.Second, func() { to.end(clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}) })
	w.arriveAt(p, w.now+drawTime(f.rng, 2*w.plan.Latency), func() {
		if !p.up || !p.joined { // a node that has not joined is a cluster of its own
			to.end(clientop.NotExecuted(contract.CodeNotReady))
			return
		}
		q.To, q.Arrived, q.Deadline = to, w.mono(p), w.mono(p)+w.plan.RequestTimeout
		w.input(p, w.shardOf(p, q.Position()), q)
	})
}

// fillerReply passes on the first result of a request.
type fillerReply struct {
	world    *world
	answered func(*clientop.Result) // nil after the first result
}

// Take implements clientop.ResultReceiver.
func (r *fillerReply) Take(reply *clientop.Reply) clientop.Flusher {
	r.end(reply.Result)
	return nil
}

func (r *fillerReply) end(result clientop.Result) {
	if answered := r.answered; answered != nil {
		r.answered = nil
		r.world.queue.push(r.world.now, func() { answered(&result) })
	}
}

// checkEnd reads and deletes the keys after the faults. Then all nodes must get their space back.
func (f *filler) checkEnd() {
	w := f.w
	w.runUntil(w.now + w.settleTimeout())
	f.await(nil)
	f.await(f.eachKey((*fillerKey).get, func(k *fillerKey, r *clientop.Result) {
		isAnswer := r.Code == contract.CodeOK || r.Code == contract.CodeNotFound
		if k.mustStay && isAnswer && !bytes.Equal(r.Guarded.Data, k.value) {
			w.fail("lost write", "the guarded key %s has lost its value", k.name)
		}
	}))
	isTight := func(p *process) bool {
		bytes, _ := p.disk.data.usage()
		return spaceOf(p) != core.SpacePlenty || bytes > smallDiskBytes // also if the disk was enlarged
	}
	for end := w.now + emptyTimeout; len(f.keys) > 0 || slices.ContainsFunc(w.nodes, isTight); w.runUntil(w.now + 5*time.Minute) {
		if w.aborted {
			return
		}
		if w.now > end {
			w.fail("space", "%v after all faults have ended, %d keys cannot be deleted, and the nodes have %v", w.now-w.healedAt, len(f.keys), f.spaces())
			return
		}
		w.enlargeStuckDisks()
		f.await(f.deleteAll())
	}
	f.checkWrites()
}

// await runs until the present pass has ended, and then runs another one, which may be nil.
func (f *filler) await(pass fillStep) {
	if pass != nil {
		f.runPass(pass, func() {})
	}
	for f.busy > 0 && !f.w.aborted {
		f.w.runUntil(f.w.now + time.Second)
	}
}

func (f *filler) spaces() (all []string) {
	for _, p := range f.w.nodes {
		all = append(all, fmt.Sprintf("%v: %v (%s)", p.id, spaceOf(p), p.disk.data.describe()))
	}
	return all
}

// checkWrites checks that no kind of key is refused for lack of space.
func (f *filler) checkWrites() {
	w := f.w
	for _, database := range []kvstore.Database{0, 1, fillerCache} {
		f.send(f.newKey(database, 1000).put(), func(r *clientop.Result) {
			if r.Code == contract.CodeStorageFull {
				w.fail("space", "database %d refuses a write after all keys were deleted", database)
			}
		})
	}
	w.runUntil(w.now + 2*w.plan.RequestTimeout)
}

// request returns an operation on an ordinary key, or else the one for a guarded key.
func (k *fillerKey) request(ordinary, guarded clientop.Op) *clientop.Request {
	if k.database.IsOrdinary() {
		return &clientop.Request{Op: ordinary, Key: kvstore.NewKey(k.name)}
	}
	return &clientop.Request{Op: guarded, Key: kvstore.NewKey(k.name), Guarded: &clientop.Guarded{Database: k.database}}
}

func (k *fillerKey) get() *clientop.Request { return k.request(clientop.OpGet, clientop.OpGuardedGet) }

func (k *fillerKey) put() *clientop.Request {
	q := k.request(clientop.OpPut, clientop.OpGuardedWrite)
	if k.database.IsOrdinary() {
		q.Value = k.value
	} else {
		q.Guarded.Write.Value = clientop.GuardedValue{Type: types.Value, Data: k.value}
	}
	return q
}

func (k *fillerKey) delete() *clientop.Request {
	q := k.request(clientop.OpDelete, clientop.OpGuardedWrite)
	q.Options.Overwrite = k.database.IsOrdinary()
	return q
}

func (k *fillerKey) expire(at int64) *clientop.Request {
	q := k.request(clientop.OpUpdate, clientop.OpGuardedWrite)
	q.Options.OnlyExpiry = true
	if k.database.IsOrdinary() {
		q.Update, q.Options.Expires = types.ExpireUpdate(), at
	} else {
		q.Guarded.Write.Value = clientop.GuardedValue{Expires: at, TTL: fillerTTL}
	}
	return q
}
