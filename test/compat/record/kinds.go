package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// kind is a kind of keys that every recording has. The name is the beginning of the keys, and the sort key of the rows.
type kind struct {
	name string
	typ  string
	// concurrent keys are written in the first round and the two that follow it, and the others in all but these two.
	concurrent bool
	write      func(w *writer)
}

// The rounds in which keys are written.
const (
	first     = iota // all nodes are up
	second           // all nodes are up, and were restarted since
	withoutN3        // they were restarted again, and n3 is down, so that the others keep hints for it

	// After the first round, the nodes write without each other.
	byOthers // n3 is down
	byN3     // the others are down, so n3 has not seen what they have written since the first round

	early // before all other rounds and before the layout changes; only guarded keys are written
)

// in returns a function that writes only in one round.
func in(round int, write func(w *writer)) func(w *writer) {
	return func(w *writer) {
		if w.round == round {
			write(w)
		}
	}
}

// livesTwice returns a function that writes a key, lets it expire and writes it again. So each round leaves one more hidden life
// beside the present content.
func livesTwice(write func(w *writer)) func(w *writer) {
	return func(w *writer) {
		write(w)
		w.expireSoon()
		write(w)
	}
}

// indexed returns a function that gives a set or map so many items that nodes index it, and then calls change. Nodes append the
// changes of such a key to its record, and the log of pebble has only the appended bytes. The format of an item takes a number
// and a text, and that of the body takes the list of items.
func indexed(bodyFormat, itemFormat string, change func(w *writer)) func(w *writer) {
	const count = 80 // an index begins at 64
	return func(w *writer) {
		if w.round == second {
			var items []string
			for i := range count {
				items = append(items, fmt.Sprintf(itemFormat, i, strings.Repeat("text ", 12)))
			}
			w.change(0, bodyFormat, strings.Join(items, ","))
		}
		change(w)
	}
}

// farExpiry is an expiry that tests will not live to see. Nodes accept up to 100 years.
func farExpiry() time.Time { return time.Date(2126, 1, 1, 0, 0, 0, 0, time.UTC) }

// allKinds returns the kinds of all types.
func allKinds() []kind { return slices.Concat(valueKinds(), counterKinds(), setKinds(), mapKinds()) }

// valueKinds returns the kinds of values.
func valueKinds() []kind {
	return []kind{
		{name: "kept", typ: released.Value, write: in(first, func(w *writer) { w.put(0, "the first value") })},
		{name: "missed", typ: released.Value, write: in(withoutN3, func(w *writer) { w.put(0, "a value that n3 missed") })},
		{name: "replaced", typ: released.Value, write: func(w *writer) {
			for at := range w.nodes {
				w.replace(at, fmt.Sprintf("value %d of round %d", at, w.round))
			}
		}},
		{name: "siblings", typ: released.Value, write: func(w *writer) {
			w.replace(0, fmt.Sprint("one of round ", w.round))
			w.put(1, fmt.Sprint("two of round ", w.round))
			w.put(2, fmt.Sprint("three of round ", w.round))
		}},
		{name: "half deleted", typ: released.Value, write: func(w *writer) {
			w.replace(0, fmt.Sprint("stays since round ", w.round))
			w.delete(w.put(1, "goes"))
		}},
		{name: "deleted", typ: released.Value, write: func(w *writer) { w.delete(w.replace(0, "gone")) }},
		{name: "back", typ: released.Value, write: func(w *writer) {
			w.delete(w.replace(0, "gone"))
			w.put(2, fmt.Sprint("back since round ", w.round))
		}},
		{name: "document", typ: released.Value, write: func(w *writer) { w.replace(w.round, document(w.round)) }},
		{name: "ending", typ: released.Value, write: func(w *writer) {
			w.overwrite(w.round, "&expires="+farExpiry().AddDate(0, 0, -w.round).Format(time.RFC3339), "far from its end")
		}},
		{name: "ended", typ: released.Value, write: func(w *writer) { w.replace(0, "has ended"); w.expireSoon() }},
	}
}

// document returns a value that engines can compress.
func document(n int) string {
	var b strings.Builder
	for i := range 12 {
		fmt.Fprintf(&b, `{"id":%d,"name":"customer %d","address":{"street":"Main Street %d","city":"Springfield"}},`, i*n, i+n, i*i+n)
	}
	return b.String()
}

