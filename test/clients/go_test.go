//go:build clients

package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/client"
)

// goDriver executes commands with the Go client.
type goDriver struct {
	settings
	t       *testing.T
	db      *client.Client
	session *client.Session
	locks   map[string]*client.Lock
	watched atomic.Value // the rows at the latest event "current", as a string
}

func startGo(t *testing.T, c *cluster) driver {
	g := &goDriver{settings: c.settings, t: t, locks: map[string]*client.Lock{}}
	return driver{"go", func(ctx context.Context, command string) string {
		words := make([]string, 5)
		for i, word := range strings.Fields(command) {
			words[i], _ = url.PathUnescape(word) // an empty word fails the test
		}
		answer, err := g.execute(ctx, words[0], words[1], words[2:])
		if err != nil {
			return describe(err)
		}
		return fmt.Sprint(answer)
	}}
}

func describe(err error) string {
	kind, outcome := "Other", "not_written"
	if client.IsTemporary(err) {
		kind = "Unavailable"
	}
	for sentinel, name := range map[error]string{
		client.ErrWrongType: "WrongType", client.ErrNotNumber: "WrongType", client.ErrKeyNotFound: "NotFound",
		client.ErrTooLarge: "InvalidRequest", client.ErrConditionFailed: "ConditionFailed", client.ErrForbidden: "Access",
		client.ErrInvalidRequest: "InvalidRequest", client.ErrLocked: "Locked", client.ErrLockLost: "LockLost",
	} {
		if errors.Is(err, sentinel) {
			kind = name
		}
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Outcome == client.Unknown {
		outcome = "unknown"
	}
	return fmt.Sprintf("%s %s # %v", kind, outcome, err)
}

// marked returns the request ID by which the proxies recognize a write whose answer they must lose.
func marked(key string) []client.Option {
	if id := "id-" + key; losingKey.MatchString(id) {
		return []client.Option{client.WithRequestID(id)}
	}
	return nil
}

func number(text string) int {
	n, _ := strconv.Atoi(text) // 0 for a missing argument
	return n
}

func seconds(text string) time.Duration { return time.Duration(number(text)) * time.Second }

func done(_ any, err error) (any, error) { return "ok", err }

func sorted(values []client.Version) (texts []string) {
	for _, v := range values {
		texts = append(texts, string(v.Data))
	}
	slices.Sort(texts)
	return texts
}

func pairs(fields map[string][]byte) string {
	var all []string
	for name, value := range fields {
		all = append(all, name+"="+string(value))
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}

func names(list iter.Seq2[string, error]) (string, error) {
	var all []string
	for name, err := range list {
		if err != nil {
			return "", err
		}
		all = append(all, name)
	}
	slices.Sort(all)
	return strings.Join(all, ","), nil
}

func pages(ctx context.Context, rows *client.Collection, limit int) (string, error) {
	var all []string
	for cursor := ""; all == nil || cursor != ""; {
		var keys []string
		for row, err := range rows.Range(ctx, client.Range{Limit: limit}, client.WithCursor(&cursor)) {
			if err != nil {
				return "", err
			}
			keys = append(keys, row.Key)
		}
		all = append(all, strings.Join(keys, ","))
	}
	return strings.Join(all, " "), nil
}

func valuesOf(result *client.GetResult, err error) (string, error) {
	switch {
	case errors.Is(err, client.ErrKeyNotFound):
		return "missing", nil
	case err != nil:
		return "", err
	}
	return strings.Join(sorted(result.Values), ","), nil
}

func (g *goDriver) connect(ctx context.Context, timeout time.Duration) (err error) {
	cfg := client.DefaultConfig()
	cfg.Timeout = timeout
	if g.User != "" {
		cfg.User, cfg.Secret = g.User, g.Secret
		if cfg.Dial, err = (client.TLSFiles{CA: g.CA}).Dialer(); err != nil {
			return err
		}
	}
	if g.db, err = client.New(ctx, g.Addrs, cfg); err != nil {
		return err
	}
	g.t.Cleanup(g.db.Close)
	g.session = g.db.NewSession()
	return nil
}

func (g *goDriver) execute(ctx context.Context, op, key string, args []string) (any, error) {
	switch op {
	case "connect":
		return "ok", g.connect(ctx, seconds(cmp.Or(key, "15")))
	case "get":
		return valuesOf(g.session.Get(ctx, key))
	case "latest":
		return valuesOf(g.session.Get(ctx, key, client.Latest()))
	case "put":
		options := []client.Option{client.Overwrite()}
		if args[1] != "" {
			options = append(options, client.WithTTL(seconds(args[1])))
		}
		return done(g.session.Put(ctx, key, []byte(args[0]), nil, options...))
	case "sibling":
		return done(g.session.Put(ctx, key, []byte(args[0]), nil, marked(key)...))
	case "delete":
		return done(g.session.Delete(ctx, key, nil, client.Overwrite()))
	case "update":
		return done(g.session.Update(ctx, key, func(old []client.Version) ([]byte, error) {
			return []byte(strings.Join(append(sorted(old), args[0]), "+")), nil
		}))
	case "large":
		_, err := g.session.Put(ctx, key, make([]byte, number(args[0])), nil, client.Overwrite())
		value, readErr := valuesOf(g.session.Get(ctx, key))
		return len(value), cmp.Or(err, readErr)
	case "fill":
		return g.fill(ctx, key, number(args[0]), number(args[1]))
	case "keys":
		return names(g.db.Keys(ctx, key))
	case "gkeys":
		return names(g.db.GuardedKeys(ctx, key))
	case "collections":
		return names(g.db.Collections(ctx, key))
	case "close":
		g.db.Close()
		return "ok", nil
	}
	return g.executeTyped(ctx, op, key, args)
}

func (g *goDriver) executeTyped(ctx context.Context, op, key string, args []string) (any, error) {
	switch op {
	case "add":
		return g.db.Counter(key, marked(key)...).Add(ctx, int64(number(args[0])))
	case "count":
		return g.db.Counter(key, client.WithR(number(cmp.Or(args[0], "2")))).Value(ctx)
	case "sadd":
		return "ok", g.db.Set(key, marked(key)...).Add(ctx, slices.DeleteFunc(args, func(arg string) bool { return arg == "" })...)
	case "sremove":
		return "ok", g.db.Set(key).Remove(ctx, args[0])
	case "members":
		members, err := g.db.Set(key).Members(ctx)
		return strings.Join(members, ","), err
	case "mput":
		return "ok", g.db.Map(key).Put(ctx, args[0], []byte(args[1]))
	case "madd":
		return g.db.Map(key, marked(key)...).Add(ctx, args[0], int64(number(args[1])))
	case "mremove":
		return "ok", g.db.Map(key).Remove(ctx, args[0])
	case "fields":
		fields, err := g.db.Map(key).All(ctx)
		return pairs(fields), err
	case "ttl":
		ttl, err := g.db.Expiry(key).TTL(ctx)
		return int(ttl.Seconds()), err
	case "expire":
		return "ok", g.db.Expiry(key).SetTTL(ctx, seconds(args[0]))
	case "persist":
		return "ok", g.db.Expiry(key).Remove(ctx)
	}
	return g.executeRows(ctx, op, key, args)
}

func (g *goDriver) executeRows(ctx context.Context, op, key string, args []string) (any, error) {
	switch rows := g.db.Collection(key); op {
	case "rput":
		return done(rows.Put(ctx, args[0], []byte(args[1]), nil, client.Overwrite()))
	case "rdelete":
		return done(rows.Delete(ctx, args[0], nil, client.Overwrite()))
	case "range":
		var all []string
		for row, err := range rows.Range(ctx, client.Range{From: args[0], Limit: number(args[1])}) {
			if err != nil {
				return nil, err
			}
			all = append(all, row.Key+"="+string(row.Values[0].Data))
		}
		return strings.Join(all, ","), nil
	case "pages":
		return pages(ctx, rows, number(args[0]))
	case "rcount":
		return rows.Count(ctx, client.Range{From: args[0]})
	case "rclear":
		return rows.DeleteRange(ctx, client.Range{From: args[0]})
	case "rdrop":
		return rows.DeleteAll(ctx)
	case "watch":
		var running sync.WaitGroup
		running.Go(func() { g.watch(rows) }) //nolint:contextcheck // the watch outlives the step
		g.t.Cleanup(running.Wait)
		return "ok", nil
	case "watched":
		return g.watched.Load(), nil
	}
	return g.executeGuarded(ctx, op, key, args)
}

func (g *goDriver) executeGuarded(ctx context.Context, op, key string, args []string) (any, error) {
	switch guarded := g.db.Guarded(key, marked(key)...); op {
	case "gget":
		v, err := guarded.Get(ctx)
		if errors.Is(err, client.ErrKeyNotFound) {
			return "missing 0", nil
		}
		return fmt.Sprintf("%s %d", v.Data, v.Version), err
	case "cas":
		return guarded.Put(ctx, []byte(args[0]), client.IfVersion(uint64(number(args[1]))))
	case "gappend":
		return done(guarded.Change(ctx, func(old client.GuardedValue) ([]byte, error) { return append(old.Data, args[0]...), nil }))
	case "gdelete":
		return done(guarded.Delete(ctx))
	case "lock":
		lock, err := guarded.Lock(ctx, client.WithTTL(seconds(args[0])))
		if err != nil {
			return nil, err
		}
		g.locks[key] = lock
		return lock.Token(), nil
	case "trylock":
		lock, err := guarded.TryLock(ctx)
		if err != nil {
			return nil, err
		}
		return "ok", lock.Unlock()
	case "unlock":
		return "ok", g.locks[key].Unlock()
	case "lost":
		return g.locks[key].Context().Err() != nil, nil
	}
	return g.executeScenario(ctx, op, key, args[0])
}

func (g *goDriver) fill(ctx context.Context, prefix string, count, size int) (total int, err error) {
	keys, items := make([]string, count), make([]client.Item, count)
	for i := range count {
		keys[i] = fmt.Sprint(prefix, i)
		items[i] = client.Item{Key: keys[i], Value: make([]byte, size)}
	}
	for wrote := range g.db.PutMany(ctx, slices.Values(items), client.Overwrite()) {
		err = cmp.Or(err, wrote.Err)
	}
	for got := range g.db.GetMany(ctx, slices.Values(keys)) {
		if err = cmp.Or(err, got.Err); err == nil {
			total += len(got.Result.Values[0].Data)
		}
	}
	for wrote := range g.db.DeleteMany(ctx, slices.Values(items), client.Overwrite()) {
		err = cmp.Or(err, wrote.Err)
	}
	return total, err
}

func (g *goDriver) watch(collection *client.Collection) {
	rows := map[string][]byte{}
	for event, err := range collection.Watch(g.t.Context(), "") {
		switch {
		case errors.Is(err, client.ErrClosed):
			g.watched.Store("ended")
		case err != nil:
			g.watched.Store(describe(err))
		case event.Kind == client.EventReset:
			clear(rows)
		case event.Kind == client.EventRow:
			rows[event.Row.Key] = event.Row.Values[0].Data
		case event.Kind == client.EventDeleted:
			delete(rows, event.Row.Key)
		case event.Kind == client.EventCurrent:
			g.watched.Store(pairs(rows))
		}
	}
}
