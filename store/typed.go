package store

import (
	"context"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/request"
)

// Counter is a number to which many clients can add at the same time, through any nodes. [Store.Counter] returns one.
//
// A counter is also a value: Get returns the number as text, and Put sets it.
type Counter struct{ keyBox }

// Add adds n, which may be negative, and returns the new value. A counter begins at 0. If the outcome of an error is
// [Unknown], n may have been added. Do not retry the call then: n can count twice, even with the same idempotency key.
func (c *Counter) Add(ctx context.Context, n int64) (int64, error) {
	return box.Content(c.keyBox).Update(ctx, types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: n}}})
}

// Hit is Add for a rate limit. It gives the counter the TTL window unless it has a TTL, and also returns the time until it
// expires. The first live owner of the key executes all hits, so within one healthy datacentre they get different counts.
// Errors are as for [Counter.Add].
func (c *Counter) Hit(ctx context.Context, n int64, window time.Duration) (count int64, left time.Duration, err error) {
	return box.Content(c.keyBox).Hit(ctx, n, window)
}

// Value returns the value, which is 0 if the key does not exist.
func (c *Counter) Value(ctx context.Context) (int64, error) {
	fields, err := read(ctx, box.Content(c.keyBox), types.Value)
	if err != nil || len(fields) == 0 {
		return 0, err
	}
	n, ok := types.Number(fields[0].Value)
	if !ok {
		return 0, failed(ErrNotNumber, "")
	}
	return n, nil
}

// Set is a set of members, which may have any bytes. Many clients can change it at the same time. [Store.Set] returns one.
type Set struct{ keyBox }

// Add adds members in one step. One that another client removes at the same time stays.
func (s *Set) Add(ctx context.Context, members ...string) error {
	return change(ctx, box.Content(s.keyBox), types.Set, types.Put, members)
}

// Remove removes members in one step. It is no error if the set does not have them.
func (s *Set) Remove(ctx context.Context, members ...string) error {
	return change(ctx, box.Content(s.keyBox), types.Set, types.Remove, members)
}

// Members returns all members in order. A set without members does not exist, which is no error.
func (s *Set) Members(ctx context.Context) ([]string, error) {
	fields, err := read(ctx, box.Content(s.keyBox), types.Set)
	members := make([]string, len(fields))
	for i := range fields {
		members[i] = string(fields[i].Name)
	}
	return members, err
}

// Contains reports whether the set has a member.
func (s *Set) Contains(ctx context.Context, member string) (bool, error) {
	_, found, err := find(ctx, box.Content(s.keyBox), types.Set, member)
	return found, err
}

// Map is a map from fields to values, which may both have any bytes. Many clients can change it at the same time.
// [Store.Map] returns one.
type Map struct{ keyBox }

// Put sets a field. If several clients set it at the same time, the latest value stays.
func (m *Map) Put(ctx context.Context, field string, value []byte) error {
	_, err := box.Content(m.keyBox).Update(ctx, types.Update{
		Type: types.Map, Changes: []types.Change{{Action: types.Put, Field: []byte(field), Value: value}},
	})
	return err
}

// Add adds n to the number in a field, and returns the new one. It begins at 0. Errors are as for [Counter.Add].
func (m *Map) Add(ctx context.Context, field string, n int64) (int64, error) {
	return box.Content(m.keyBox).Update(ctx, types.Update{
		Type: types.Map, Changes: []types.Change{{Action: types.Add, Field: []byte(field), Number: n}},
	})
}

// Get returns the value of a field. The error wraps [ErrKeyNotFound] if the map does not have it.
func (m *Map) Get(ctx context.Context, field string) ([]byte, error) {
	value, found, err := find(ctx, box.Content(m.keyBox), types.Map, field)
	if err == nil && !found {
		err = failed(ErrKeyNotFound, fmt.Sprintf("the map has no field %q", field))
	}
	return value, err
}

// Remove removes fields in one step. It is no error if the map does not have them.
func (m *Map) Remove(ctx context.Context, fields ...string) error {
	return change(ctx, box.Content(m.keyBox), types.Map, types.Remove, fields)
}

// All returns all fields with their values. A map without fields does not exist, which is no error.
func (m *Map) All(ctx context.Context) (map[string][]byte, error) {
	fields, err := read(ctx, box.Content(m.keyBox), types.Map)
	all := make(map[string][]byte, len(fields))
	for i := range fields {
		all[string(fields[i].Name)] = fields[i].Value
	}
	return all, err
}

// change does the same with several members or fields in one step.
func change(ctx context.Context, k request.Key, typ types.Type, a types.Action, names []string) error {
	if len(names) == 0 {
		return nil
	}
	u := types.Update{Type: typ, Changes: make([]types.Change, len(names))}
	for i, name := range names {
		u.Changes[i] = types.Change{Action: a, Field: []byte(name)}
	}
	_, err := k.Update(ctx, u)
	return err
}

// find returns the value of a field, which is empty for a member of a set.
func find(ctx context.Context, k request.Key, typ types.Type, name string) (value []byte, found bool, err error) {
	fields, err := read(ctx, k, typ, name)
	for i := range fields {
		if string(fields[i].Name) == name {
			return fields[i].Value, true, nil
		}
	}
	return nil, false, err
}

// read returns the fields of a key that has the type or does not exist.
func read(ctx context.Context, k request.Key, typ types.Type, names ...string) ([]types.Field, error) {
	found, fields, err := k.Fields(ctx, typ, names...)
	if err == nil && found != typ && found != types.None {
		return nil, failed(ErrWrongType, fmt.Sprintf("the key is a %s", found))
	}
	return fields, err
}

func failed(kind error, detail string) error { return &Error{Op: "get", Kind: kind, Detail: detail} }
