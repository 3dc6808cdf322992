package calls

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/store"
)

// WrapContext returns the public form of c.
func WrapContext(c version.Context) *store.Context {
	out := new(store.Context)
	*box.Open(out) = c
	return out
}

// UnwrapContext returns the content of c, which must not be nil.
func UnwrapContext(c *store.Context) version.Context { return *box.Open(c) }

// SetVersion sets all fields of v. timestamp and expires are in Unix nanoseconds, and 0 if the value has none.
func SetVersion(v *store.Version, data []byte, clock version.Clock, timestamp, expires int64) {
	*v = store.Version{Data: data, Timestamp: timeOf(timestamp), Expires: timeOf(expires)}
	*box.Open(&v.VectorClock) = clock
}

func timeOf(nanoseconds int64) time.Time {
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds).UTC()
}

// NewEntry returns a listed key without its values. expires is in Unix nanoseconds, and 0 if the key never expires.
func NewEntry(key []byte, typ types.Type, fields []types.Field, expires int64) store.Entry {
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

// eventsOf returns the events of a batch of a watch. A row without a type was deleted.
func eventsOf(s contract.WatchState, rows []store.Entry) []store.Event {
	events := make([]store.Event, 0, len(rows)+3)
	add := func(kind store.EventKind, applies bool) {
		if applies {
			events = append(events, store.Event{Kind: kind, Owners: s.Owners, CutOff: s.CutOff})
		}
	}
	if s.Reset {
		events = append(events, store.Event{Kind: store.EventReset})
	}
	add(store.EventProgress, s.Interim != "")
	for _, row := range rows {
		e := store.Event{Kind: store.EventRow, Row: row}
		if row.Type == store.KeyType(types.None.String()) {
			e = store.Event{Kind: store.EventDeleted, Row: store.Entry{Key: row.Key}}
		}
		events = append(events, e)
	}
	add(store.EventListed, s.Listed)
	add(store.EventProgress, s.Progress)
	add(store.EventCurrent, s.Current)
	return events
}
