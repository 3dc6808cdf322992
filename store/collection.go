package store

import (
	"context"
	"iter"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// RowStore is a [Store] with collections. A *dynamo.Node and a *client.Client implement it.
type RowStore interface {
	Store

	// Collection returns the collection with a name of 1 to 512 bytes. It sends no request. The options apply to each of its
	// requests.
	Collection(name string, options ...Option) *Collection
}

// Collection has rows, which are read in the order of their sort keys and can be watched. A row is like any other key: it has
// siblings, a context and a TTL, or is a counter, set or map. A sort key has 1 to 512 bytes.
//
// A collection needs no creation, and is separate from a key with the same name. All its rows are on the same N nodes, so it
// should stay below a million rows and 1 GiB.
//
// Each request takes those options of its collection that are meant for it: with [WithTTL], all rows that it writes expire, and
// reads and deletes work as usual. The TTL or the time of a single call replaces that of the collection.
//
// [RowStore.Collection] and [Session.Collection] return one. It is safe for concurrent use.
type Collection struct{ collectionBox }

// rowSource is a node or a client. Its methods for keys take the sort key of a row, if the options name a collection.
type rowSource interface {
	Expiry(key string, options ...Option) *Expiry
	// NextEvents returns the events after a cursor, and the cursor after them. With wait it waits a few seconds for a change.
	// Unless interim is empty, it is the cursor of the first event, an EventProgress that precedes the rows.
	NextEvents(ctx context.Context, prefix, cursor string, wait bool, options []Option) (events []Event, interim, next string, err error)
}

// rowValues is the same node or client, or a session of it.
type rowValues interface {
	values
	typedKeys
	// CountPage counts some rows of a range from a cursor on, and returns the cursor of the rest.
	CountPage(ctx context.Context, r Range, cursor string, options []Option) (rows int, next string, err error)
	PutMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote]
	DeleteMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote]
	// RangePage returns the page of a range at a cursor, and the cursor of the next one.
	RangePage(ctx context.Context, r Range, cursor string, options []Option) (rows []Entry, next string, err error)
}

func (c *Collection) source() rowSource { return box.Content(c.collectionBox).Source }
func (c *Collection) values() rowValues { return box.Content(c.collectionBox).Values }

// Get reads a row, like [Store.Get].
func (c *Collection) Get(ctx context.Context, row string, options ...Option) (*GetResult, error) {
	return c.values().Get(ctx, row, c.withFor(clientop.OpGet, options)...)
}

// Put stores a value in a row, like [Store.Put].
func (c *Collection) Put(ctx context.Context, row string, value []byte, seen *Context, options ...Option) (*Context, error) {
	return c.values().Put(ctx, row, value, seen, c.withFor(clientop.OpPut, options)...)
}

// Delete deletes values of a row, like [Store.Delete].
func (c *Collection) Delete(ctx context.Context, row string, seen *Context, options ...Option) (*Context, error) {
	return c.values().Delete(ctx, row, seen, c.withFor(clientop.OpDelete, options)...)
}

// Update reads a row, calls change with all siblings, and writes the result in their place, like Update of a node or client.
func (c *Collection) Update(ctx context.Context, row string, change func(siblings []Version) ([]byte, error), options ...Option) (*Context, error) {
	return c.values().Update(ctx, row, change, c.withOnly(withoutOverwrite, options)...)
}

// PutMany writes many rows, like PutMany of a node or client. The key of an item is its sort key. Each write succeeds or
// fails by itself, and nothing is written unless you iterate over the results.
func (c *Collection) PutMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote] {
	return c.values().PutMany(ctx, items, c.withFor(clientop.OpPut, options)...)
}

// DeleteMany is [Collection.PutMany] for deletes.
func (c *Collection) DeleteMany(ctx context.Context, items iter.Seq[Item], options ...Option) iter.Seq[Wrote] {
	return c.values().DeleteMany(ctx, items, c.withFor(clientop.OpDelete, options)...)
}

// Counter returns a row as a counter, like [Store.Counter].
func (c *Collection) Counter(row string, options ...Option) *Counter {
	return c.values().Counter(row, c.withOnly(forTyped, options)...)
}

// Set returns a row as a set, like [Store.Set].
func (c *Collection) Set(row string, options ...Option) *Set {
	return c.values().Set(row, c.withOnly(forTyped, options)...)
}

// Map returns a row as a map, like [Store.Map].
func (c *Collection) Map(row string, options ...Option) *Map {
	return c.values().Map(row, c.withOnly(forTyped, options)...)
}

// Expiry returns the expiry of a row of any type.
func (c *Collection) Expiry(row string, options ...Option) *Expiry {
	return c.source().Expiry(row, c.withOnly(forTyped, options)...)
}

// Range says which rows are read. Sort keys are compared as bytes. The zero Range has all rows.
type Range struct {
	From    string // the lowest sort key
	To      string // the sort keys are below this one, unless it is empty
	Prefix  string // of the sort keys
	Reverse bool   // begin with the highest sort key
	Limit   int    // the most rows; 0: all
}

