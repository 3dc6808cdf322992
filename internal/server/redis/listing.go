package redis

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// defaultCount is the COUNT of a SCAN without one. Redis has 10, but here each call asks other nodes.
	defaultCount = 1000
	// maxKeysBytes limits the reply to KEYS.
	maxKeysBytes = 64 << 20
	// cursorShift makes the cursor of SCAN a number that clients without 64-bit integers keep exactly: the first 53 bits
	// of a position. Keys that share them are in one page.
	cursorShift = 64 - 53
)

// listing reads keys on a goroutine of its own. Listing can take long, and asks many nodes.
type listing struct {
	call    *call
	backend rules.Backend
	pattern []byte // nil: all keys
	prefix  []byte // with which all matching keys begin
	ofType  string // the name of their type; empty: any
}

func (c *call) newListing(pattern []byte) *listing {
	return &listing{call: c, backend: c.newObservedBackend(), pattern: pattern, prefix: syntax.LiteralPrefix(pattern)}
}

// list calls read on another goroutine, if the client may list keys with the pattern. read returns false if it has set
// the failure of the call.
func (c *call) list(pattern []byte, read func(*listing)) {
	l := c.newListing(bytes.Clone(pattern))
	if c.allows(c.session.server.needs.list.In(c.database), string(l.prefix)) {
		c.inBackground(func() { read(l) })
	}
}

// inBackground calls work, which lists keys, on another goroutine. The call ends after it.
func (c *call) inBackground(work func()) {
	t := c.session
	if !t.server.lists.TryAcquire(1) {
		c.fail(failureOf(clientop.OpList, clientop.Result{Code: contract.CodeOverloaded}))
		return
	}
	c.running.Add(1)
	t.lists.Go(func() {
		defer t.server.lists.Release(1)
		work()
		if c.end() {
			t.Flush()
		}
	})
}

// page returns a page of keys that match. ok is false if that has failed.
func (l *listing) page(q rules.KeysQuery) (page rules.KeysPage, ok bool) {
	t := l.call.session
	q.Database, q.Prefix, q.Timeout = l.call.database, l.prefix, rules.KeysTimeout
	q.Private = t.server.Users.HasFile() && q.PassesOtherKeys()
	page, result, err := rules.ListKeys(t.ctx, l.backend, q)
	switch {
	case err != nil:
		l.call.fail(refusalOf(err))
	case result.Code != contract.CodeOK:
		l.call.failRequest(q.Op(), &result)
	default:
		return page, true
	}
	return page, false
}

func (l *listing) matches(key []byte) bool { return l.pattern == nil || syntax.Matches(l.pattern, key) }

// scanQuery has the arguments of SCAN.
type scanQuery struct {
	cursor  uint64
	count   int
	pattern []byte
	ofType  string
}

// parseScan returns the arguments of SCAN, which begin with its name, or an error line.
func parseScan(args [][]byte) (q scanQuery, line string) {
	cursor, err := strconv.ParseUint(string(args[1]), 10, 64)
	if err != nil || cursor >= 1<<(64-cursorShift) {
		return q, syntax.ErrCursor
	}
	q = scanQuery{cursor: cursor, count: defaultCount, pattern: []byte("*")}
	for option := range slices.Chunk(args[2:], 2) {
		switch {
		case len(option) < 2:
			return q, syntax.ErrSyntax
		case syntax.Is(option[0], "match"):
			q.pattern = option[1]
		case syntax.Is(option[0], "type"):
			q.ofType = strings.ToLower(string(option[1]))
		case syntax.Is(option[0], "count"):
			if q.count, err = strconv.Atoi(string(option[1])); err != nil {
				return q, syntax.ErrInteger
			}
			if q.count < 1 {
				return q, syntax.ErrSyntax
			}
		default:
			return q, syntax.ErrSyntax
		}
	}
	q.count = min(q.count, maxArgs)
	return q, ""
}

func scan(c *call, args [][]byte) {
	q, line := parseScan(args)
	if line != "" {
		c.fail(line)
		return
	}
	c.list(q.pattern, func(l *listing) {
		l.ofType = q.ofType
		l.scan(q.cursor, q.count)
	})
}

