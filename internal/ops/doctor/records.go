package doctor

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded"
	"github.com/dynamo-kv/dynamo/internal/machine/handoff"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// siblingSizes are the upper bounds of the classes in Data.Siblings.
var siblingSizes = [...]int{1, 2, 4, 8, 16, 32, 64, id.MaxSiblings} //nolint:gochecknoglobals // a constant table

// progressRecords is the number of records between two progress reports.
const progressRecords = 4096

// Pair implements storage.Examiner.
func (c *checker) Pair(key, value []byte) {
	if c.status.Records++; c.status.Records%progressRecords == 0 {
		c.progress(c.status)
	}
	if err := c.checkRecord(key, value); err != nil {
		c.addRecordDamage(key, Damage{What: err.Error(), Cost: CostStore})
	}
}

// checkRecord checks the record of a key.
func (c *checker) checkRecord(key, value []byte) error {
	partition, isTree := kvstore.TreePartition(key)
	journal, isJournal := kvstore.ParseJournalKey(key)
	switch name, isControl := kvstore.ControlName(key); {
	case kvstore.IsDataKey(key):
		return c.checkData(key, value)
	case kvstore.IsHintKey(key):
		return c.checkHint(key, value)
	case kvstore.IsTallyKey(key):
		return c.checkTally(key, value)
	case kvstore.IsDueKey(key):
		return checkDue(key)
	case kvstore.IsGuardedKey(key):
		return c.checkGuarded(kvstore.GuardedKeyAt(key), value)
	case kvstore.IsTenureKey(key):
		return guarded.CheckTenure(value)
	case kvstore.IsGuardedIndexKey(key):
		return nil // a node builds these again if it cannot use them
	case kvstore.IsReplacedKey(key):
		return nil // a node ignores what it cannot read, and removes the record
	case kvstore.IsCacheIndexKey(key):
		return guarded.CheckCacheIndex(key, value)
	case isRowIndex(key):
		return c.checkRowIndex(key, value)
	case isTree:
		c.trees[partition] = bytes.Clone(value)
		return nil
	case isJournal:
		return c.journals.Add(journal, bytes.Clone(value))
	case kvstore.IsPullKey(key):
		return handoff.CheckProgress(value)
	case kvstore.IsReleaseKey(key):
		return nil // a node ignores the entries that match no member
	case core.IsVoteClockKey(key):
		_, err := core.DecodeVoteClock(value)
		return err
	case isControl:
		c.controlRecords[name] = true
		return c.stored.Take(name, value)
	default:
		return fmt.Errorf("its type is unknown; a newer program has written it, so start that one")
	}
}

// checkKey checks the key of a data record or a hint.
func checkKey(key []byte) error {
	if len(key) < kvstore.KeyHeaderBytes {
		return fmt.Errorf("its key has %d bytes, which is too short", len(key))
	}
	client := kvstore.ClientKey(key)
	switch {
	case len(client) == 0 || len(client) > id.MaxKeyBytes:
		return fmt.Errorf("its key has %d bytes; it must have 1 to %d", len(client), id.MaxKeyBytes)
	case ring.Hash(client) != kvstore.DataPosition(key) && !kvstore.IsRowRecord(key):
		return fmt.Errorf("its position does not match the hash of its key")
	}
	return nil
}

func slotOf(key []byte) uint16 { return uint16(kvstore.DataPosition(key) >> (64 - slotBits)) }

// checkData checks a sibling set. Decoding already verifies the dots and the clock.
func (c *checker) checkData(key, value []byte) error {
	if err := checkKey(key); err != nil {
		return err
	}
	owners, set, err := replica.StoredHint(value)
	if err != nil {
		return err
	}
	if len(owners) > 0 {
		return fmt.Errorf("it has owners like a hint, but is stored as data")
	}
	c.countKey(key, value, set)
	c.noteLimits(key, set)
	s := &c.slots[slotOf(key)]
	s.keys++
	if !set.IsEmpty() {
		c.countRow(key)
		c.scratch = replica.HashInput(c.scratch[:0], kvstore.ClientKey(key), set)
		h, position := merkle.HashOf(c.scratch), uint64(kvstore.DataPosition(key))
		s.sum = s.sum.Plus(h)
		for bits := range uint8(slotBits + 1) {
			c.weighted[1<<bits+position>>(64-bits)] += merkle.CellOf(merkle.Offset(position, bits), h).Weighted
		}
	}
	return nil
}

