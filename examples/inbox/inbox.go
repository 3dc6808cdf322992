package main

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

// inbox is a collection of messages, with a copy in memory that a watch keeps up to date. It works with a node and with a client.
type inbox struct {
	rows *store.Collection

	mu       sync.Mutex
	messages map[string]string // by sort key
}

// send adds a message for a month. Its sort key begins with the time, and the random rest keeps two senders apart.
func (b *inbox) send(ctx context.Context, text string) error {
	row := time.Now().UTC().Format("2006-01-02T15:04:05.000Z") + "/" + rand.Text()
	_, err := b.rows.Put(ctx, row, []byte(text), nil, store.WithTTL(30*24*time.Hour))
	return err
}

// remove deletes a message.
func (b *inbox) remove(ctx context.Context, row string) error {
	_, err := b.rows.Delete(ctx, row, nil, store.Overwrite())
	return err
}

// follow updates the copy until ctx ends. Asking for the rows after the latest one would miss those that arrive late.
func (b *inbox) follow(ctx context.Context) error {
	for e, err := range b.rows.Watch(ctx, "") {
		if err != nil {
			return err
		}
		b.mu.Lock()
		switch e.Kind {
		case store.EventReset:
			b.messages = map[string]string{}
		case store.EventRow:
			b.messages[e.Row.Key] = string(e.Row.Values[0].Data) // each row is written once, so it has no siblings
		case store.EventDeleted:
			delete(b.messages, e.Row.Key)
		case store.EventCurrent, store.EventUnavailable:
		}
		b.mu.Unlock()
	}
	return nil
}

type message struct{ Row, Text string }

// list returns the messages in the copy, the latest one first.
func (b *inbox) list() (all []message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, row := range slices.Backward(slices.Sorted(maps.Keys(b.messages))) {
		all = append(all, message{row, b.messages[row]})
	}
	return all
}
