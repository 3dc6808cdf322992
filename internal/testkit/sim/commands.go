package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/usermodel"
)

// Some runs have mixed keys. On these, clients use all commands of all interfaces, in the way in which the gRPC service and
// the server for Redis carry them out. check_model.go checks them by the promises alone.

// command is what a client can do with one key.
type command struct {
	name  string    // of a command of Redis, or of a method in kv.proto
	share int       // of the operations; more than for others if it is more common
	likes []keyKind // the keys on which it is common; nil: all
	begin func(d *drawing) *operation
}

// keyKind says how a mixed key is mostly used.
type keyKind uint8

const (
	plainKey keyKind = iota
	counterKey
	setKey
	mapKey
	countersKey // a map of counters
	keyKinds    // number of kinds
)

// drawing is a command that is being drawn.
type drawing struct {
	w   *world
	c   *client
	k   *keyHistory
	rng *rand.Rand
}

// commands returns all commands. TestAllCommands fails if one is missing.
func commands() []command {
	value, counter, set, hash := []keyKind{plainKey}, []keyKind{counterKey}, []keyKind{setKey}, []keyKind{mapKey, countersKey}
	values := []keyKind{plainKey, counterKey}
	return []command{
		{"Get", 6, nil, func(d *drawing) *operation { return d.c.get(d.w, d.k) }},
		{"Get the latest", 2, values, (*drawing).getLatest},
		{"Fields", 6, nil, (*drawing).readFields},
		{"Keys", 1, nil, (*drawing).list},
		{"Put", 2, value, func(d *drawing) *operation { return d.put(nil, 0) }},
		{"Put with a context", 3, value, func(d *drawing) *operation { return d.put(d.context(), 0) }},
		{"Put with a context and an end", 1, value, func(d *drawing) *operation { return d.put(d.context(), d.drawExpiry()) }},
		{"Delete with a context", 1, nil, (*drawing).remove},
		{"SET", 3, values, func(d *drawing) *operation { return d.overwrite(0, false) }},
		{"SET EX", 2, values, func(d *drawing) *operation { return d.overwrite(d.drawExpiry(), false) }},
		{"SET GET", 2, values, func(d *drawing) *operation {
			return d.after(d.c.get(d.w, d.k), func(*clientop.Result) *operation { return d.overwrite(d.drawExpiry(), true) })
		}},
		{"SET KEEPTTL", 1, values, (*drawing).keepExpiry},
		{"Delete with overwrite", 1, nil, func(d *drawing) *operation { return d.removeAll(false) }},
		{"DEL", 1, nil, (*drawing).del},
		{"GETDEL", 1, values, func(d *drawing) *operation {
			return d.after(d.c.get(d.w, d.k), d.ifExists(func() *operation { return d.removeAll(true) }))
		}},
		{"INCR", 8, counter, func(d *drawing) *operation { return d.add(types.Value, "") }},
		{"SADD", 10, set, func(d *drawing) *operation { return d.addMembers(d.fields()...) }},
		{"SREM", 4, set, func(d *drawing) *operation { return d.removeFields(types.Set, d.fields()...) }},
		{"HSET", 6, hash, func(d *drawing) *operation { return d.putFields(d.fields()...) }},
		{"HINCRBY", 8, []keyKind{countersKey}, func(d *drawing) *operation { return d.add(types.Map, d.field()) }},
		{"HDEL", 3, hash, func(d *drawing) *operation { return d.removeFields(types.Map, d.fields()...) }},
		{"Add with a TTL", 2, counter, func(d *drawing) *operation { return d.withExpiry(d.add(types.Value, "")) }},
		{"Add members with a TTL", 2, set, func(d *drawing) *operation { return d.withExpiry(d.addMembers(d.fields()...)) }},
		{"Remove members with a TTL", 1, set, func(d *drawing) *operation { return d.withExpiry(d.removeFields(types.Set, d.fields()...)) }},
		{"Put fields with a TTL", 1, hash, func(d *drawing) *operation { return d.withExpiry(d.putFields(d.fields()...)) }},
		{"Add to a field with a TTL", 1, []keyKind{countersKey}, func(d *drawing) *operation { return d.withExpiry(d.add(types.Map, d.field())) }},
		{"Remove fields with a TTL", 1, hash, func(d *drawing) *operation { return d.withExpiry(d.removeFields(types.Map, d.fields()...)) }},
		{"Set the expiry", 1, nil, func(d *drawing) *operation { return d.setExpiry(pick(d.rng, d.drawExpiry(), 0), false) }},
		{"EXPIRE", 2, nil, func(d *drawing) *operation { return onlyIfExists(d.setExpiry(d.drawExpiry(), false)) }},
		{"EXPIRE XX", 1, nil, func(d *drawing) *operation {
			return d.after(d.read(), d.ifExists(func() *operation { return d.setExpiry(d.drawExpiry(), false) }))
		}},
		{"GETEX", 1, values, func(d *drawing) *operation {
			return d.after(d.c.get(d.w, d.k), d.ifExists(func() *operation { return d.setExpiry(d.drawExpiry(), true) }))
		}},
		{"PERSIST", 1, nil, func(d *drawing) *operation {
			return d.after(d.read(), d.ifExpires(func() *operation { return d.setExpiry(0, true) }))
		}},
	}
}

