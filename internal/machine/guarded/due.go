package guarded

import (
	"bytes"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// duePause is the time between two passes over the due index. While a cache has many tombstones, it is shortDuePause.
const (
	duePause      = 30 * time.Second
	shortDuePause = time.Second
)

// dueSweeper cleans up the records that the due index names, so its work does not depend on the other records. It also empties the
// partitions that this node does not own any more.
type dueSweeper struct {
	sweep
	cursor []byte        // the entry at which the present partition continues; nil: at its first one
	rested time.Duration // the part of the pause that this pass has spent between its steps
}

// restart plans a pass that starts at the first partition at a time.
func (s *dueSweeper) restart(at time.Duration) {
	s.position, s.cursor, s.next = position{partition: ring.Partition(s.m.config.Shard)}, nil, at
	s.rested = 0
}

// pause returns the time between two passes.
func (s *dueSweeper) pause() time.Duration {
	if s.m.sweepsOften() {
		return shortDuePause
	}
	return duePause
}

func (s *dueSweeper) isAtEnd() bool { return int(s.partition) >= s.m.view.Guard.Partitions() }

func (s *dueSweeper) nextPartition() {
	s.position, s.cursor = position{partition: s.partition + ring.Partition(s.m.config.Shards)}, nil
}

// tick handles the next records that are due.
func (s *dueSweeper) tick(now core.Now, out *core.Out) {
	if !s.beginStep(now, out, func() core.Prefetch { return s.prefetch(now) }) {
		return
	}
	partitions := sweepPartitions
	if out.PrefetchMode != core.PrefetchNothing {
		partitions = 1 // the prefetch covers only the present one
	}
	read := 0
	for n := 0; n < partitions && read == 0 && !s.isAtEnd(); n++ {
		if s.rank() >= 0 {
			read = s.sweepEntries(now, out)
		} else if _, _, read = s.sweepRecords(now, out); s.after.IsZero() {
			s.nextPartition()
		}
	}
	s.endStep(now, read)
	switch {
	case s.isAtEnd():
		s.restart(now.Mono + max(0, s.pause()-s.rested))
	case read == 0 && partitions == 1:
		// Even a partition without due entries costs several disk reads. Clients would notice a thousand of them in a row.
		rest := min(s.pause()/time.Duration(s.partitions()), max(0, s.pause()-s.rested))
		s.rested += rest
		s.next = now.Mono + rest
	}
}

// sweepEntries handles the next due entries of the present partition, and returns the bytes that it has read.
func (s *dueSweeper) sweepEntries(now core.Now, out *core.Out) (read int) {
	entries, next, err := scanEntries(s.m.records.base, s.dueRanges(now))
	if fail(err, out) {
		return 0
	}
	for _, entry := range entries {
		if read >= sweepBytes {
			next = entry
			break
		}
		read += len(entry) + s.handleEntry(now, entry, out)
	}
	if s.cursor = next; next == nil {
		s.nextPartition()
	}
	return read
}

// handleEntry handles the record of an entry, and returns its size.
func (s *dueSweeper) handleEntry(now core.Now, entry []byte, out *core.Out) int {
	_, key, ok := kvstore.ParseGuardedDueKey(entry)
	if !ok {
		return 0
	}
	r, _, ok := s.m.records.record(key, out)
	if ok && !bytes.Equal(entry, r.Indexed.Due.Entry(s.partition, key)) {
		// The record has changed since the scan, or the disk has lost it.
		out.Writes = append(out.Writes, kvstore.Write{Key: entry, Delete: true})
	} else if ok {
		s.handleRecord(now, key, &r, out)
	}
	return len(r.State)
}

// dueRanges returns the rest of the entries of the present partition for which it is this node's turn.
func (s *dueSweeper) dueRanges(now core.Now) (ranges []kvstore.KeyRange) {
	add := func(kind kvstore.GuardedDueKind, clock time.Duration) {
		from := kvstore.GuardedDueKey(s.partition, kind, 0, kvstore.GuardedKey{})
		to := kvstore.GuardedDueKey(s.partition, kind, int64(clock-s.turn()-keystate.DueStep), kvstore.GuardedKey{})
		if bytes.Compare(s.cursor, from) > 0 {
			from = s.cursor
		}
		if bytes.Compare(from, to) < 0 {
			ranges = append(ranges, kvstore.KeyRange{From: from, To: to})
		}
	}
	run := s.m.clockAt(now).Run
	add(kvstore.GuardedDueTTL, run-core.MaxClockError)
	if s.m.clockCode(now) == contract.CodeOK {
		add(kvstore.GuardedDueExpiry, now.Wall-core.MaxClockError)
	}
	if s.m.reachesAllOwners(s.partition) { // otherwise each pass would read all keys that were deleted during the outage
		add(kvstore.GuardedDueDeleted, run)
	}
	return ranges
}

// scanEntries returns the first entries in some ranges. next is where to continue, or nil at the end.
func scanEntries(store kvstore.Store, ranges []kvstore.KeyRange) (entries [][]byte, next []byte, err error) {
	for _, r := range ranges {
		if len(entries) > 0 {
			return entries, r.From, nil
		}
		next, err = store.Scan(r.From, r.To, sweepLimit(), func(entry, _ []byte) bool {
			entries = append(entries, entry)
			return true
		})
		if next != nil || err != nil {
			break
		}
	}
	return entries, next, err
}

func (s *dueSweeper) prefetch(now core.Now) core.Prefetch {
	switch {
	case s.isAtEnd():
		return nil
	case s.rank() < 0:
		return s.m.prefetchScan(s.partition, s.after, sweepLimit())
	}
	ranges := s.dueRanges(now)
	return s.m.prefetchRecords(s.partition).Then(func(r core.Reader) {
		entries, _, _ := scanEntries(r, ranges)
		var keys [][]byte
		for _, entry := range entries {
			if _, key, ok := kvstore.ParseGuardedDueKey(entry); ok {
				keys = append(keys, key.Data())
			}
		}
		if len(keys) > 0 {
			r.GetAll(keys, 2*sweepBytes) // the step counts only the states, which are smaller than their records
		}
	})
}
