package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"slices"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The limits of a request to restore. A larger key has a request of its own. The keys of a request that share a partition
// become one table at each owner, so it must not be small.
const (
	maxBatchKeys  = clientop.MaxSliceKeys
	maxBatchBytes = 4 << 20
	// Records in no order hardly share partitions, and may come from a slow pipe. So they have smaller requests.
	maxUnorderedKeys  = 1024
	maxUnorderedBytes = 1 << 20
)

// maxOpenBlocks limits the blocks that a restore has in memory to read several parts of the ring.
const maxOpenBlocks = 32

// MaxFailed limits the keys that are listed as failed, and those that are listed as different.
const MaxFailed = 1000

// RestoreOptions has the options of Restore.
type RestoreOptions struct {
	Nodes *Nodes
	Paths []string  // a backup and the later ones that are based on it
	In    io.Reader // has the backup, if there are no paths
	// Prefix is that of the keys to restore.
	Prefix []byte
	// Database, if not nil, is the only database to restore. kvstore.RedisOrdinary has the ordinary keys and the rows. So has 0,
	// unless the backup has keys in a guarded Redis database 0.
	Database *kvstore.DatabaseNumber
	// Database0, if not empty, counts in place of Head.RedisDatabase0.
	Database0 string
	// Replace also replaces the values of keys that differ from the backup.
	Replace bool
	// DryRun only counts.
	DryRun bool
	// SkipGuarded leaves out guarded keys, and does not raise their versions.
	SkipGuarded bool
	// Unordered says that the records of WriteRecords are not in the order of a backup.
	Unordered bool
	// Progress is called often, from several goroutines. total is 0 if it is not known.
	Progress func(keys uint64, read, total int64)
}

// Restoration is the result of Restore.
type Restoration struct {
	Restored
	// Different is the number of present keys that differ from the backup. DifferentKeys may have only some of them.
	Different  uint64 `json:"different"`
	MoreFailed int    `json:"more_failed,omitzero"` // keys that are not listed
	Damages           // parts of the backup that are missing
	// Partial means that the backup was read from too few filled owners, so that it may lack keys or have old values.
	Partial bool `json:"partial,omitzero"`
	// Datacentre is the one that was used. It is empty if all nodes share one set of replicas.
	Datacentre string `json:"datacentre,omitempty"`
}

// batch has the records of a request.
type batch struct {
	records []Record
	// unsure is how many of them, at most, an earlier request may have written. They did not exist before, so
	// they count as written if they exist now.
	unsure uint64
}

// restoring is a running restoration.
type restoring struct {
	*RestoreOptions
	codec *Codec
	only  *kvstore.Database // the stored database for RestoreOptions.Database

	mu     sync.Mutex // guards the fields below
	result Restoration
	read   int64 // bytes of the backup
	total  int64
}

func newRestoring(o *RestoreOptions) *restoring {
	return &restoring{RestoreOptions: o, codec: NewCodec(maxSectionBytes), result: Restoration{Datacentre: o.Nodes.datacentre}}
}

// selects reports whether a record is to be restored.
func (r *restoring) selects(rec *Record) bool {
	return r.selectsDatabase(rec.Database) && bytes.HasPrefix(rec.Key.Name(), r.Prefix)
}

func (r *restoring) selectsDatabase(database kvstore.Database) bool {
	otherDatabase := r.only != nil && database != *r.only
	skipped := r.SkipGuarded && !database.IsOrdinary()
	return !otherDatabase && !skipped
}

// Restore writes the keys of a backup into a cluster. It reads around damaged parts. The result counts what
// was done, also after an error.
func Restore(ctx context.Context, o *RestoreOptions) (*Restoration, error) {
	r := newRestoring(o)
	r.result.Failed, r.result.Damage = []FailedKey{}, []Damage{}
	if len(o.Paths) == 0 {
		return &r.result, r.restoreStream(ctx)
	}
	files, err := openWhole(r.codec, o.Paths)
	if err != nil {
		return &r.result, invalid(err)
	}
	hasGuardedZero := slices.ContainsFunc(files, func(f *file) bool { return f.GuardedZero > 0 })
	if err := r.prepareDatabase0(&files[len(files)-1].Head, hasGuardedZero); err != nil {
		return &r.result, errors.Join(err, files.close())
	}
	for _, f := range files {
		r.total += f.Bytes
	}
	if files[len(files)-1].Partial > 0 { // see Report.MayBeIncomplete
		r.warnOfPartial()
	}
	if err = r.raiseVersions(ctx, files[0].Cluster, files.highestVersion()); err == nil {
		err = share(ctx, o.Nodes, o.Nodes.writers(), r.interleaved(files), r.write)
	}
	return &r.result, errors.Join(err, files.close())
}

// interleaved returns the batches of a chain from several parts of the ring in turn. A large partition has hundreds of
// batches, and only its owners would work meanwhile.
func (r *restoring) interleaved(files chain) iter.Seq[batch] {
	return func(yield func(batch) bool) {
		partitions := files[0].Partitions
		parts := make([]func() (batch, bool), max(1, min(len(r.Nodes.all), maxWriters, maxOpenBlocks/len(files))))
		for i := range parts {
			next, stop := iter.Pull(r.batches(r.merged(files, i*partitions/len(parts), (i+1)*partitions/len(parts))))
			defer stop()
			parts[i] = next
		}
		for len(parts) > 0 {
			next := parts[0]
			parts = parts[1:]
			if b, ok := next(); ok {
				if !yield(b) {
					return
				}
				parts = append(parts, next)
			}
		}
	}
}