// Clients use only a few of the mixed keys at a time, so that they conflict. Then these keys are left alone, and are
// removed if nothing is left.
const (
	mixedTurn   = 5 * time.Minute
	mixedAtOnce = 4
)

// drawMixed chooses the next operation on a mixed key.
func (c *client) drawMixed(w *world) *operation {
	i := c.commands.IntN(w.plan.MixedKeys)
	if c.commands.IntN(8) > 0 { // most operations use the few keys whose turn it is
		i = int(w.now/mixedTurn)*mixedAtOnce%w.plan.MixedKeys + i%mixedAtOnce
	}
	d := &drawing{w: w, c: c, k: w.history.keys[w.plan.Keys+w.plan.TypedKeys+i], rng: c.commands}
	if d.k.mixed.inTurn && d.k.mixed.running > 0 {
		return d.c.get(w, d.k)
	}
	if w.plan.Transactions && d.rng.IntN(3) == 0 {
		if o := d.drawTransaction(); o != nil {
			return o
		}
	}
	all, shares := commands(), 0
	for i := range all {
		shares += all[i].share
	}
	for {
		n, at := d.rng.IntN(shares), 0
		for n >= all[at].share {
			n, at = n-all[at].share, at+1
		}
		cmd := &all[at]
		if cmd.likes != nil && !slices.Contains(cmd.likes, d.k.mixed.kind) && d.rng.IntN(10) > 0 {
			continue
		}
		if o := cmd.begin(d); o != nil {
			return o
		}
	}
}

// after returns a command that reads first. The node continues with what next returns, unless that is nil.
func (d *drawing) after(first *operation, next func(*clientop.Result) *operation) *operation {
	first.options.R, first.r = 0, d.w.plan.R
	first.seen, first.options.ByClock, first.options.ForWrite = nil, true, true
	first.next = func(r *clientop.Result) *operation {
		if o := next(r); o != nil || !r.Unconfirmed {
			return o
		}
		return d.confirmation(r.Context)
	}
	return first
}

// confirmation returns the clientop.Confirmation of what a read has found.
func (d *drawing) confirmation(found version.Clock) *operation {
	o := d.write(clientop.OpUpdate, usermodel.Write{})
	o.write.update, o.seen = clientop.Confirmation(d.k.stored(), found).Update, &clientContext{clock: found}
	d.w.report.Stats.Types.Confirmed++
	return o
}

// ifExists returns next if a read has found something.
func (d *drawing) ifExists(next func() *operation) func(*clientop.Result) *operation {
	return func(r *clientop.Result) *operation {
		if typ, _ := types.Read(r.Set, d.wall()); typ == types.None {
			return nil
		}
		return next()
	}
}