// scan replies with about count keys, and the cursor of the next ones. Keys are in the order of their positions.
func (l *listing) scan(begin uint64, count int) {
	q := rules.KeysQuery{Limit: count + 1}
	if q.After = l.call.session.server.bookmarks.find(l.call.database, begin); q.After.IsZero() && begin > 0 {
		q.After = keyBefore(begin)
		q.Limit = max(q.Limit, defaultCount) // the keys from there to the cursor are read again
	}
	var found [][]byte
	next := uint64(0)
	for {
		page, ok := l.page(q)
		if !ok {
			return
		}
		for _, key := range page.Keys {
			if cursorOf(key) >= begin {
				found = append(found, key)
			}
		}
		if found, next = cut(found, count); next > 0 || page.Cursor == "" {
			break
		}
		if at, inside := rules.CursorPosition(page.Cursor); uint64(at>>cursorShift) > begin {
			next = uint64(at >> cursorShift)
			if inside {
				found = before(found, next)
			}
			break
		}
		q = rules.KeysQuery{Cursor: page.Cursor, Limit: q.Limit}
	}
	if len(found) > 0 && next > 0 {
		l.call.session.server.bookmarks.add(l.call.database, next, found[len(found)-1])
	}
	found = l.filter(found)
	found, ok := l.filterByType(found)
	if !ok || !l.call.reserve(clientop.OpList, bytesOf(found)) {
		return
	}
	l.call.reply = func(_ *call, w *writer) {
		w.array(2)
		w.text(strconv.FormatUint(next, 10))
		writeKeys(w, found)
	}
}

// filterByType returns the keys that have the type. ok is false if that has failed.
func (l *listing) filterByType(keys [][]byte) (kept [][]byte, ok bool) {
	if l.ofType == "" {
		return keys, true
	}
	for _, key := range keys {
		name, ok := l.typeOf(key)
		if !ok {
			return nil, false
		}
		if name == l.ofType {
			kept = append(kept, key)
		}
	}
	return kept, true
}

// typeOf returns the name of a key's type. Lists of keys do not show it, so the key is read. ok is false if that has failed.
func (l *listing) typeOf(key []byte) (name string, ok bool) {
	s := l.call.session.server
	q := &clientop.Request{Op: clientop.OpGet, Key: kvstore.NewKey(key), Names: types.NoNames(), Options: clientop.Options{Typed: true}}
	if !l.call.database.IsOrdinary() {
		q = &clientop.Request{Op: clientop.OpGuardedGet, Key: q.Key, Guarded: &clientop.Guarded{Database: l.call.database, Peeks: true}}
	}
	q.Connection = l.call.connection()
	q.Options.Fetch = clientop.FetchHead
	q.Background = true
	r := l.backend.Do(l.call.session.ctx, q, s.Limits.DefaultTimeout(q))
	switch {
	case r.Guarded != nil:
		return r.Guarded.Kind().RedisName(), true
	case r.Code != contract.CodeOK && r.Code != contract.CodeNotFound:
		l.call.failRequest(q.Op, &r) // otherwise the scan would end without this key, as if it were complete
		return "", false
	}
	typ, _ := types.Read(r.Set, now())
	return kinds.OfOrdinary(typ).RedisName(), true
}

// keyBefore invents a key shortly before a cursor, in about a millisecond. It returns the zero key near the beginning of the ring.
func keyBefore(cursor uint64) kvstore.Key {
	const distance = 1 << 49
	at := ring.Position(cursor) << cursorShift
	if at >= distance {
		if key := rules.InventKey(at-distance, at); key != nil {
			return kvstore.NewKey(key)
		}
	}
	return kvstore.Key{}
}

func cursorOf(key []byte) uint64 { return uint64(ring.Hash(key) >> cursorShift) }

// cut returns the first count keys, and the cursor of the others. The cursor is 0 if there are no others. Keys with equal
// cursors stay together.
func cut(keys [][]byte, count int) (first [][]byte, next uint64) {
	for count < len(keys) {
		next = cursorOf(keys[count])
		if first = before(keys, next); len(first) > 0 {
			return first, next
		}
		count++
	}
	return keys, 0
}

