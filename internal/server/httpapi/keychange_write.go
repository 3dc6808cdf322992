package httpapi

import (
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// setOrdinaryChange makes q apply a change to an ordinary key or a row, if it still has the content that a read has found.
// waited is the time since the first try.
func setOrdinaryChange(q *clientop.Request, found *clientop.Result, change *contentChange, now time.Time, waited time.Duration) error {
	snapshot := types.SnapshotOf(found.Set, now.UnixNano())
	step, err := change.step(snapshot.Type, now)
	if err != nil {
		return err
	}
	q.Op, q.Context, q.HasContext = clientop.OpUpdate, found.Context, true
	q.Update = &types.Update{Transaction: &types.Transaction{Steps: []types.Step{step}, Expected: snapshot.Digest(), Waited: waited}}
	// Changes from the consoles of all nodes must meet at one owner. Two owners would each accept one of two conflicting changes.
	q.Options.FirstOwner = true
	return nil
}

// step returns the change as a write of an ordinary key with a type.
func (c *contentChange) step(typ types.Type, now time.Time) (types.Step, error) {
	expires, err := c.lifetime.Expiry(now)
	switch {
	case err != nil:
		return types.Step{}, rules.Invalidf("%v", err)
	case c.Part == partExpiry:
		return types.Step{Kind: types.StepUpdate, Update: types.ExpireUpdate(), Expires: expires}, nil
	case c.Part == partValue && c.TTL == "":
		// A put with a context would write the expiry of its read, and so undo a concurrent change of the TTL. Like a SET, this
		// step also replaces a sibling that arrives after the node's read and is older than the value, because the digest lacks it.
		return types.Step{Kind: types.StepPutKeepTTL, Value: c.Value}, nil
	case c.Part == partValue:
		return types.Step{Kind: types.StepPut, Value: c.Value, Expires: expires}, nil
	case typ == types.Value:
		return types.Step{}, &rules.Refused{Code: contract.CodeWrongType, Message: "the key is a value, which has no members or fields"}
	}
	entry := types.Change{Action: types.Put, Field: c.Name, Value: c.Value}
	if c.Remove {
		entry = types.Change{Action: types.Remove, Field: c.Name}
	}
	update := &types.Update{Type: typ, Changes: []types.Change{entry}}
	if err := update.Check(); err != nil {
		return types.Step{}, rules.Invalidf("%v", err)
	}
	return types.Step{Kind: types.StepUpdate, Update: update}, nil
}

// setGuardedChange makes q apply a change to a guarded key, if it still has the version that a read has found.
func (s *Server) setGuardedChange(q *clientop.Request, database kvstore.Database, found *clientop.GuardedValue, change *contentChange, now time.Time) (err error) {
	value := clientop.GuardedValue{Type: found.Type, Data: found.Data, Expires: found.Expires}
	switch change.Part {
	case partEntry:
		value, err = s.applyEntryChange(q.Key.Bytes(), found, &change.contentChangeJSON)
	case partValue:
		value.Type, value.Data = types.Value, change.Value
	}
	if err != nil {
		return err
	}
	if change.TTL != "" {
		value.TTL = change.lifetime.TTL
		if value.Expires, err = change.lifetime.Expiry(now); err != nil {
			return rules.Invalidf("%v", err)
		}
	}
	q.Op, q.Guarded = clientop.OpGuardedWrite, &clientop.Guarded{Database: database, Write: rules.IfVersion(found.Version)}
	q.Guarded.Write.Value = value
	return nil
}

// applyEntryChange returns the value after a change. It runs the Redis command for it, so that the same limits apply.
func (s *Server) applyEntryChange(key []byte, v *clientop.GuardedValue, change *contentChangeJSON) (none clientop.GuardedValue, err error) {
	name, args := change.command(v.Kind())
	if name == "" {
		return none, &rules.Refused{Code: contract.CodeWrongType, Message: "the guarded key is a " + v.Kind().String() + ", which has no members or fields"}
	}
	command, line := exec.NewTable()[name].Parse(append([][]byte{[]byte(name), key}, args...))
	if line != "" {
		return none, rules.Invalidf("%s", strings.TrimPrefix(line, "ERR "))
	}
	agreed := core.Format(s.Backend.Status().Decisions.Format)
	changed, reply := command.Apply(*v, exec.Env{Now: time.Now().UnixNano(), MaxBytes: s.Limits.MaxValueBytes, Agreed: agreed})
	if reply.Kind == exec.KindError {
		return none, rules.Invalidf("%s", strings.TrimPrefix(string(reply.Data), "ERR "))
	}
	return clientop.GuardedValue{Type: changed.Type, Data: changed.Data, Expires: changed.Expires}, nil
}

// command returns the Redis command for the change of a key of this kind, and its arguments after the key. The name is empty if
// the kind has no members or fields.
func (c *contentChangeJSON) command(kind kinds.Kind) (name string, args [][]byte) {
	var put, remove string
	switch kind {
	case kinds.Set:
		put, remove, args = "sadd", "srem", [][]byte{c.Name}
	case kinds.Hash:
		put, remove, args = "hset", "hdel", [][]byte{c.Name, c.Value}
	case kinds.SortedSet:
		put, remove, args = "zadd", "zrem", [][]byte{c.Value, c.Name}
	case kinds.None, kinds.String, kinds.List, kinds.Stream:
	}
	if c.Remove {
		return remove, [][]byte{c.Name}
	}
	return put, args
}