// ifExpires returns next if a read has found something that expires.
func (d *drawing) ifExpires(next func() *operation) func(*clientop.Result) *operation {
	return func(r *clientop.Result) *operation {
		if types.ExpiryOf(r.Set, d.wall()) == 0 {
			return nil
		}
		return next()
	}
}

func (d *drawing) wall() int64 { return int64(epoch + d.w.now) }

// context returns the context of the client's latest operation on the key, or an earlier one of any client.
func (d *drawing) context() *clientContext {
	if own := d.c.contexts[d.k.index]; own != nil && d.rng.IntN(2) == 0 {
		return own
	}
	return d.k.contexts[d.rng.IntN(len(d.k.contexts))]
}

// drawExpiry draws when a key expires: soon, or after the run.
func (d *drawing) drawExpiry() time.Duration {
	if d.rng.IntN(2) == 0 {
		return d.w.plan.Warmup + d.w.plan.Length + farExpiry
	}
	expires := d.w.now + drawTime(d.rng, pick(d.rng, 2*time.Second, 30*time.Second, 10*time.Minute))
	if expires > d.w.plan.Warmup+d.w.plan.Length-expiryMargin {
		return d.w.plan.Warmup + d.w.plan.Length + farExpiry
	}
	return expires
}

// farExpiry is how long after the end of the faults the last values expire: after the checks, and before a clock that is 10
// hours ahead.
const farExpiry = 3 * time.Hour

func (d *drawing) read() *operation {
	o := d.c.get(d.w, d.k)
	o.options.Typed = true
	return o
}

func (d *drawing) getLatest() *operation {
	o := d.c.get(d.w, d.k)
	o.options.Latest = true
	return o
}

// list reads the key as a list of keys does.
func (d *drawing) list() *operation {
	o := d.c.newOperation(d.w, d.k, clientop.OpList)
	o.options.ForWrite = d.c.index%2 == 1 // as for a delete of a prefix or of rows
	if o.options.Quorum == clientop.QuorumEach {
		o.options.Quorum, o.strict = clientop.QuorumStrict, true
	}
	o.options.Partial = !o.strict && d.c.index%4 == 2 // as for a partial backup
	return o
}

// listRequest makes a request a list of the keys that begin with its key, in its partition.
func (w *workload) listRequest(r *clientop.Request) {
	shift := 64 - partitionBits(w.plan.Partitions)
	first := r.Key.Position() >> shift << shift
	r.Range = &clientop.Range{First: first, Last: first + 1<<shift - 1}
	r.List = &clientop.ListOptions{Prefix: r.Key.Bytes(), Data: true}
	r.Key = kvstore.Key{}
}

// listed turns the result of a list into that of a get of the key.
func (o *operation) listed(r *clientop.Result) {
	switch {
	case r.Page == nil:
		return
	case !r.Page.Done && r.Page.Through.Compare(o.key.stored()) < 0: // another page would have it
		r.Code = contract.CodeTimeout
		return
	}
	for _, item := range r.Page.Items {
		if string(item.Key.Bytes()) == string(o.key.key) {
			takeItem(r, item)
		}
	}
}

// takeItem gives the result of a list or range what a get of one item would return.
func takeItem(r *clientop.Result, item clientop.Item) {
	r.Set, r.Context = item.Set, item.Set.Clock
	r.Unconfirmed = slices.ContainsFunc(r.UnconfirmedItems, func(it clientop.Item) bool { return it.Key.Equal(item.Key) })
}

