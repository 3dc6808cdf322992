package restore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxWriters limits the keys of a request that are written at once. There are fewer while clients'
	// requests are slow.
	maxWriters = 16

	// overloadPause is the time until a key is tried again while the cluster is overloaded.
	overloadPause = 100 * time.Millisecond

	// timeout is the time for the keys of one request. The client sends the others again.
	timeout = 60 * time.Second
)

// Writer writes the records of a backup to the cluster.
type Writer struct {
	Backend rules.Backend
	Limits  rules.Limits
	Turns   Turns
	// Replace says that keys whose values differ from the backup are overwritten. Otherwise only missing keys are written.
	Replace bool
	// DryRun says that the keys are only counted.
	DryRun bool
}

// fate says what became of a key of a backup.
type fate uint8

const (
	written        fate = iota
	present             // the key has the values of the backup already
	different           // the key has other values, and was not replaced
	expiresEarlier      // like different, but only because the key expires earlier
	expired             // the values in the backup have expired
	unknown             // an error, but the key may have been written
)

// RaiseVersions makes all later versions of guarded keys exceed one, and then returns CodeConditionFailed. A write with
// Above waits for a guard whose versions are higher. This one changes no key, because none can have the version 1.
func (w *Writer) RaiseVersions(ctx context.Context, above uint64) clientop.Result {
	write := clientop.GuardedWrite{If: clientop.IfVersion, Version: 1, Above: above}
	q := &clientop.Request{Op: clientop.OpGuardedWrite, Key: kvstore.NewKey("restore"), Guarded: &clientop.Guarded{Database: kvstore.DefaultDatabase, Write: write}}
	return w.Backend.Do(ctx, q, rules.ChangeTimeout)
}

// Write writes records, many at once, and returns what became of them. It changes their order.
func (w *Writer) Write(ctx context.Context, records []backup.Record) *backup.Restored {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var mu sync.Mutex // guards out
	out := &backup.Restored{Failed: []backup.FailedKey{}, DifferentKeys: []backup.DifferentKey{}}
	next := make(chan target)
	var all sync.WaitGroup
	for range min(atOnce(w.Backend.Status().Background), len(records)) {
		all.Go(func() {
			for r := range next {
				f, err := w.restoreInTurn(ctx, r)
				for err != nil && err.Code == contract.CodeOverloaded && pause(ctx, overloadPause) {
					f, err = w.restoreInTurn(ctx, target{Record: r.Record, minted: r.minted})
				}
				mu.Lock()
				switch {
				case err != nil:
					failed := backup.NewFailedKey(r.Name(), err.Code.String(), err.Message)
					if f == unknown || !r.minted.IsEmpty() {
						failed.Outcome = clientop.Unknown.String()
					}
					out.Failed = append(out.Failed, failed)
				case f == written:
					out.Written++
				case f == present:
					out.Present++
				case f == different || f == expiresEarlier:
					out.Present++
					out.DifferentKeys = append(out.DifferentKeys, backup.DifferentKey{ListedKey: r.Name().Listed(), ExpiresEarlier: f == expiresEarlier})
				case f == expired:
					out.Expired++
				}
				mu.Unlock()
			}
		})
	}
	sliced := w.distribute(ctx, records, next)
	close(next)
	all.Wait()
	out.Written += uint64(sliced)
	return out
}

// distribute writes the keys that it can in slices, and returns their number. It sends the others to next. After a slice has
// failed, and while clients' requests are slow, it writes none.
func (w *Writer) distribute(ctx context.Context, records []backup.Record, next chan<- target) (sliced int) {
	failed := false
	maySlice := func() bool { return !w.DryRun && !failed && atOnce(w.Backend.Status().Background) == maxWriters }
	most := func() int {
		if maySlice() {
			return clientop.MaxSliceKeys
		}
		return maxLookup
	}
	w.lookUp(ctx, records, most, func(targets []target) {
		if n := len(targets); n >= minSliceKeys && maySlice() {
			targets, failed = w.writeSlice(ctx, targets)
			sliced += n - len(targets)
		}
		for _, t := range targets {
			next <- t
		}
	})
	return sliced
}