// before returns the keys that a cursor does not cover.
func before(keys [][]byte, cursor uint64) [][]byte {
	n, _ := slices.BinarySearchFunc(keys, cursor, func(key []byte, c uint64) int { return cmp.Compare(cursorOf(key), c) })
	return keys[:n]
}

// bookmarks has a key before each of the latest cursors, so that no key is read twice.
// It is safe for concurrent use.
type bookmarks [1024]atomic.Pointer[bookmark]

type bookmark struct {
	database kvstore.Database
	cursor   uint64
	after    kvstore.Key
}

func (b *bookmarks) add(database kvstore.Database, cursor uint64, after []byte) {
	b[cursor%uint64(len(b))].Store(&bookmark{database, cursor, kvstore.NewKey(after)})
}

// find returns a key before a cursor, or the zero key.
func (b *bookmarks) find(database kvstore.Database, cursor uint64) kvstore.Key {
	if mark := b[cursor%uint64(len(b))].Load(); mark != nil && mark.database == database && mark.cursor == cursor {
		return mark.after
	}
	return kvstore.Key{}
}

func (l *listing) filter(keys [][]byte) [][]byte {
	kept := keys[:0]
	for _, key := range keys {
		if l.matches(key) {
			kept = append(kept, key)
		}
	}
	return kept
}

func writeKeys(w *writer, keys [][]byte) {
	w.array(len(keys))
	for _, key := range keys {
		w.bulk(key)
	}
}

// all calls f with each page of the keys that match. It returns false if that has failed, or f has returned false.
func (l *listing) all(f func([][]byte) bool) bool {
	var q rules.KeysQuery
	for {
		page, ok := l.page(q)
		if !ok || !f(l.filter(page.Keys)) {
			return false
		}
		if page.Cursor == "" {
			return true
		}
		q.Cursor = page.Cursor
	}
}

// collect returns all keys that match and have the type. ok is false if that has failed.
func (l *listing) collect() (found [][]byte, ok bool) {
	c := l.call
	ok = l.all(func(page [][]byte) bool {
		page, ok := l.filterByType(page)
		size := int64(0)
		for _, key := range page {
			size += int64(len(key))
		}
		found = append(found, page...)
		if c.held.Load()+size > maxKeysBytes {
			c.fail("ERR there are too many keys for one reply; use SCAN")
			return false
		}
		return ok && c.reserve(clientop.OpList, size)
	})
	return found, ok
}

func keys(c *call, args [][]byte) {
	c.list(args[1], func(l *listing) {
		if found, ok := l.collect(); ok {
			c.reply = func(_ *call, w *writer) { writeKeys(w, found) }
		}
	})
}

// dbsize adds up the counts of the partitions. It lists ordinary keys, and the guarded partitions whose owners disagree.
func dbsize(c *call, _ [][]byte) {
	c.list(nil, func(l *listing) {
		n := int64(0)
		for q := (rules.KeysQuery{MayCount: true}); ; {
			page, ok := l.page(q)
			if !ok {
				return
			}
			n += int64(page.Counted) + int64(len(page.Keys))
			if page.Cursor == "" {
				break
			}
			q.Cursor = page.Cursor
		}
		c.reply = func(_ *call, w *writer) { w.integer(n) }
	})
}

// randomKey replies with the first key behind a random position of the ring.
func randomKey(c *call, _ [][]byte) {
	c.list(nil, func(l *listing) {
		var found []byte
		random := kvstore.NewKey(strconv.FormatUint(rand.Uint64(), 36))
		for _, q := range []rules.KeysQuery{{After: random, Limit: 1}, {Limit: 1}} { // then from the beginning
			for found == nil {
				page, ok := l.page(q)
				if !ok {
					return
				}
				if len(page.Keys) > 0 {
					found = page.Keys[0]
				}
				if page.Cursor == "" {
					break
				}
				q = rules.KeysQuery{Cursor: page.Cursor, Limit: 1}
			}
		}
		c.reply = func(_ *call, w *writer) {
			if found == nil {
				w.null()
			} else {
				w.bulk(found)
			}
		}
	})
}