// write returns a write with a change.
func (d *drawing) write(op clientop.Op, change usermodel.Write) *operation {
	o := d.c.newOperation(d.w, d.k, op)
	h := d.w.history
	o.write = &write{
		number: len(h.writes), id: newWriteID(d.rng), key: d.k, tombstone: op == clientop.OpDelete, required: d.w.plan.W, began: d.w.now, change: &change,
	}
	if d.w.plan.VaryQuorums && !d.k.mixed.inTurn && d.rng.IntN(2) == 0 {
		o.options.W = 1 + d.rng.IntN(d.w.plan.N)
		o.write.required = o.options.W
	}
	o.options.WriteID, o.options.Expires = o.write.id, expiresOf(change.Expiry)
	o.options.FirstOwner = d.w.plan.FirstOwner
	h.writes, h.byID[o.write.id] = append(h.writes, o.write), o.write
	change.Number = o.write.number
	d.k.mixed.writes = append(d.k.mixed.writes, o.write)
	return o
}

// digit returns a number that the key has not had. Without one, ok is false.
func (d *drawing) digit() (digit int, ok bool) {
	m := d.k.mixed
	limit := usermodel.MaxDigits
	if !d.w.healing {
		limit-- // for the write at the end
	}
	if m.digits >= limit {
		return 0, false
	}
	m.digits++
	return m.digits - 1, true
}

func numberText(digit int) []byte { return strconv.AppendInt(nil, usermodel.Number(digit), 10) }

// value returns a write of a value, or nil if the key has had enough of them.
func (d *drawing) value(change usermodel.Write) *operation {
	digit, ok := d.digit()
	if !ok {
		return nil
	}
	change.Type, change.Adds = usermodel.Value, []usermodel.Item{{Digit: digit}}
	o := d.write(clientop.OpPut, change)
	o.write.value = numberText(digit)
	return o
}

// hasCounted reports whether the key has been a counter or a map of counters. Clients must not write to these with a
// context (docs/http-api.md, "Counters, sets and maps").
func (d *drawing) hasCounted() bool {
	return slices.ContainsFunc(d.k.mixed.writes, func(wr *write) bool { return wr.counts() && wr.outcome != audit.NotWritten })
}

func (d *drawing) put(context *clientContext, expires time.Duration) *operation {
	if d.k.mixed.inTurn || d.hasCounted() && context != nil {
		return nil
	}
	o := d.value(usermodel.Write{RemovesAll: true, ByContext: true, Expiry: expires})
	if o != nil {
		o.write.context = context
	}
	return o
}

func (d *drawing) overwrite(expires time.Duration, previous bool) *operation {
	o := d.value(usermodel.Write{RemovesAll: true, Expiry: expires})
	if o != nil {
		o.write.overwrite, o.options.Overwrite, o.options.Previous = true, true, previous
	}
	return o
}

// keepExpiry replaces a value, and keeps its expiry.
func (d *drawing) keepExpiry() *operation {
	return d.after(d.c.get(d.w, d.k), func(r *clientop.Result) *operation {
		expires := time.Duration(0)
		if v := types.Newest(r.Set); v != nil && v.Expires != 0 {
			expires = time.Duration(v.Expires) - epoch
		}
		return d.overwrite(expires, false)
	})
}

func (d *drawing) remove() *operation {
	context := d.context()
	if context == nil || d.k.mixed.inTurn || d.hasCounted() {
		return nil
	}
	o := d.write(clientop.OpDelete, usermodel.Write{RemovesAll: true, ByContext: true})
	o.write.context = context
	return o
}

// del deletes the key as DEL of Redis does, which writes nothing if it finds nothing.
func (d *drawing) del() *operation { return onlyIfExists(d.removeAll(true)) }

func onlyIfExists(o *operation) *operation {
	o.options.IfExists = true
	return o
}

// isSkipped reports whether a write has found nothing, and so has written nothing.
func (o *operation) isSkipped(r *clientop.Result) bool {
	return o.options.IfExists && r.Code == contract.CodeNotFound
}

func (d *drawing) removeAll(previous bool) *operation {
	o := d.write(clientop.OpDelete, usermodel.Write{RemovesAll: true})
	o.write.overwrite, o.options.Overwrite, o.options.Previous = true, true, previous
	return o
}

func (d *drawing) update(change usermodel.Write, typ types.Type, changes ...types.Change) *operation {
	change.Type = modelType(typ)
	o := d.write(clientop.OpUpdate, change)
	o.write.update = &types.Update{Type: typ, Changes: changes}
	o.write.value = o.write.update.Encode()
	return o
}