// atOnce returns the number of keys that are written at once. It shrinks with the background slots.
func atOnce(b telemetry.Background) int {
	if !b.Limited || b.MaxSlots == 0 {
		return maxWriters
	}
	return max(1, maxWriters*b.Slots/b.MaxSlots)
}

// pause waits, and reports whether ctx still runs.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// restoreKey writes the values of a record if its key has none, or others that may be replaced. It replaces
// only what was read.
func (w *Writer) restoreKey(ctx context.Context, r target) (fate, *rules.Refused) {
	if !r.minted.IsEmpty() {
		return w.writeKey(ctx, r.Key, r.minted, version.Clock{})
	}
	now := time.Now().UnixNano()
	values := liveValues(r.Record, now)
	if len(values) == 0 {
		return expired, nil
	}
	if err := w.checkValues(values); err != nil {
		return 0, err
	}
	if !r.Database.IsOrdinary() {
		return w.restoreGuarded(ctx, r.Record)
	}
	stored := r.stored
	if stored == nil || differs(r.Record, stored, now) { // its data is needed
		// A request with an own R never has a reduced quorum, which could miss the values that the key has.
		options := clientop.Options{R: w.Backend.Status().Quorums.R, Typed: true, ForWrite: !w.DryRun}
		get := &clientop.Request{Op: clientop.OpGet, Key: r.Key, Background: true, Options: options}
		found := w.Backend.Do(ctx, get, w.Limits.DefaultTimeout(get))
		if found.Incomplete { // the restored value would become a sibling of the one that the owners have
			found = found.WithoutOwner()
		}
		if found.Code != contract.CodeOK && found.Code != contract.CodeNotFound {
			return 0, &rules.Refused{Code: found.Code, Message: rules.Explain(clientop.OpGet, found)}
		}
		stored, r.unconfirmed = &found.Set, found.Unconfirmed
	}
	if has := backup.RecordOf(r.Key, *stored, now); has.Digest != 0 {
		kept := present
		if has.Digest != r.Digest {
			kept = compare(has.Values, values)
		}
		if kept == present || !w.Replace {
			if r.unconfirmed {
				return w.confirm(ctx, r.Key, stored.Clock, kept)
			}
			return kept, nil
		}
	}
	if w.DryRun {
		return written, nil
	}
	writes, err := writesOf(r.Record, values, stored.Clock)
	if err != nil {
		return 0, &rules.Refused{Code: contract.CodeInvalidRequest, Message: err.Error()}
	}
	siblings, _ := version.Siblings{}.PutAll(version.Clock{}, clientop.NotMinted(), writes)
	return w.writeKey(ctx, r.Key, siblings, stored.Clock)
}

// confirm brings a key that is kept to W nodes. An earlier restore may have failed after it had written the key to one.
func (w *Writer) confirm(ctx context.Context, key kvstore.Key, found version.Clock, kept fate) (fate, *rules.Refused) {
	q := clientop.Confirmation(key, found)
	if f, err := fateOf(clientop.OpRestore, w.Backend.Do(ctx, q, w.Limits.DefaultTimeout(q))); err != nil {
		return f, err
	}
	return kept, nil
}

// writeKey writes siblings in place of the versions that replaced covers.
func (w *Writer) writeKey(ctx context.Context, key kvstore.Key, siblings version.Siblings, replaced version.Clock) (fate, *rules.Refused) {
	restore, err := clientop.NewRestore(siblings)
	if err != nil {
		return 0, &rules.Refused{Code: contract.CodeRefused, Message: rules.Explain(clientop.OpRestore, clientop.NotExecuted(contract.CodeRefused))}
	}
	put := &clientop.Request{
		Op: clientop.OpRestore, Key: key, Restore: restore, Context: replaced, HasContext: true,
		Options: clientop.Options{Typed: hasParts(restore.Writes)},
	}
	return fateOf(clientop.OpRestore, w.Backend.Do(ctx, put, w.Limits.DefaultTimeout(put)))
}