// counterKinds returns the kinds of counters.
func counterKinds() []kind {
	count := func(w *writer) {
		for at := range w.nodes {
			w.change(at, `{"add":%d}`, 100*w.round+at+1)
		}
	}
	return []kind{
		{name: "counter", typ: released.Counter, write: count},
		{name: "missed counter", typ: released.Counter, write: in(withoutN3, count)},
		{name: "concurrent counter", typ: released.Counter, concurrent: true, write: func(w *writer) {
			if w.round == byN3 {
				w.overwrite(0, "&w=1", "5000")
			} else {
				count(w)
			}
		}},
		{name: "set counter", typ: released.Counter, write: func(w *writer) {
			count(w)
			w.overwrite(w.round, "", "-1000")
			count(w)
		}},
		{name: "deleted counter", typ: released.Counter, write: func(w *writer) { count(w); w.delete("") }},
		{name: "ending counter", typ: released.Counter, write: func(w *writer) { count(w); w.expire(farExpiry()) }},
		{name: "counter with a TTL", typ: released.Counter, write: func(w *writer) {
			w.err = released.Change(w.ctx, w.addr(w.round), w.typ, w.key, "expires="+farExpiry().Format(time.RFC3339), `{"add":1}`)
		}},
		{name: "counter with a window", typ: released.Counter, write: func(w *writer) {
			w.err = released.Change(w.ctx, w.addr(w.round), w.typ, w.key, "window=800000h", `{"add":1}`) // 91 years
		}},
		{name: "counter with hidden lives", typ: released.Counter, write: livesTwice(count)},
		{name: "ended counter", typ: released.Counter, write: func(w *writer) { count(w); w.expireSoon() }},
	}
}

// setKinds returns the kinds of sets.
func setKinds() []kind {
	fill := func(w *writer) {
		w.change(0, `{"add":["first of round %d","gone"]}`, w.round)
		w.change(1, `{"add":["second of round %d"],"add_base64":["/v8="]}`, w.round)
		w.change(2, `{"remove":["gone","first of round %d"]}`, w.round-1)
	}
	return []kind{
		{name: "set", typ: released.Set, write: fill},
		{name: "missed set", typ: released.Set, write: in(withoutN3, fill)},
		{name: "indexed set", typ: released.Set, write: indexed(`{"add":[%s]}`, `"member %d %s"`, fill)},
		{name: "concurrent set", typ: released.Set, concurrent: true, write: func(w *writer) {
			if w.round == byN3 {
				w.change(0, `{"remove":["a","b"]}`)
			} else {
				w.change(0, `{"add":["a","b of round %d"]}`, w.round)
			}
		}},
		{name: "emptied set", typ: released.Set, write: func(w *writer) { w.change(0, `{"add":["gone"]}`); w.change(1, `{"remove":["gone"]}`) }},
		{name: "deleted set", typ: released.Set, write: func(w *writer) { fill(w); w.delete("") }},
		{name: "ending set", typ: released.Set, write: func(w *writer) { fill(w); w.expire(farExpiry()) }},
		{name: "set with hidden lives", typ: released.Set, write: livesTwice(func(w *writer) { w.change(0, `{"add":["%s"]}`, rand.Text()) })},
		{name: "ended set", typ: released.Set, write: func(w *writer) { fill(w); w.expireSoon() }},
	}
}

// mapKinds returns the kinds of maps.
func mapKinds() []kind {
	fill := func(w *writer) {
		w.change(0, `{"put":{"name":"Ada","round":"%d","gone":"text"},"add":{"visits":%d,"gone counter":1}}`, w.round, w.round+1)
		w.change(1, `{"put":{"name":"Grace"},"add":{"visits":10,"gone counter":10},"put_base64":{"/v8=":"AP8="}}`)
		w.change(2, `{"remove":["gone","gone counter"],"add":{"visits":100}}`)
	}
	return []kind{
		{name: "map", typ: released.Map, write: fill},
		{name: "missed map", typ: released.Map, write: in(withoutN3, fill)},
		// Of larger keys than 4 KiB, hints have only the changed fields.
		{name: "large map", typ: released.Map, write: func(w *writer) {
			if w.round == first {
				var fields []string
				for i := range 50 {
					fields = append(fields, fmt.Sprintf(`"field %d":%q`, i, strings.Repeat("text ", 20)))
				}
				w.change(0, `{"put":{%s}}`, strings.Join(fields, ","))
			}
			fill(w)
		}},
		{name: "indexed map", typ: released.Map, write: indexed(`{"put":{%s}}`, `"field %d":"%s"`, fill)},
		{name: "concurrent map", typ: released.Map, concurrent: true, write: func(w *writer) {
			if w.round == byN3 {
				w.change(0, `{"put":{"visits":"5000","name":"Linus"},"remove":["round"]}`)
			} else {
				fill(w)
			}
		}},
		{name: "deleted map", typ: released.Map, write: func(w *writer) { fill(w); w.delete("") }},
		{name: "ending map", typ: released.Map, write: func(w *writer) { fill(w); w.expire(farExpiry()) }},
		{name: "map with hidden lives", typ: released.Map, write: livesTwice(fill)},
		{name: "ended map", typ: released.Map, write: func(w *writer) { fill(w); w.expireSoon() }},
		{name: "map before", typ: released.Counter, write: func(w *writer) {
			if w.round == first {
				w.typ = released.Map
				fill(w)
				w.delete("")
				return
			}
			w.change(0, `{"add":1}`)
		}},
	}
}

