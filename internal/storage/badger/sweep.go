package badger

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	badger "github.com/dgraph-io/badger/v4"
)

const (
	// sweepEntries and sweepBytes limit one step of a sweep, so that it takes a few
	// milliseconds and its deletes fit into a transaction.
	sweepEntries = 4096
	sweepBytes   = 1 << 20
	// sweepShare is the inverse of the share of tombstones from which a sweep starts. A
	// sweep reads all keys.
	sweepShare = 8
)

// tombstone is an entry that marks its key as deleted.
type tombstone struct {
	key     []byte // as badger stores it
	version uint64
}

// sweep deletes the keys in badger whose tombstone is their only entry. See "Deletions"
// in the package documentation.
func (c *collector) sweep() error {
	before := c.library.tombstones.Load()
	if before*sweepShare < c.entries {
		return nil
	}
	var entries, left int64
	var from []byte
	for cost := int64(0); ; {
		if !c.admit.Step(int(cost), c.stop) {
			return nil
		}
		s, err := c.library.scanTombstones(from)
		if err != nil {
			return err
		}
		dropped, err := c.library.deleteTombstoned(s.obsolete)
		if err != nil {
			return err
		}
		entries += s.entries
		left += s.tombstones - dropped
		if from, cost = s.next, s.bytes; from == nil {
			break
		}
	}
	c.entries = entries
	c.library.tombstones.Add(left - before)
	return nil
}

// sweepStep is the result of one step of a sweep.
type sweepStep struct {
	entries, bytes, tombstones int64
	obsolete                   []tombstone // tombstones that are the only entry of their key
	next                       []byte      // key at which the next step begins; nil at the end
}

// scanTombstones reads the entries of all versions, beginning with the key from.
func (l *library) scanTombstones(from []byte) (s sweepStep, err error) {
	txn := l.db.NewTransactionAt(math.MaxUint64, false)
	defer txn.Discard()
	o := badger.DefaultIteratorOptions
	o.PrefetchValues = false
	o.AllVersions = true
	iter := txn.NewIterator(o)
	defer iter.Close()
	if from == nil {
		from = toBadgerKey(nil)
	}
	var key []byte // key of the current entries, which come newest first
	marked := false
	for iter.Seek(from); iter.Valid(); iter.Next() {
		item := iter.Item()
		if item.Key()[0] != keyPrefix {
			break
		}
		is := item.UserMeta() == tombstoneMeta && !item.IsDeletedOrExpired()
		switch {
		case !bytes.Equal(item.Key(), key):
			if s.entries >= sweepEntries || s.bytes >= sweepBytes {
				s.next = item.KeyCopy(nil)
				return s, l.log.err()
			}
			key = item.KeyCopy(key)
			if marked = is; is {
				s.obsolete = append(s.obsolete, tombstone{bytes.Clone(key), item.Version()})
			}
		case marked && !is: // the tombstone has an older value
			s.obsolete = s.obsolete[:len(s.obsolete)-1]
			marked = false
		}
		if is {
			s.tombstones++
		}
		s.entries++
		s.bytes += item.KeySize() // the scan does not read the value log
		if v := item.ValueSize(); v < valueThreshold {
			s.bytes += v
		}
	}
	return s, l.log.err()
}

// sweptKey is written with each transaction of deletes. Compactions drop deletes, and a start would miss a transaction of which
// no entry is left. It does not begin with keyPrefix, so reads ignore it.
const sweptKey = "swept"

// deleteTombstoned deletes keys in badger if their newest entry is still the given
// tombstone. It returns the number of deleted keys. If a transaction or the disk is
// full, the rest waits for the next sweep.
func (l *library) deleteTombstoned(marks []tombstone) (dropped int64, err error) {
	if len(marks) == 0 || checkSpace(l.disk, l.dir, 0) != nil {
		return 0, nil
	}
	l.applyMu.Lock()
	defer l.applyMu.Unlock()
	ts := l.timestamps.next()
	txn := l.db.NewTransactionAt(l.timestamps.now(), true)
	defer txn.Discard()
	if err := txn.Set([]byte(sweptKey), nil); err != nil {
		return 0, fmt.Errorf("removing tombstones: %w", err)
	}
	for _, m := range marks {
		item, err := txn.Get(m.key)
		if errors.Is(err, badger.ErrKeyNotFound) || err == nil && item.Version() != m.version {
			continue
		}
		if err == nil {
			err = txn.Delete(m.key)
		}
		if errors.Is(err, badger.ErrTxnTooBig) {
			break
		}
		if err != nil {
			return 0, fmt.Errorf("removing tombstones: %w", err)
		}
		dropped++
	}
	if dropped == 0 {
		return 0, nil
	}
	if err := txn.CommitAt(ts, nil); err != nil {
		return 0, fmt.Errorf("removing tombstones: %w", err)
	}
	l.timestamps.advance(ts)
	return dropped, l.syncNewLogs()
}
