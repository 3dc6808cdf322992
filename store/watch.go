package store

import (
	"cmp"
	"context"
	"iter"
	"math/rand/v2"
	"time"
)

// watchPause is the average pause after a request of a watch has failed. It is random, because many watchers fail together.
const watchPause = time.Second

// EventKind says what an [Event] means.
type EventKind string

// The kinds of events.
const (
	// EventReset: drop all rows that you have. A list of the present ones follows.
	EventReset EventKind = "reset"
	// EventRow: Row has the state of a row.
	EventRow EventKind = "row"
	// EventDeleted: the row with Row.Key was deleted or has expired. You may never have had it.
	EventDeleted EventKind = "deleted"
	// EventListed: the list that began with EventReset is complete. It needs [WithProgress].
	EventListed EventKind = "listed"
	// EventProgress: the cursor has changed, and further changes follow. It needs [WithProgress].
	EventProgress EventKind = "progress"
	// EventCurrent: you have all that the followed owner has. It is repeated every 5 seconds.
	EventCurrent EventKind = "current"
	// EventUnavailable: no owner has answered, and the watch tries again.
	EventUnavailable EventKind = "unavailable"
)

// Event is one step of a watch.
type Event struct {
	Kind   EventKind
	Row    Entry // of EventRow and EventDeleted; its key is the sort key
	Owners int   // of EventListed, EventProgress and EventCurrent: how many owners the followed one reaches, with itself
	Err    error // of EventUnavailable
	CutOff bool  // with Owners: these are no majority, so you may lack acknowledged writes
}

// WithProgress makes a watch yield [EventListed] and [EventProgress]. They also come if rows change faster than you read them,
// unlike [EventCurrent].
func WithProgress() Option { return func(o *options) { o.Progress = true } }

// Watch yields the rows whose sort keys begin with prefix, and then each of them that changes, is deleted or expires. That
// includes rows that arrive late, after a network partition. It yields states and not writes: a row may be repeated, and may
// skip values. When writes and failures end, the last event of each row is its final state. An expiry is reported after about
// 10 seconds.
//
// Watch goes on after failures, at any node. Where it cannot continue it yields [EventReset], with which it also begins. It
// ends without an error when ctx does, and with one if it is refused, the client is closed, or the node stops.
//
// With [Strict], or if that is the nodes' setting, the list after a reset has what a strict [Collection.Range] has.
//
// [WithCursor] continues an earlier watch with the same prefix. Watch clears the cursor before [EventReset], and advances it
// from the end of the list on. It never covers an event that you have not handled, so you may leave the loop after any event,
// and continue with the cursor as it is then. Store it together with your rows at [EventCurrent] and at the events of [WithProgress].
//
//	for e, err := range inbox.Watch(ctx, "") {
//		if err != nil {
//			return err
//		}
//		switch e.Kind {
//		case store.EventReset:
//			clear(rows)
//		case store.EventRow:
//			rows[e.Row.Key] = e.Row
//		case store.EventDeleted:
//			delete(rows, e.Row.Key)
//		}
//	}
func (c *Collection) Watch(ctx context.Context, prefix string, options ...Option) iter.Seq2[Event, error] {
	options = c.with(options)
	return func(yield func(Event, error) bool) {
		w := watcher{saved: cursorOf(options), progress: applied(options).Progress, yield: yield}
		for cursor, wait := *w.saved, false; ; {
			events, interim, next, err := c.source().NextEvents(ctx, prefix, cursor, wait, options)
			switch wait = false; {
			case ctx.Err() != nil:
				return
			case err == nil:
				cursor = next
			case !IsTemporary(err):
				yield(Event{}, err)
				return
			case !yield(Event{Kind: EventUnavailable, Err: err}, nil) || !sleep(ctx, watchPause/2+rand.N(watchPause)):
				return
			}
			for _, e := range events {
				wait = e.Kind == EventCurrent
				if !w.deliver(e, cmp.Or(interim, cursor)) {
					return
				}
				interim = ""
			}
		}
	}
}

// watcher passes the events of a watch to a program.
type watcher struct {
	saved    *string // the cursor of WithCursor
	progress bool    // WithProgress
	yield    func(Event, error) bool
}

// deliver yields an event, with the cursor that it has if its kind has one, and reports whether the program wants more.
func (w *watcher) deliver(e Event, cursor string) bool {
	switch e.Kind {
	case EventReset:
		*w.saved = ""
	case EventListed, EventProgress, EventCurrent:
		*w.saved = cursor
		if e.Kind != EventCurrent && !w.progress {
			return true
		}
	case EventRow, EventDeleted, EventUnavailable:
	}
	return w.yield(e, nil)
}