// writer writes one key in a round. After the first error it does nothing.
type writer struct {
	ctx     context.Context //nolint:containedctx // it lasts for one key
	nodes   procs.Cluster
	release string // as in the recording
	round   int
	typ     string
	key     released.Name
	err     error
}

// addr returns the address of a node. Numbers begin again after the last node.
func (w *writer) addr(at int) string { return w.nodes[at%len(w.nodes)].Addr }

// put writes a value that replaces nothing, and returns the context.
func (w *writer) put(at int, value string) (token string) { return w.write(at, value, "") }

// replace writes a value in place of all that a read finds, and returns the context.
func (w *writer) replace(at int, value string) (token string) {
	if w.err != nil {
		return ""
	}
	found, err := released.Read(w.ctx, w.addr(at), released.Value, w.key)
	w.err = err
	return w.write(at, value, found.Context)
}

func (w *writer) write(at int, value, token string) (next string) {
	if w.err == nil {
		next, w.err = released.Put(w.ctx, w.addr(at), w.key, []byte(value), token)
	}
	return next
}

// change changes a counter, a set or a map.
func (w *writer) change(at int, body string, args ...any) {
	if w.err == nil {
		query := ""
		if w.round == byN3 {
			query = "r=1&w=1"
		}
		w.err = released.Change(w.ctx, w.addr(at), w.typ, w.key, query, fmt.Sprintf(body, args...))
	}
}

// delete deletes what a context covers, through the second node. An empty token means no context.
func (w *writer) delete(token string) {
	if w.err == nil {
		w.err = released.Delete(w.ctx, w.addr(1), w.typ, w.key, token)
	}
}

// overwrite writes a value in place of all others. Each further parameter begins with an ampersand.
func (w *writer) overwrite(at int, parameters, value string) {
	if w.err == nil {
		path := w.key.Path(released.Value, "overwrite"+parameters)
		_, w.err = testclient.At(w.addr(at)).Want(w.ctx, http.StatusNoContent, http.MethodPut, path, []byte(value), nil)
	}
}

// expire lets the key expire at a time.
func (w *writer) expire(at time.Time) {
	w.setExpiry("expires="+at.Format(time.RFC3339), "PEXPIREAT", at.UnixMilli())
}

// setExpiry sets the expiry with a query of the HTTP API, or with a Redis command that means the same.
func (w *writer) setExpiry(query, command string, ms int64) {
	switch {
	case w.err != nil:
	case w.release == released.Short(released.ThirdCommit): // it has no route for TTLs
		w.err = released.RedisCommand(w.ctx, w.addr(0), command, string(w.key.Key), fmt.Sprint(ms))
	default:
		w.err = released.Expire(w.ctx, w.addr(0), w.key, query)
	}
}

// expireSoon lets the key expire, and waits until it has.
func (w *writer) expireSoon() {
	w.setExpiry("ttl=200ms", "PEXPIRE", 200) // on a busy machine, a time could pass before the node checks it
	if w.err != nil {
		return
	}
	w.err = released.Await(w.ctx, w.key.String()+" to end", func() error {
		found, err := released.Read(w.ctx, w.addr(0), w.typ, w.key)
		if err == nil && len(found.Values)+len(found.Fields) > 0 {
			err = errors.New("it still has a content")
		}
		return err
	})
}
