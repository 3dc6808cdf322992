//go:build long

package interfaces

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/store"
)

// goStore has the methods for keys, which a node and a client must both have.
type goStore interface {
	store.GuardedStore
	store.RowStore
	goKeys
	Entries(ctx context.Context, prefix string, options ...store.Option) iter.Seq2[store.Entry, error]
	GuardedEntries(ctx context.Context, prefix string, options ...store.Option) iter.Seq2[store.Entry, error]
	GetMany(ctx context.Context, keys iter.Seq[string], options ...store.Option) iter.Seq[store.Got]
	PutMany(ctx context.Context, items iter.Seq[store.Item], options ...store.Option) iter.Seq[store.Wrote]
	DeleteMany(ctx context.Context, items iter.Seq[store.Item], options ...store.Option) iter.Seq[store.Wrote]
	Collections(ctx context.Context, prefix string, options ...store.Option) iter.Seq2[string, error]
	NewSessionSize(maxBytes int) *store.Session
}

// goKeys has the methods that a collection has too.
type goKeys interface {
	goValues
	Expiry(key string, options ...store.Option) *store.Expiry
}

// goValues has the methods that a session has too.
type goValues interface {
	Counter(key string, options ...store.Option) *store.Counter
	Set(key string, options ...store.Option) *store.Set
	Map(key string, options ...store.Option) *store.Map
	Get(ctx context.Context, key string, options ...store.Option) (*store.GetResult, error)
	Put(ctx context.Context, key string, value []byte, seen *store.Context, options ...store.Option) (*store.Context, error)
	Delete(ctx context.Context, key string, seen *store.Context, options ...store.Option) (*store.Context, error)
	Update(ctx context.Context, key string, change func([]store.Version) ([]byte, error), options ...store.Option) (*store.Context, error)
}

// goDriver is the driver of an embedded node, or of a client.
type goDriver struct {
	store   goStore
	session *store.Session
}

// goCall is a request with its options in Go, and its answer.
type goCall struct {
	goDriver
	*request
	keys       goKeys
	collection string // of the option row
	with       []store.Option
	context    *store.Context
	cursor     string
	met        store.QuorumMet
	answer     answer
}

func (d goDriver) do(ctx context.Context, q *request) ([]answer, error) {
	c := &goCall{goDriver: d, request: new(*q), keys: d.store}
	var err error
	for name, value := range q.options {
		err = cmp.Or(err, c.addOption(name, value))
	}
	switch kind, _, _ := strings.Cut(q.op, " "); {
	case err != nil:
	case q.listsNames():
		return c.list(ctx), nil
	case kind == "rows" || kind == "watch":
		return c.rows(ctx), nil
	case kind == "wait":
		return c.wait(ctx)
	case kind == "many":
		return c.many(ctx), nil
	case kind == "count-rows" || kind == "delete-rows":
		err = c.sweep(ctx)
	case kind == "ttl":
		err = c.expiry(ctx)
	case q.guarded || kind == "lock":
		err = c.guardedKey(ctx)
	case kind == "counter" || kind == "set" || kind == "map":
		err = c.typed(ctx)
	default:
		err = c.value(ctx)
	}
	if errors.Is(err, errNoWay) {
		return nil, err
	}
	c.answer.required = c.met.Required
	return []answer{withError(c.answer, err)}, nil
}

func (c *goCall) addOption(name, value string) (err error) {
	var o store.Option
	switch name {
	case "context":
		if !slices.Contains([]string{"put", "delete", "many put", "many delete"}, c.op) || c.guarded {
			return noWay(name)
		}
		c.context, err = store.ParseContext(value)
		return err
	case "wait", "from", "to", "prefix", "reverse", "most":
		return nil // chooses the method, or is its argument
	case "window":
		if c.op != "counter add" || c.guarded {
			return noWay(name)
		}
		return nil
	case "row":
		c.keys, c.collection, c.key = c.store.Collection(c.key), c.key, value
		return nil
	case "seen":
		var seen *store.Context
		seen, err = store.ParseContext(value)
		o = store.WithSeen(seen)
	case "progress":
		o = store.WithProgress()
	case "r":
		o = store.WithR(int(number(value)))
	case "w":
		o = store.WithW(int(number(value)))
	case "db":
		o = store.WithDatabase(int(number(value)))
	case "if-version":
		o = store.IfVersion(uint64(number(value)))
	case "ttl":
		o = store.WithTTL(duration(value))
	case "expires":
		o = store.WithExpires(date(value))
	case "timeout":
		o = store.WithTimeout(duration(value))
	case "idempotency-key":
		o = store.WithIdempotencyKey(value)
	case "request-id":
		o = store.WithRequestID(value)
	case "cursor":
		c.cursor, o = value, store.WithCursor(&c.cursor)
	default:
		o = map[string]store.Option{
			"quorum=strict": store.Strict(), "quorum=sloppy": store.Sloppy(), "quorum=local": store.LocalQuorum(), "quorum=each": store.EachQuorum(),
			"repair=blocking": store.BlockingRepair(), "latest=true": store.Latest(), "overwrite=true": store.Overwrite(),
			"if-missing=true": store.IfMissing(), "if-exists=true": store.IfExists(), "keep-expiry=true": store.KeepExpiry(),
			"report=true": store.ReportQuorum(&c.met), "settle=true": store.Settle(store.Union("+")),
		}[name+"="+value]
	}
	if o == nil {
		return noWay(name)
	}
	c.with = append(c.with, o)
	return err
}