// liveValues returns the values of a record that have not expired.
func liveValues(r *backup.Record, now int64) []backup.Value {
	return slices.DeleteFunc(slices.Clone(r.Values), func(v backup.Value) bool { return v.Expires != 0 && v.Expires <= now })
}

// restoreGuarded is restoreKey for a guarded key. Its new version is higher than that in the backup, so that fencing
// tokens keep growing. If a client writes the key meanwhile, its value stays.
func (w *Writer) restoreGuarded(ctx context.Context, r *backup.Record) (fate, *rules.Refused) {
	if err := w.checkGuarded(r); err != nil {
		return 0, err
	}
	if r.Digest > clientop.MaxRestoredVersion {
		return 0, &rules.Refused{Code: contract.CodeInvalidRequest, Message: fmt.Sprintf("the version in the backup is %d; the limit is %d", r.Digest, uint64(clientop.MaxRestoredVersion))}
	}
	stored, err := w.readGuarded(ctx, r)
	if err != nil {
		return 0, err
	}
	kept := compareGuarded(stored, r)
	isRestored := kept == present && stored.Version >= r.Digest && bytes.Equal(stored.Data, r.Values[0].Data)
	switch {
	case stored.Exists() && (!w.Replace || isRestored):
		return kept, nil
	case w.DryRun:
		return written, nil
	}
	write := rules.IfVersion(stored.Version)
	write.Value, write.Above = r.Values[0].Guarded(), r.Digest
	put := &clientop.Request{Op: clientop.OpGuardedWrite, Key: r.Key, Background: true, Guarded: &clientop.Guarded{Database: r.Database, Write: write}}
	result := rules.AsValue(put, w.Backend.Do(ctx, put, w.Limits.DefaultTimeout(put)))
	if result.Code != contract.CodeConditionFailed {
		return fateOf(clientop.OpGuardedWrite, result)
	}
	// The other write may be a client's, or a late one of an interrupted restore.
	if stored, err = w.readGuarded(ctx, r); err != nil {
		return 0, err
	}
	return compareGuarded(stored, r), nil
}

// readGuarded returns the value that the guarded key of a record has in the cluster.
func (w *Writer) readGuarded(ctx context.Context, r *backup.Record) (*clientop.GuardedValue, *rules.Refused) {
	if w.DryRun && w.Backend.Status().Guard == nil { // a dry run must not make the cluster decide on a guard
		return new(clientop.GuardedValue), nil
	}
	get := &clientop.Request{Op: clientop.OpGuardedGet, Key: r.Key, Background: true, Guarded: &clientop.Guarded{Database: r.Database}}
	found := w.Backend.Do(ctx, get, w.Limits.DefaultTimeout(get))
	if found.Code != contract.CodeOK && found.Code != contract.CodeNotFound {
		return nil, &rules.Refused{Code: found.Code, Message: rules.Explain(clientop.OpGuardedGet, found)}
	}
	return found.Guarded, nil
}

// fateOf returns what the result of a write means for its key.
func fateOf(op clientop.Op, result clientop.Result) (fate, *rules.Refused) {
	f := written
	switch {
	case result.Code == contract.CodeOK:
		return written, nil
	case result.Code == contract.CodeConditionFailed:
		return different, nil
	case result.Outcome == clientop.Unknown:
		f = unknown
	}
	return f, &rules.Refused{Code: result.Code, Message: rules.Explain(op, result)}
}