// merged returns the newest records that a chain has in the partitions [from, to).
func (r *restoring) merged(files chain, from, to int) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for p := ring.Partition(from); int(p) < to; p++ {
			records := files.records(p, Name{}, false, r.addDamage)
			for rec, ok := records.next(); ok; rec, ok = records.next() {
				if !yield(rec) {
					return
				}
			}
			for _, f := range files {
				for _, at := range f.part(p) {
					r.addRead(int64(at.size))
				}
			}
		}
	}
}

// warnOfPartial tells the user once that the backup may be incomplete.
func (r *restoring) warnOfPartial() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.result.Partial {
		r.result.Partial = true
		r.Nodes.tell("warning: " + PartialWarning)
	}
}

func (r *restoring) addDamage(d Damage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.add(d)
}

// addRead counts bytes that were read, and returns the number before.
func (r *restoring) addRead(n int64) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.read += n
	return r.read - n
}

// batches groups the records that are to be restored.
func (r *restoring) batches(records iter.Seq[Record]) iter.Seq[batch] {
	return func(yield func(batch) bool) {
		var next []Record
		size, maxKeys, maxBytes := 0, maxBatchKeys, maxBatchBytes
		if r.Unordered {
			maxKeys, maxBytes = maxUnorderedKeys, maxUnorderedBytes
		}
		for rec := range records {
			if !r.selects(&rec) {
				continue
			}
			if r.Nodes.format < core.FormatInsertionOrder { // a node of an older release would store a hash that it cannot read
				rec = rec.WithoutInsertionOrder()
			}
			n := rec.Size() + rec.Key.Len()
			if len(next) == maxKeys || len(next) > 0 && size+n > maxBytes {
				if !yield(batch{records: next}) {
					return
				}
				next, size = nil, 0
			}
			next, size = append(next, rec), size+n
		}
		if len(next) > 0 {
			yield(batch{records: next})
		}
	}
}

// write has a node write records. The batch then has those that another node may still write.
func (r *restoring) write(ctx context.Context, addr string, b *batch) error {
	done, err := r.send(ctx, addr, b.records)
	if refused, ok := errors.AsType[*answerError](err); ok && len(b.records) == 1 && refused.code == contract.CodeTooLarge.String() {
		r.count(&Restored{}, 0, []FailedKey{NewFailedKey(b.records[0].Name(), refused.code, refused.message)})
		return nil
	}
	if err != nil {
		return err
	}
	return r.sort(addr, b, done, findDifferent(b.records, done))
}

// send sends records to a node, and returns its answer.
func (r *restoring) send(ctx context.Context, addr string, records []Record) (*Restored, error) {
	query := url.Values{}
	if r.Replace {
		query.Set("replace", "true")
	}
	if r.DryRun {
		query.Set("dry_run", "true")
	}
	answer, err := r.Nodes.ask(ctx, addr, RestorePath, query, r.Prefix, r.codec.AppendBlock(nil, &Block{Records: records}))
	if err != nil {
		return nil, err
	}
	var done Restored
	err = json.NewDecoder(answer.Body).Decode(&done)
	if err := errors.Join(err, answer.Body.Close()); err != nil {
		return nil, fmt.Errorf("%s: the answer cannot be read: %w", addr, noEOF(err))
	}
	return &done, nil
}

// sort counts an answer, and keeps the records that have failed for a reason that may pass.
func (r *restoring) sort(addr string, b *batch, done *Restored, different uint64) error {
	late := min(b.unsure, done.Present-different)
	done.Written, done.Present, b.unsure = done.Written+late, done.Present-late, b.unsure-late
	var failed []FailedKey
	again := make(map[string]bool)
	var why *answerError
	for _, f := range done.Failed {
		if isFaultOfKey(f.Code) {
			failed = append(failed, f)
			continue
		}
		again[f.Name().ID()] = true
		if f.Outcome == clientop.Unknown.String() {
			b.unsure++
		}
		if why == nil || isFinal(&answerError{code: f.Code}) {
			why = &answerError{addr, f.Code, f.Message}
		}
	}
	if len(again) < len(b.records) {
		r.Nodes.noteSuccess()
	}
	r.count(done, different, failed)
	if why == nil {
		return nil
	}
	b.records = slices.DeleteFunc(slices.Clone(b.records), func(rec Record) bool { return !again[rec.Name().ID()] })
	b.unsure = min(b.unsure, uint64(len(b.records)))
	return why
}

// isFaultOfKey reports whether a key cannot be written, although others can.
func isFaultOfKey(code string) bool {
	return slices.Contains([]contract.Code{
		contract.CodeInvalidRequest, contract.CodeTooLarge, contract.CodeTooManySiblings, contract.CodeSetTooLarge, contract.CodeClockTooLong,
	}, contract.CodeNamed(code))
}

// count adds an answer of a node to the result.
func (r *restoring) count(done *Restored, different uint64, failed []FailedKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := &r.result
	all.Written += done.Written
	all.Present += done.Present
	all.Expired += done.Expired
	all.Different += different
	all.DifferentKeys = append(all.DifferentKeys, done.DifferentKeys[:min(len(done.DifferentKeys), MaxFailed-len(all.DifferentKeys))]...)
	room := min(len(failed), MaxFailed-len(all.Failed))
	all.Failed = append(all.Failed, failed[:room]...)
	all.MoreFailed += len(failed) - room
	r.Progress(all.Written+all.Present+all.Expired, r.read, r.total)
}