// values returns the store, the collection or the session that gets the call.
func (c *goCall) values() goValues {
	switch {
	case !c.request.session:
		return c.keys
	case c.has("row"):
		return c.goDriver.session.Collection(c.collection)
	}
	return c.goDriver.session
}

func (c *goCall) value(ctx context.Context) (err error) {
	var written *store.Context
	s := c.values()
	switch c.op {
	case "get":
		r, err := s.Get(ctx, c.key, c.with...)
		c.answer = answerOfRead(r)
		return err
	case "put":
		written, err = s.Put(ctx, c.key, []byte(c.args[0]), c.context, c.with...)
	case "delete":
		written, err = s.Delete(ctx, c.key, c.context, c.with...)
	case "update":
		written, err = s.Update(ctx, c.key, func(siblings []store.Version) ([]byte, error) {
			for _, value := range c.args[1:] {
				if _, err := c.store.Put(ctx, c.key, []byte(value), nil); err != nil {
					return nil, err
				}
			}
			return store.Union("+")(append(siblings, store.Version{Data: []byte(c.args[0])}))
		}, c.with...)
	case "forget":
		if c.has("row") {
			c.goDriver.session.ForgetRows(c.collection)
		} else {
			c.goDriver.session.Forget(c.key)
		}
	default:
		return noWay(c.op)
	}
	c.answer.token = written.Token()
	return err
}

func answerOfRead(r *store.GetResult) (a answer) {
	if r != nil {
		a.token = r.Context.Token()
		for _, v := range r.Values {
			a.addValue(v.Data, v.Expires)
		}
	}
	return a
}

func (c *goCall) typed(ctx context.Context) error {
	counter, set, m := c.values().Counter(c.key, c.with...), c.values().Set(c.key, c.with...), c.values().Map(c.key, c.with...)
	keepNumber := func(n int64, err error) error {
		if err == nil {
			c.answer.addNumber(n)
		}
		return err
	}
	switch c.op {
	case "counter get":
		return keepNumber(counter.Value(ctx))
	case "counter add":
		if c.has("window") {
			count, left, err := counter.Hit(ctx, number(c.args[0]), duration(c.options["window"]))
			c.answer.left = left
			return keepNumber(count, err)
		}
		return keepNumber(counter.Add(ctx, number(c.args[0])))
	case "set get":
		members, err := set.Members(ctx)
		for _, member := range members {
			c.answer.addMember(member)
		}
		return err
	case "set has":
		found, err := set.Contains(ctx, c.args[0])
		if found {
			c.answer.addMember(c.args[0])
		} else if err == nil {
			c.answer.code = "not_found"
		}
		return err
	case "set add":
		return set.Add(ctx, c.args...)
	case "set remove":
		return set.Remove(ctx, c.args...)
	case "map get":
		fields, err := m.All(ctx)
		for name, value := range fields {
			c.answer.addField(name, value)
		}
		return err
	case "map field":
		value, err := m.Get(ctx, c.args[0])
		if err == nil {
			c.answer.addField(c.args[0], value)
		}
		return err
	case "map put":
		return m.Put(ctx, c.args[0], []byte(c.args[1]))
	case "map add":
		return keepNumber(m.Add(ctx, c.args[0], number(c.args[1])))
	case "map remove":
		return m.Remove(ctx, c.args...)
	}
	return noWay(c.op)
}