// Range reads rows in order. The key of an entry is its sort key. A row that exists throughout is listed once. A range is no
// snapshot: it may or may not have what is written meanwhile. With [Strict] and R + W > N it has each row that a strict
// write has acknowledged before.
//
// The nodes send the rows in pages, and the timeout applies to each page. After an error the sequence ends. [WithCursor]
// continues a range that has ended early or at its limit, behind the last row that it has yielded. The cursor is empty if no row
// is left. [Latest], WithR and the kinds of quorum but EachQuorum are allowed too.
//
//	for row, err := range inbox.Range(ctx, store.Range{Reverse: true, Limit: 20}) {
//		if err != nil {
//			return err
//		}
//		fmt.Println(row.Key, string(row.Values[0].Data))
//	}
func (c *Collection) Range(ctx context.Context, r Range, options ...Option) iter.Seq2[Entry, error] {
	options = c.with(options)
	return func(yield func(Entry, error) bool) {
		cursor, left := cursorOf(options), r
		for more := true; more; {
			rows, next, err := c.values().RangePage(ctx, left, *cursor, options)
			if err != nil {
				yield(Entry{}, err)
				return
			}
			for i, row := range rows {
				if yield(row, nil) {
					continue
				}
				if i < len(rows)-1 {
					next = contract.EncodeCursor([]byte(row.Key), contract.RangeScope(box.Open(c).Name, r.Reverse))
				}
				*cursor = next
				return
			}
			if r.Limit > 0 {
				left.Limit -= len(rows)
			}
			*cursor, more = next, next != "" && (r.Limit == 0 || left.Limit > 0)
		}
	}
}

// applied returns what some options set.
func applied(all []Option) *options {
	o := new(options)
	for _, option := range all {
		option(o)
	}
	return o
}

// cursorOf returns the cursor of WithCursor, or a new one.
func cursorOf(all []Option) *string {
	o := applied(all)
	if o.Cursor == nil {
		return new(string)
	}
	return o.Cursor
}

// Count returns the number of rows that [Collection.Range] would yield. The nodes read all of them, so set a Limit if a
// lower bound is enough. After an error it returns the rows so far.
func (c *Collection) Count(ctx context.Context, r Range, options ...Option) (rows int, err error) {
	for cursor, left := "", r; ; {
		n, next, err := c.values().CountPage(ctx, left, cursor, c.with(options))
		if rows += n; err != nil || next == "" || r.Limit > 0 && rows >= r.Limit {
			return rows, err
		}
		cursor, left.Limit = next, max(0, r.Limit-rows)
	}
}

// DeleteRange reads a range and deletes its rows, and returns how many it has deleted. A row or a value that is written
// meanwhile may stay. It stops at the first error. The options apply to the reads and to the deletes.
//
// The range must have a From, a To or a Prefix, so that a variable that is empty by mistake does not delete all rows.
func (c *Collection) DeleteRange(ctx context.Context, r Range, options ...Option) (deleted int, err error) {
	if r.From == "" && r.To == "" && r.Prefix == "" {
		detail := "From, To and Prefix are empty; set one of them, or call DeleteAll to delete all rows"
		return 0, &Error{Op: clientop.OpDelete.String(), Kind: ErrInvalidRequest, Outcome: NotWritten, Detail: detail}
	}
	return c.deleteRange(ctx, r, options)
}

// DeleteAll deletes all rows, like [Collection.DeleteRange].
func (c *Collection) DeleteAll(ctx context.Context, options ...Option) (deleted int, err error) {
	return c.deleteRange(ctx, Range{}, options)
}

func (c *Collection) deleteRange(ctx context.Context, r Range, options []Option) (deleted int, err error) {
	for cursor, left := "", r; ; {
		rows, next, err := c.values().RangePage(ctx, left, cursor, append(c.with(options), forWrite))
		if err != nil {
			return deleted, err
		}
		n, err := c.deleteRows(ctx, rows, options)
		if deleted += n; err != nil || next == "" || r.Limit > 0 && deleted >= r.Limit {
			return deleted, err
		}
		cursor, left.Limit = next, max(0, r.Limit-deleted)
	}
}

// deleteRows deletes the rows of a page. Sets, maps and omitted rows have no context, and are overwritten.
func (c *Collection) deleteRows(ctx context.Context, rows []Entry, options []Option) (deleted int, err error) {
	var seen, others []Item
	for i := range rows {
		if item := (Item{Key: rows[i].Key, Context: rows[i].Context}); item.Context != nil {
			seen = append(seen, item)
		} else {
			others = append(others, item)
		}
	}
	for _, results := range [...]iter.Seq[Wrote]{
		c.DeleteMany(ctx, slices.Values(seen), append(slices.Clip(options), withoutOverwrite)...),
		c.DeleteMany(ctx, slices.Values(others), append(slices.Clip(options), Overwrite())...),
	} {
		for wrote := range results {
			if wrote.Err != nil {
				return deleted, wrote.Err
			}
			deleted++
		}
	}
	return deleted, nil
}
