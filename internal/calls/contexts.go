package calls

import (
	"container/list"
	"sync"

	"github.com/dynamo-kv/dynamo/store"
)

const (
	// keyBytes is the memory of a key with its context, in bytes, without the text of the key and the
	// entries of the clock.
	keyBytes = 256
	// clockEntryBytes is the memory of an entry in a clock, with the name of its node.
	clockEntryBytes = 64
)

// contexts has the contexts of the keys that were used last. It is safe for concurrent use.
type contexts struct {
	maxBytes int

	mu    sync.Mutex // guards the fields below
	keys  map[name]*list.Element
	order *list.List // of *keyContext, the least recently used last
	bytes int
}

// name names an ordinary key, or a row by its collection and its sort key.
type name struct{ collection, key string }

type keyContext struct {
	name
	context *store.Context // covers at least one write
	absent  bool           // a read that covers the context has found no value
}

func (k *keyContext) size() int {
	c := UnwrapContext(k.context)
	return keyBytes + len(k.collection) + len(k.key) + clockEntryBytes*c.Clock.Len() + len(c.Counts)
}

func newContexts(maxBytes int) *contexts {
	return &contexts{maxBytes: maxBytes, keys: map[name]*list.Element{}, order: list.New()}
}

// of returns the context of a key, or nil if there is none.
func (c *contexts) of(key name) *store.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.keys[key]
	if e == nil {
		return nil
	}
	c.order.MoveToFront(e)
	return e.Value.(*keyContext).context
}

// replace stores the context seen in place of old. If the key has another context than old, because of a
// concurrent request, it gets what either of them covers.
//
// The result of a read replaces what was known before. It lacks only writes that the whole cluster has
// removed. If the context kept them, each later read would search all nodes for them.
func (c *contexts) replace(key name, old, seen *store.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.keys[key]; e != nil {
		if known := e.Value.(*keyContext).context; known != old {
			seen = join(known, seen)
		}
		c.remove(e)
	}
	if UnwrapContext(seen).Clock.IsEmpty() {
		return
	}
	k := &keyContext{name: key, context: seen}
	c.keys[key] = c.order.PushFront(k)
	c.bytes += k.size()
	for c.bytes > c.maxBytes && c.order.Len() > 1 {
		c.remove(c.order.Back())
	}
}

// markAbsent notes that the read which has returned the context of a key has found no value.
func (c *contexts) markAbsent(key name, seen *store.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.keys[key]; e != nil && e.Value.(*keyContext).context == seen {
		e.Value.(*keyContext).absent = true
	}
}

// rowsOf returns the contexts of a collection's rows.
func (c *contexts) rowsOf(collection string) (rows []keyContext) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, e := range c.keys {
		if key.collection == collection && collection != "" {
			rows = append(rows, *e.Value.(*keyContext))
		}
	}
	return rows
}

// forget removes the context of a key.
func (c *contexts) forget(key name) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.keys[key]; e != nil {
		c.remove(e)
	}
}

// remove removes an element. The caller holds mu.
func (c *contexts) remove(e *list.Element) {
	k := c.order.Remove(e).(*keyContext)
	delete(c.keys, k.name)
	c.bytes -= k.size()
}

// join returns a context that covers what either of two contexts of a key covers. Both may be nil.
func join(a, b *store.Context) *store.Context {
	switch {
	case b == nil:
		return a
	case a == nil || UnwrapContext(a).Clock.IsEmpty():
		return b
	}
	both := UnwrapContext(a)
	both.Clock = both.Clock.Join(UnwrapContext(b).Clock)
	return WrapContext(both)
}