func (d *drawing) add(typ types.Type, field string) *operation {
	digit, ok := d.digit()
	if !ok {
		return nil
	}
	return d.update(usermodel.Write{Adds: []usermodel.Item{{Field: field, Digit: digit, Increment: true}}}, typ,
		types.Change{Action: types.Add, Field: []byte(field), Number: usermodel.Number(digit)})
}

func (d *drawing) field() string { return pick(d.rng, "a", "b", "c") }

// fields draws one to three fields.
func (d *drawing) fields() []string {
	all := []string{"a", "b", "c"}
	d.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:1+d.rng.IntN(len(all))]
}

func (d *drawing) addMembers(names ...string) *operation {
	var change usermodel.Write
	var changes []types.Change
	for _, name := range names {
		change.Adds = append(change.Adds, usermodel.Item{Field: name})
		changes = append(changes, types.Change{Action: types.Put, Field: []byte(name)})
	}
	return d.update(change, types.Set, changes...)
}

func (d *drawing) putFields(names ...string) *operation {
	change := usermodel.Write{Removes: names}
	var changes []types.Change
	for _, name := range names {
		digit, ok := d.digit()
		if !ok {
			return nil
		}
		change.Adds = append(change.Adds, usermodel.Item{Field: name, Digit: digit})
		changes = append(changes, types.Change{Action: types.Put, Field: []byte(name), Value: numberText(digit)})
	}
	return d.update(change, types.Map, changes...)
}

func (d *drawing) removeFields(typ types.Type, names ...string) *operation {
	change := usermodel.Write{Removes: names}
	var changes []types.Change
	for _, name := range names {
		changes = append(changes, types.Change{Action: types.Remove, Field: []byte(name)})
	}
	return d.update(change, typ, changes...)
}

// withExpiry makes a change of a counter, set or map, which may be nil, also set when the key expires.
func (d *drawing) withExpiry(o *operation) *operation {
	if o != nil {
		o.expireAt(d.drawExpiry())
	}
	return o
}

func (o *operation) expireAt(at time.Duration) {
	o.write.change.Expiry, o.options.Expires = at, expiresOf(at)
}

// setExpiry sets when the key expires.
func (d *drawing) setExpiry(expires time.Duration, previous bool) *operation {
	o := d.update(usermodel.Write{Expiry: cmp.Or(expires, usermodel.Never)}, types.None, types.Change{Action: types.Expire})
	o.options.Previous = previous
	return o
}

// continueCommand begins the next request of a command that has read a key, at the same node. It reports whether there is
// one. Then the client has no answer yet.
func (w *workload) continueCommand(p *process, a *attempt, r *clientop.Result) bool {
	o := a.operation
	if o.next == nil || a.done || !succeeded(r) {
		return false
	}
	next := o.next(r)
	if next == nil {
		return false
	}
	a.done, next.via, next.done = true, o.via, o.done
	next.lossEvents, next.apart, next.home = w.lossEvents, w.areDatacentresApart(), w.readDatacentre(p)
	w.report.Stats.operation(next)
	following := w.newAttempt(next, p, w.now)
	w.queue.push(following.deadline+answerGrace, func() { w.expireAttempt(following) })
	w.noteEarlier(next)
	w.submit(following)
	return true
}

// putMixed returns a put or delete at the end of a run, or nil if the key has had enough values.
func (c *client) putMixed(w *world, k *keyHistory, context *clientContext, remove bool) *operation {
	d := &drawing{w: w, c: c, k: k, rng: c.commands}
	switch {
	case !remove && d.hasCounted():
		return d.overwrite(0, true)
	case !remove:
		return d.put(context, 0)
	case d.hasCounted():
		return d.removeAll(false)
	}
	o := d.write(clientop.OpDelete, usermodel.Write{RemovesAll: true, ByContext: true})
	o.write.context = context
	return o
}
