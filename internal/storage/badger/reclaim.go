package badger

import (
	"errors"
	"fmt"
)

const (
	// A disk that is low on space is compacted when writes may have freed 1/reclaimShare of the store, and at least minReclaimBytes.
	// The compaction rewrites all tables.
	reclaimShare    = 16
	minReclaimBytes = 4 << 20

	// flushKey is written only to be dropped again. Like sweptKey, it does not begin with keyPrefix.
	flushKey = "flush"
)

// mustReclaim reports whether the disk is low on space, and a compaction would be worth its cost.
func (c *collector) mustReclaim() bool {
	freed := c.library.freed.Load()
	return freed >= minReclaimBytes && c.lowOnSpace() && freed >= c.library.Stats().DiskBytes/reclaimShare
}

// reclaim returns the space of deleted data at once. badger finds garbage only in compactions, and begins one only after many
// writes, which a full node does not accept.
func (c *collector) reclaim() error {
	l := c.library
	if checkSpace(l.disk, l.dir, 0) != nil || !c.admit.Step(0, c.stop) {
		return nil //nolint:nilerr // the next transaction reports the full disk
	}
	l.freed.Store(0)
	if err := l.flushMemTables(); err != nil {
		return fmt.Errorf("flushing the memtables: %w", err)
	}
	if err := l.db.Flatten(1); err != nil {
		return fmt.Errorf("compacting the tables: %w", err)
	}
	return errors.Join(c.collect(), c.sweep())
}

// flushMemTables writes the memtables to tables. badger offers this only as a part of dropping a prefix that has a key.
func (l *library) flushMemTables() error {
	l.applyMu.Lock() // badger would refuse transactions meanwhile
	defer l.applyMu.Unlock()
	ts := l.timestamps.next()
	txn := l.db.NewTransactionAt(l.timestamps.now(), true)
	defer txn.Discard()
	if err := errors.Join(txn.Set([]byte(sweptKey), nil), txn.Set([]byte(flushKey), nil)); err != nil {
		return err
	}
	if err := txn.CommitAt(ts, nil); err != nil {
		return err
	}
	l.timestamps.advance(ts)
	if err := l.db.DropPrefix([]byte(flushKey)); err != nil {
		return err
	}
	return l.syncNewLogs()
}