// countKey adds a key to the report.
func (c *checker) countKey(key, value []byte, set version.Siblings) {
	d := &c.report.Data
	d.Bytes += uint64(len(key) + len(value))
	live := len(set.Live())
	d.Tombstones += uint64(len(set.Versions) - live - set.CountExpiries())
	if live == 0 {
		d.Deleted++
		return
	}
	if d.Keys++; kvstore.IsRowRecord(key) {
		d.Rows++
	}
	class := 0
	for class < len(siblingSizes)-1 && len(set.Versions)-set.CountParts() > siblingSizes[class] {
		class++
	}
	c.siblingCounts[class]++
}

// noteLimits adds a note for a sibling set that exceeds a limit. This is not damage,
// because merges are never refused.
func (c *checker) noteLimits(key []byte, set version.Siblings) {
	parts := set.CountParts()
	if over := types.FieldsOverLimit(set, 0); over > 0 {
		c.note("%s has %d members or fields; no further ones are accepted above %d", recordName(key), types.MaxFields+over, types.MaxFields)
	}
	if n := len(set.Versions) - parts; n > id.MaxSiblings {
		c.note("%s has %d siblings; puts are refused above %d, until a client resolves them", recordName(key), n, id.MaxSiblings)
	}
	if n := set.Size(); n > id.MaxSetBytes {
		c.note("%s has a sibling set of %d bytes; puts are refused above %d", recordName(key), n, id.MaxSetBytes)
	}
	typed := parts > set.CountExpiries()
	if n := set.Unused(); typed && n >= id.MaxClockEntries {
		c.note("%s has %d unused clock entries; from %d on, additions can be refused until entries are removed", recordName(key), n, id.MaxClockEntries)
	}
	if n := set.Clock.Len(); !typed && n >= id.MaxClockEntries {
		c.note("%s has a clock of %d entries; from %d on, puts that leave siblings are refused until entries are removed", recordName(key), n, id.MaxClockEntries)
	}
}

// checkHint checks a hint or a marker.
func (c *checker) checkHint(key, value []byte) error {
	if err := checkKey(key); err != nil {
		return err
	}
	owners, set, err := replica.StoredHint(value)
	if err != nil {
		return err
	}
	if len(owners) == 0 {
		return fmt.Errorf("the hint has no owner")
	}
	keeps := false
	for _, o := range owners {
		keeps = keeps || o.Data
		p := c.pending[string(o.Node)]
		if p == nil {
			p = &Pending{Target: string(o.Node)}
			c.pending[p.Target] = p
		}
		p.Keys++
		if !o.Data {
			p.Marked++
		}
	}
	if keeps == set.IsEmpty() {
		return fmt.Errorf("the hint has a sibling set without an owner for it, or an owner without a sibling set")
	}
	if keeps {
		c.countRow(key)
	}
	s := &c.slots[slotOf(key)]
	s.hints++
	s.hintBytes += uint64(len(key) + len(value))
	return nil
}

func (c *checker) checkTally(key, value []byte) error {
	records, bytes, err := replica.StoredTally(value)
	if err != nil {
		return err
	}
	c.tallies[kvstore.TallyPartition(key)] = savedTally{records, bytes}
	return nil
}

// checkDue checks an entry of the due index. One that does not belong to its record any more is no
// damage, because the node removes it when its time comes.
func checkDue(key []byte) error {
	_, kind, _, record, ok := kvstore.ParseDueKey(key)
	if !ok || kind != kvstore.DueMark && !kvstore.IsDataKey(record) && !kvstore.IsHintKey(record) {
		return fmt.Errorf("it is not a valid entry of the due index")
	}
	return nil
}

