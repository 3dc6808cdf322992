package wrap

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/store"
)

// Options is what a store.Option sets.
type Options = opaque.Options[store.Context, store.QuorumMet, store.Version]

// Context returns the public form of c.
func Context(c version.Context) *store.Context {
	out := new(store.Context)
	*opaque.Open(out) = c
	return out
}

// Inner returns the content of c, which must not be nil.
func Inner(c *store.Context) version.Context { return *opaque.Open(c) }

// SetVersion sets all fields of v. timestamp and expires are in Unix nanoseconds, and 0 if the value has none.
func SetVersion(v *store.Version, data []byte, clock version.Clock, timestamp, expires int64) {
	*v = store.Version{Data: data, Timestamp: timeOf(timestamp), Expires: timeOf(expires)}
	*opaque.Open(&v.VectorClock) = clock
}

func timeOf(nanoseconds int64) time.Time {
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds).UTC()
}

// Apply returns what options set.
func Apply(options []store.Option) *Options {
	o := new(Options)
	for _, option := range options {
		option(o)
	}
	return o
}

// Guarded returns the public form of a guarded key. The options apply to each of its requests.
func Guarded(key opaque.GuardedKey, options []store.Option) *store.Guarded {
	out := new(store.Guarded)
	*opaque.Open(out) = opaque.Guarded[store.Option]{Key: key, Options: options}
	return out
}

// holder is a pointer to a counter, set or map.
type holder[T any] interface {
	*T
	opaque.Holder[opaque.Key]
}

// keyPointer is a pointer that implements opaque.Key.
type keyPointer[K any] interface {
	*K
	opaque.Key
}

// Typed returns a counter, set or map with a key. Both share one allocation, because programs often create them for a
// single request.
func Typed[T, K any, H holder[T], P keyPointer[K]](key K) *T {
	both := &struct {
		typed T
		key   K
	}{key: key}
	*opaque.Open(H(&both.typed)) = P(&both.key)
	return &both.typed
}

// Expiry returns the public form of e.
func Expiry(e opaque.Expiry) *store.Expiry {
	out := new(store.Expiry)
	*opaque.Open(out) = e
	return out
}

// Entry returns a listed key without its values. expires is in Unix nanoseconds, and 0 if the key never expires.
func Entry(key []byte, typ types.Type, fields []types.Field, expires int64) store.Entry {
	e := store.Entry{Key: string(key), Type: store.KeyType(typ.String()), Expires: timeOf(expires)}
	if typ == types.Map && len(fields) > 0 {
		e.Fields = make(map[string][]byte, len(fields))
	}
	for _, f := range fields {
		if typ == types.Map {
			e.Fields[string(f.Name)] = append([]byte{}, f.Value...)
		} else {
			e.Members = append(e.Members, string(f.Name))
		}
	}
	return e
}

// Events returns the events of a batch of a watch. A row without a type was deleted.
func Events(s contract.WatchState, rows []store.Entry) []store.Event {
	events := make([]store.Event, 0, len(rows)+3)
	if s.Reset {
		events = append(events, store.Event{Kind: store.EventReset})
	}
	for _, row := range rows {
		e := store.Event{Kind: store.EventRow, Row: row}
		if row.Type == store.KeyType(types.None.String()) {
			e = store.Event{Kind: store.EventDeleted, Row: store.Entry{Key: row.Key}}
		}
		events = append(events, e)
	}
	add := func(kind store.EventKind, applies bool) {
		if applies {
			events = append(events, store.Event{Kind: kind, Owners: s.Owners, CutOff: s.CutOff})
		}
	}
	add(store.EventListed, s.Listed)
	add(store.EventProgress, s.Progress)
	add(store.EventCurrent, s.Current)
	return events
}