// differs reports whether a key has versions, and others than those of the record.
func differs(r *backup.Record, stored *version.Siblings, now int64) bool {
	has := backup.Digest(*stored, now)
	return has != 0 && has != r.Digest
}

// checkValues returns an error for values that clients could not write either.
func (w *Writer) checkValues(values []backup.Value) *rules.Refused {
	if n := (&backup.Record{Values: values}).CountSiblings(); n > id.MaxSiblings {
		return &rules.Refused{Code: contract.CodeTooManySiblings, Message: fmt.Sprintf("the key has %d siblings in the backup; at most %d are allowed", n, id.MaxSiblings)}
	}
	for i := range values {
		if values[i].Type == types.None && len(values[i].Data) > w.Limits.MaxValueBytes {
			return w.tooLarge(len(values[i].Data))
		}
	}
	return nil
}

// checkGuarded is checkValues for a guarded key.
func (w *Writer) checkGuarded(r *backup.Record) *rules.Refused {
	v := r.Values[0].Guarded()
	if !v.Kind().IsCollection() {
		maxBytes := max(w.Limits.MaxValueBytes, clientop.SmallGuardedBytes) // each release restores small values, whatever its setting
		if len(v.Data) > maxBytes {
			return w.tooLarge(len(v.Data))
		}
		return nil
	}
	entries := v.Kind().Len(v.Data) // 0 for an encoding that this release cannot read, so such a key is restored as it is
	if len(v.Data) > clientop.MaxGuardedBytes || entries > clientop.MaxGuardedEntries {
		return &rules.Refused{Code: contract.CodeTooLarge, Message: fmt.Sprintf("a %s has %d bytes and %d entries; "+
			"the limits are %d and %d", v.Kind(), len(v.Data), entries, clientop.MaxGuardedBytes, clientop.MaxGuardedEntries)}
	}
	return nil
}

// tooLarge returns the error for a value above the node's limit.
func (w *Writer) tooLarge(size int) *rules.Refused {
	return &rules.Refused{Code: contract.CodeTooLarge, Message: fmt.Sprintf("a value has %d bytes; the limit of this node (max-value-bytes) is %d", size, w.Limits.MaxValueBytes)}
}

// hasParts reports whether some writes belong to a set or map.
func hasParts(writes []version.Write) bool {
	return slices.ContainsFunc(writes, func(w version.Write) bool { return w.Kind != version.Value })
}

// writesOf returns values as the writes of a clientop.Restore. Their write IDs are hashes of the versions in
// the backup and of the context, so that a repeated write is recognised, but not one that replaces a part
// of these values later.
func writesOf(r *backup.Record, values []backup.Value, context version.Clock) (writes []version.Write, err error) {
	seed := binary.LittleEndian.AppendUint64([]byte("restore"), r.Digest)
	seed = context.AppendBinary(append(seed, r.Key.Bytes()...))
	for i := range values {
		v := &values[i]
		if v.Type == types.None {
			writes = append(writes, version.Write{Timestamp: v.Timestamp, Expires: v.Expires, Data: v.Data})
			continue
		}
		fields, err := v.Fields()
		if err != nil {
			return nil, err
		}
		u := types.Update{Type: v.Type, Changes: make([]types.Change, len(fields))}
		for i, f := range fields {
			u.Changes[i] = types.Change{Action: types.Put, Field: f.Name, Value: f.Value}
		}
		parts, _ := u.Apply(version.Siblings{}, types.Stamp{Actor: clientop.NotMinted()}) // fails for no new key
		for _, p := range parts.Set.Versions {
			writes = append(writes, version.Write{Timestamp: v.Timestamp, Expires: v.Expires, Kind: p.Kind, Data: p.Data})
		}
	}
	for i := range writes {
		sum := sha256.Sum256(binary.LittleEndian.AppendUint32(slices.Clip(seed), uint32(i)))
		writes[i].ID = version.WriteID(sum[:len(version.WriteID{})])
	}
	return writes, nil
}
