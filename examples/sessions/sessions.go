package main

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

// ErrNoSession means that a session has expired, was destroyed, or has never existed.
var ErrNoSession = errors.New("no session")

// Sessions keeps each session until a logout, or until it was not used for the time Idle.
type Sessions struct {
	DB interface { // an embedded node or a client
		store.Store
		Expiry(key string, options ...store.Option) *store.Expiry
	}
	Idle time.Duration
}

// Create starts a session, and returns its ID for a cookie.
func (s Sessions) Create(ctx context.Context, user string) (string, error) {
	id := rand.Text() // random, so it needs no check that it is new
	return id, s.write(ctx, id, "user", user)
}

// Load returns the fields of a session, and extends it without writing them.
func (s Sessions) Load(ctx context.Context, id string) (map[string][]byte, error) {
	fields, err := s.DB.Map("session:" + id).All(ctx)
	if err != nil {
		return nil, err
	}
	// A write that races with a logout creates the map again, but without the field "user".
	if _, ok := fields["user"]; !ok {
		return nil, ErrNoSession
	}
	err = s.DB.Expiry("session:"+id).SetTTL(ctx, s.Idle)
	if errors.Is(err, store.ErrKeyNotFound) { // it has ended since the read
		return nil, ErrNoSession
	}
	return fields, err
}

// Set changes one field. Of two concurrent changes of the same field, the later one stays.
func (s Sessions) Set(ctx context.Context, id, field, value string) error {
	if field == "user" {
		return errors.New(`the field "user" cannot change; create a new session`)
	}
	return s.write(ctx, id, field, value)
}

// Destroy ends a session. Nodes that are cut off still have it until they are connected again.
func (s Sessions) Destroy(ctx context.Context, id string) error {
	_, err := s.DB.Delete(ctx, "session:"+id, nil, store.Overwrite())
	return err
}

// write sets a field and the expiry in one step, so that no session stays for ever.
func (s Sessions) write(ctx context.Context, id, field, value string) error {
	return s.DB.Map("session:"+id, store.WithTTL(s.Idle)).Put(ctx, field, []byte(value))
}
