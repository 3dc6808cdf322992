package kinds

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Unknown stands for a count or time that a group or consumer does not have.
const Unknown = -1

// Group is a consumer group of a stream.
type Group struct {
	Name   []byte
	LastID StreamID // of the entries that were delivered
	Read   int64    // the number of entries up to LastID that were ever added, or Unknown
}

// Consumer is a member of a group. Its times are Unix milliseconds.
type Consumer struct {
	Name   []byte
	Seen   int64 // when it has last asked for entries
	Active int64 // when it has last got one, or Unknown
}

// Pending is an entry that was delivered to a group, and not acknowledged. The entry itself may be gone.
type Pending struct {
	ID         StreamID
	Consumer   []byte
	Delivered  int64 // Unix milliseconds
	Deliveries int64
}

// inGroup returns the prefix of a group's rows of one kind.
func inGroup(kind byte, group []byte) []byte { return slices.Clip(appendStrings([]byte{kind}, group)) }

// rowsBetween returns the results of parse for the rows from one rank up to, but not including, another.
func rowsBetween[T any](s *StoredStream, first, end int, parse func(types.Field) T) iter.Seq[T] {
	return func(yield func(T) bool) {
		for rank := first; rank < end; rank++ {
			if !yield(parse(s.rows.at(rank))) {
				return
			}
		}
	}
}

// findRow returns the result of parse for the row with a name.
func findRow[T any](s *StoredStream, name []byte, parse func(types.Field) T) (result T, found bool) {
	rank, found := s.rows.search(name)
	if found {
		result = parse(s.rows.at(rank))
	}
	return result, found
}

func groupName(name []byte) []byte { return append([]byte{groupRow}, name...) }

func (s *StoredStream) parseGroup(row types.Field) (g Group) {
	s.parse(row.Value, func(r *decode.Reader) { g = Group{Name: row.Name[1:], LastID: readStreamID(r), Read: r.Varint()} })
	return g
}

// Groups returns the groups in the order of their names.
func (s *StoredStream) Groups() iter.Seq[Group] {
	first, end := s.ranksWith(groupRow)
	return rowsBetween(s, first, end, s.parseGroup)
}

// Group returns the group with a name.
func (s *StoredStream) Group(name []byte) (g Group, found bool) {
	return findRow(s, groupName(name), s.parseGroup)
}

// PutGroup adds or replaces a group. Its consumers and pending entries stay.
func (s *StoredStream) PutGroup(g Group) {
	s.rows.put(types.Field{Name: groupName(g.Name), Value: binary.AppendVarint(g.LastID.appendTo(nil), g.Read)})
}

// RemoveGroup removes a group with its consumers and pending entries, and reports whether it has existed.
func (s *StoredStream) RemoveGroup(name []byte) bool {
	s.rows.removeBetween(s.ranksWith(inGroup(consumerRow, name)...))
	s.rows.removeBetween(s.ranksWith(inGroup(pendingRow, name)...))
	return s.rows.remove(groupName(name)) > 0
}

// consumerParser returns the parser of the consumer rows with a prefix.
func (s *StoredStream) consumerParser(prefix []byte) func(types.Field) Consumer {
	return func(row types.Field) (c Consumer) {
		name := row.Name[min(len(prefix), len(row.Name)):]
		s.parse(row.Value, func(r *decode.Reader) { c = Consumer{Name: name, Seen: r.Varint(), Active: r.Varint()} })
		return c
	}
}

// Consumers returns the consumers of a group in the order of their names.
func (s *StoredStream) Consumers(group []byte) iter.Seq[Consumer] {
	prefix := inGroup(consumerRow, group)
	first, end := s.ranksWith(prefix...)
	return rowsBetween(s, first, end, s.consumerParser(prefix))
}

// Consumer returns the consumer with a name.
func (s *StoredStream) Consumer(group, name []byte) (c Consumer, found bool) {
	prefix := inGroup(consumerRow, group)
	return findRow(s, append(prefix, name...), s.consumerParser(prefix))
}

// PutConsumers adds or replaces consumers with different names.
func (s *StoredStream) PutConsumers(group []byte, consumers ...Consumer) {
	prefix, rows := inGroup(consumerRow, group), make([]types.Field, len(consumers))
	for i, c := range consumers {
		rows[i] = types.Field{Name: slices.Concat(prefix, c.Name), Value: binary.AppendVarint(binary.AppendVarint(nil, c.Seen), c.Active)}
	}
	s.rows.put(rows...)
}

// RemoveConsumer removes a consumer, but not its pending entries.
func (s *StoredStream) RemoveConsumer(group, name []byte) {
	s.rows.remove(slices.Concat(inGroup(consumerRow, group), name))
}

func (s *StoredStream) parsePending(row types.Field) (p Pending) {
	s.parse(row.Value, func(r *decode.Reader) {
		p = Pending{ID: s.idOf(row), Delivered: r.Varint(), Deliveries: r.Varint(), Consumer: r.Bytes(uint64(len(row.Value)))}
	})
	return p
}

// PendingFrom returns the pending entries of a group from an ID on.
func (s *StoredStream) PendingFrom(group []byte, id StreamID) iter.Seq[Pending] {
	prefix := inGroup(pendingRow, group)
	first, _ := s.rows.search(id.appendTo(prefix))
	_, end := s.ranksWith(prefix...)
	return rowsBetween(s, first, end, s.parsePending)
}

// CountPending returns the number of a group's pending entries.
func (s *StoredStream) CountPending(group []byte) int {
	first, end := s.ranksWith(inGroup(pendingRow, group)...)
	return end - first
}

// Pending returns the pending entry with an ID.
func (s *StoredStream) Pending(group []byte, id StreamID) (p Pending, found bool) {
	return findRow(s, id.appendTo(inGroup(pendingRow, group)), s.parsePending)
}

// PutPending adds or replaces pending entries with different IDs.
func (s *StoredStream) PutPending(group []byte, pending ...Pending) {
	prefix, rows := inGroup(pendingRow, group), make([]types.Field, len(pending))
	for i, p := range pending {
		value := binary.AppendVarint(binary.AppendVarint(nil, p.Delivered), p.Deliveries)
		rows[i] = types.Field{Name: p.ID.appendTo(prefix), Value: appendStrings(value, p.Consumer)}
	}
	s.rows.put(rows...)
}

// RemovePending removes the pending entries with some IDs, and returns how many there were.
func (s *StoredStream) RemovePending(group []byte, ids ...StreamID) int {
	prefix, names := inGroup(pendingRow, group), make([][]byte, len(ids))
	for i, id := range ids {
		names[i] = id.appendTo(prefix)
	}
	return s.rows.remove(names...)
}

// PendingByConsumer returns the pending entries of each consumer of a group that has any.
func (s *StoredStream) PendingByConsumer(group []byte) map[string][]Pending {
	all := map[string][]Pending{}
	for p := range s.PendingFrom(group, StreamID{}) {
		all[string(p.Consumer)] = append(all[string(p.Consumer)], p)
	}
	return all
}