func (c *goCall) expiry(ctx context.Context) (err error) {
	e := c.keys.Expiry(c.key, c.with...)
	if c.guarded {
		e = c.store.Guarded(c.key, c.with...).Expiry()
	}
	switch c.op {
	case "ttl get":
		if c.answer.expires, err = e.Time(ctx); err == nil {
			c.answer.left, err = e.TTL(ctx)
		}
		return err
	case "ttl set":
		return e.SetTTL(ctx, duration(c.args[0]))
	case "ttl until":
		return e.SetTime(ctx, date(c.args[0]))
	case "ttl remove":
		return e.Remove(ctx)
	}
	return noWay(c.op)
}

func (c *goCall) guardedKey(ctx context.Context) (err error) {
	g := c.store.Guarded(c.key)
	var version uint64
	switch c.op {
	case "get":
		var v store.GuardedValue
		if v, err = g.Get(ctx, c.with...); err == nil {
			c.answer.addValue(v.Data, v.Expires)
		}
		version = v.Version
	case "put":
		version, err = g.Put(ctx, []byte(c.args[0]), c.with...)
	case "delete":
		version, err = g.Delete(ctx, c.with...)
	case "counter add":
		sum, err := g.Add(ctx, number(c.args[0]), c.with...)
		if err == nil {
			c.answer.addNumber(sum)
		}
		return err
	case "change":
		version, err = g.Change(ctx, func(old store.GuardedValue) ([]byte, error) { return append(old.Data, c.args[0]...), nil }, c.with...)
	case "lock":
		version, err = c.lock(ctx, g)
	default:
		return noWay(c.op)
	}
	if err == nil {
		c.answer.version = &version
	}
	return err
}

// lock takes a lock, reads when it expires, and releases it.
func (c *goCall) lock(ctx context.Context, g *store.Guarded) (token uint64, err error) {
	take := g.TryLock
	if c.has("wait") {
		take = g.Lock
	}
	l, err := take(ctx, c.with...)
	if err != nil {
		return 0, err
	}
	c.answer.expires, err = c.store.Guarded(c.key, c.with...).Expiry().Time(ctx)
	return l.Token(), errors.Join(err, l.Unlock())
}

func (c *goCall) list(ctx context.Context) (all []answer) {
	keys, entries := c.store.Keys, c.store.Entries
	if c.guarded {
		keys, entries = c.store.GuardedKeys, c.store.GuardedEntries
	}
	if c.op == "collections" {
		keys = c.store.Collections
	}
	if c.op != "entries" {
		for key, err := range keys(ctx, c.key, c.with...) {
			all = append(all, withError(answer{key: key}, err))
		}
		return all
	}
	for e, err := range entries(ctx, c.key, c.with...) {
		all = append(all, withError(answerOfEntry(&e), err))
	}
	return all
}

func answerOfEntry(e *store.Entry) answer {
	a := answerOfRead(&store.GetResult{Values: e.Values, Context: e.Context})
	a.key, a.keyType, a.expires, a.omitted = e.Key, string(e.Type), e.Expires, e.Omitted
	if e.Version != 0 {
		a.version = &e.Version
	}
	for _, member := range e.Members {
		a.addMember(member)
	}
	for name, value := range e.Fields {
		a.addField(name, value)
	}
	return a
}

func (c *goCall) many(ctx context.Context) (all []answer) {
	if c.op == "many get" {
		for got := range c.store.GetMany(ctx, slices.Values(append([]string{c.key}, c.args...)), c.with...) {
			a := answerOfRead(got.Result)
			a.key = got.Key
			all = append(all, withError(a, got.Err))
		}
		return all
	}
	var items []store.Item
	for _, part := range c.parts() {
		items = append(items, store.Item{Key: part.key, Value: []byte(strings.Join(part.args, "")), Context: c.context})
	}
	write := c.store.PutMany
	if c.op == "many delete" {
		write = c.store.DeleteMany
	}
	for wrote := range write(ctx, slices.Values(items), c.with...) {
		all = append(all, withError(answer{key: wrote.Key, token: wrote.Context.Token()}, wrote.Err))
	}
	return all
}

// withError adds an error to an answer, unless it is nil.
func withError(a answer, err error) answer {
	if err == nil {
		return a
	}
	a.code, a.message = contract.CodeOf(err).Info().Name, err.Error()
	if errors.Is(err, store.ErrLocked) {
		a.code = "locked"
	}
	if e, ok := errors.AsType[*store.Error](err); ok {
		a.outcome, a.requestID = string(e.Outcome), e.RequestID
	}
	if e, ok := errors.AsType[*store.ConditionError](err); ok {
		a.version = &e.Version
	}
	return a
}