// addRecordDamage adds damage of a record. A lost data record can come from the other
// owners, and so can guarded keys, which the node copies again. A saved tree or an entry of an index is
// built again. Other records have no certain copy, so the node stops.
func (c *checker) addRecordDamage(key []byte, d Damage) {
	d.Record = recordName(key)
	data, hint := kvstore.IsDataKey(key), kvstore.IsHintKey(key)
	if (data || hint) && checkKey(key) == nil {
		k := kvstore.KeyAt(key)
		if d.Key, d.position = strconv.Quote(string(k.Name())), new(k.Position()); k.IsRow() {
			d.Row = strconv.Quote(string(k.SortKey()))
		}
	}
	if kvstore.IsGuardedKey(key) {
		k := kvstore.GuardedKeyAt(key)
		d.Key, d.Database, d.position = strconv.Quote(string(k.Bytes())), k.Database(), new(k.Position())
	}
	p, isTree := kvstore.TreePartition(key)
	if isTree {
		d.Partition = new(uint32(p))
	}
	if data && len(key) > kvstore.KeyHeaderBytes {
		c.lostSlots[slotOf(key)] = true
	}
	_, isJournal := kvstore.ParseJournalKey(key)
	c.journals.Damaged = c.journals.Damaged || isJournal
	isProgress := kvstore.IsPullKey(key) || kvstore.IsReleaseKey(key) || core.IsVoteClockKey(key)
	if kvstore.IsReplacedKey(key) || isTree || isJournal || kvstore.IsDueKey(key) || isRowIndex(key) || kvstore.IsGuardedIndexKey(key) || kvstore.IsCacheIndexKey(key) || isProgress {
		d.Cost = CostNothing
	} else if d.Cost == CostRecord && !data && !kvstore.IsGuardedKey(key) && !kvstore.IsTenureKey(key) {
		d.Cost = CostStore
	}
	if storedName, ok := kvstore.ControlName(key); ok {
		c.controlRecords[storedName] = true // it exists, although it is damaged
	}
	c.add(d)
}

// maxNameBytes limits how much of an unknown key is shown.
const maxNameBytes = 64

// recordName returns a description of a record for people.
func recordName(key []byte) string {
	partition, isTree := kvstore.TreePartition(key)
	_, isJournal := kvstore.ParseJournalKey(key)
	control, isControl := kvstore.ControlName(key)
	indexed, _, _, isIndex := kvstore.ParseRowIndexKey(key)
	switch {
	case isIndex:
		return fmt.Sprintf("the row index in partition %d", indexed)
	case kvstore.IsDataKey(key) && len(key) > kvstore.KeyHeaderBytes:
		return kvstore.KeyAt(key).Describe()
	case kvstore.IsHintKey(key) && len(key) > kvstore.KeyHeaderBytes:
		return "the hint of " + kvstore.KeyAt(key).Describe()
	case kvstore.IsTallyKey(key):
		return fmt.Sprintf("the hint tally of partition %d", kvstore.TallyPartition(key))
	case kvstore.IsDueKey(key):
		return "an entry of the due index"
	case kvstore.IsCacheIndexKey(key):
		return "a record of the cache index"
	case kvstore.IsGuardedKey(key):
		return fmt.Sprintf("the guarded key %q in database %d", kvstore.GuardedKeyAt(key).Bytes(), kvstore.GuardedKeyAt(key).Database().Number())
	case kvstore.IsTenureKey(key):
		return fmt.Sprintf("the record of the guarded keys of partition %d", binary.BigEndian.Uint32(key[1:]))
	case kvstore.IsGuardedIndexKey(key):
		return "a record in the indexes of guarded keys"
	case isTree:
		return fmt.Sprintf("the hash tree of partition %d", partition)
	case kvstore.IsReplacedKey(key):
		return "a record with the IDs of replaced writes"
	case isJournal:
		return "a record in the journal of hash trees"
	case isControl:
		return fmt.Sprintf("the control record %q", control)
	}
	return fmt.Sprintf("the record %q", key[:min(len(key), maxNameBytes)])
}
