package jsonl

import (
	"encoding/json"
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// streamJSON is a stream as it is exported. Its times are Unix milliseconds, as in the replies of XINFO.
type streamJSON struct {
	Entries    []entryJSON    `json:"entries,omitempty"`
	LastID     kinds.StreamID `json:"last_id"`
	MaxDeleted kinds.StreamID `json:"max_deleted_id,omitzero"`
	Added      int64          `json:"entries_added"`
	Groups     []groupJSON    `json:"groups,omitempty"`
}

type entryJSON struct {
	ID           kinds.StreamID `json:"id"`
	Fields       []string       `json:"fields,omitempty"` // not an object, because names may repeat
	FieldsBase64 [][]byte       `json:"fields_base64,omitempty"`
}

type nameJSON struct {
	Name       string `json:"name,omitempty"`
	NameBase64 []byte `json:"name_base64,omitempty"`
}

type groupJSON struct {
	nameJSON
	LastID    kinds.StreamID `json:"last_id"`
	Read      *int64         `json:"entries_read,omitempty"`
	Consumers []consumerJSON `json:"consumers,omitempty"`
}

type consumerJSON struct {
	nameJSON
	Seen    int64         `json:"seen"`
	Active  *int64        `json:"active,omitempty"`
	Pending []pendingJSON `json:"pending,omitempty"`
}

type pendingJSON struct {
	ID         kinds.StreamID `json:"id"`
	Delivered  int64          `json:"delivered"`
	Deliveries int64          `json:"deliveries"`
}

func nameOf(name []byte) (n nameJSON) {
	n.Name, n.NameBase64 = backup.TextOrBytes(name)
	return n
}

// ifKnown returns nil for kinds.Unknown.
func ifKnown(n int64) *int64 {
	if n == kinds.Unknown {
		return nil
	}
	return &n
}

// fillStream sets c to a stored stream.
func (c *content) fillStream(data []byte) error {
	s, err := kinds.OpenStream(data)
	if err != nil {
		return err
	}
	c.Stream = &streamJSON{LastID: s.LastID, MaxDeleted: s.MaxDeleted, Added: s.Added}
	for rank := range s.Len() {
		stored := s.Entry(rank)
		e := entryJSON{ID: stored.ID}
		e.Fields, e.FieldsBase64 = textsOrBytes(stored.Fields)
		c.Stream.Entries = append(c.Stream.Entries, e)
	}
	for g := range s.Groups() {
		c.Stream.Groups = append(c.Stream.Groups, groupJSON{nameOf(g.Name), g.LastID, ifKnown(g.Read), consumersOf(s, g.Name)})
	}
	return s.Err()
}

func consumersOf(s *kinds.StoredStream, group []byte) (all []consumerJSON) {
	byConsumer := s.PendingByConsumer(group)
	for c := range s.Consumers(group) {
		var pending []pendingJSON
		for _, p := range byConsumer[string(c.Name)] {
			pending = append(pending, pendingJSON{p.ID, p.Delivered, p.Deliveries})
		}
		all = append(all, consumerJSON{nameOf(c.Name), c.Seen, ifKnown(c.Active), pending})
	}
	return all
}

// maxStreamParts limits the entries, groups, consumers and pending entries of a stream together. More cannot fit into a key.
const maxStreamParts = clientop.MaxGuardedBytes / 16

// streamParser reads the field stream.
type streamParser struct {
	*parser
	stream  *kinds.StoredStream
	entries []kinds.StreamEntry
	parts   int
}

// parsedGroup is a group with the rows that belong to it.
type parsedGroup struct {
	kinds.Group
	consumers []kinds.Consumer
	pending   []kinds.Pending
}

// readStream reads the field stream. Only the entries are needed, because the other fields have defaults.
func (p *parser) readStream(first json.Token) {
	s := &streamParser{parser: p, stream: kinds.NewStream()}
	head := &s.stream.StreamHead
	p.object("stream", first, func(name string, token json.Token) {
		switch name {
		case "entries":
			s.array(name, token, s.readEntry)
		case "groups":
			s.array(name, token, s.readGroup)
		case "last_id":
			head.LastID = s.id(name, token)
		case "max_deleted_id":
			head.MaxDeleted = s.id(name, token)
		case "entries_added":
			head.Added = s.count(name, token)
		default:
			s.failf("the stream has the field %s; use entries, groups, last_id, max_deleted_id and entries_added", quote(name))
		}
	})
	// XADD relies on these bounds, and a user may have added entries to an exported line.
	for _, id := range []kinds.StreamID{head.MaxDeleted, s.lastEntry()} {
		if head.LastID.Before(id) {
			head.LastID = id
		}
	}
	head.Added = max(head.Added, int64(len(s.entries)))
	if p.err == nil {
		s.stream.PutEntries(s.entries...)
		p.own.Type, p.own.Data = kinds.Stream.Type(), s.stream.Encode()
	}
}

func (s *streamParser) lastEntry() (id kinds.StreamID) {
	if len(s.entries) > 0 {
		id = s.entries[len(s.entries)-1].ID
	}
	return id
}

// readPart reads an object. read reports whether it knows a field, and known names those fields.
func (s *streamParser) readPart(what, known string, first json.Token, read func(name string, token json.Token) bool) {
	if s.parts++; s.parts > maxStreamParts {
		s.failf("the stream has more than %d entries, groups, consumers and pending entries; use several keys", maxStreamParts)
	}
	s.object(what, first, func(name string, token json.Token) {
		if token != nil && !read(name, token) {
			s.failf("%s has the field %s; use %s", what, quote(name), known)
		}
	})
}

func (s *streamParser) id(field string, token json.Token) kinds.StreamID {
	text := s.text(field, token)
	id, ok := kinds.ParseStreamID(text, 0)
	if !ok {
		s.failf(`%s is %s; it must be a stream ID, such as "1700000000000-0"`, field, quote(text))
	}
	return id
}

func (s *streamParser) count(field string, token json.Token) int64 {
	return int64(s.number(field, token, math.MaxInt64))
}

func (s *streamParser) readEntry(first json.Token) {
	var e kinds.StreamEntry
	s.readPart("an entry", "id and fields", first, func(name string, token json.Token) bool {
		switch name {
		case "id":
			e.ID = s.id(name, token)
		case "fields", "fields_base64":
			e.Fields = s.readStrings(name, token)
		default:
			return false
		}
		return true
	})
	switch {
	case !s.lastEntry().Before(e.ID):
		s.failf("an entry has the id %v; each needs a higher one than the entry before it, and than 0-0", e.ID)
	case len(e.Fields) == 0 || len(e.Fields)%2 != 0:
		s.failf(`the entry %v must have fields with names and values in turns, such as ["size","2","color","red"]`, e.ID)
	}
	s.entries = append(s.entries, e)
}

func (s *streamParser) readGroup(first json.Token) {
	g := parsedGroup{Read: kinds.Unknown}
	s.readPart("a group", "name, last_id, entries_read and consumers", first, func(name string, token json.Token) bool {
		switch name {
		case "name", "name_base64":
			g.Name = s.bytes(name, token)
		case "last_id":
			g.LastID = s.id(name, token)
		case "entries_read":
			g.Read = s.count(name, token)
		case "consumers":
			s.array(name, token, func(first json.Token) { s.readConsumer(&g, first) })
		default:
			return false
		}
		return true
	})
	_, isRepeated := s.stream.Group(g.Name)
	switch {
	case isRepeated:
		s.failf("the group %s occurs twice", quote(string(g.Name)))
	case hasRepeats(g.consumers, func(c kinds.Consumer) string { return string(c.Name) }):
		s.failf("a consumer occurs twice in the group %s", quote(string(g.Name)))
	case hasRepeats(g.pending, func(p kinds.Pending) kinds.StreamID { return p.ID }):
		s.failf("an entry is pending twice in the group %s", quote(string(g.Name)))
	default:
		s.stream.PutGroup(g.Group)
		s.stream.PutConsumers(g.Name, g.consumers...)
		s.stream.PutPending(g.Name, g.pending...)
	}
}

// hasRepeats reports whether two items have the same name.
func hasRepeats[T any, Name comparable](items []T, nameOf func(T) Name) bool {
	names := make(map[Name]bool, len(items))
	for _, item := range items {
		names[nameOf(item)] = true
	}
	return len(names) < len(items)
}

func (s *streamParser) readConsumer(g *parsedGroup, first json.Token) {
	c, before := kinds.Consumer{Seen: s.now.UnixMilli(), Active: kinds.Unknown}, len(g.pending)
	s.readPart("a consumer", "name, seen, active and pending", first, func(name string, token json.Token) bool {
		switch name {
		case "name", "name_base64":
			c.Name = s.bytes(name, token)
		case "seen":
			c.Seen = s.count(name, token)
		case "active":
			c.Active = s.count(name, token)
		case "pending":
			s.array(name, token, func(first json.Token) { g.pending = append(g.pending, s.readPending(first)) })
		default:
			return false
		}
		return true
	})
	for i := before; i < len(g.pending); i++ {
		g.pending[i].Consumer = c.Name
	}
	g.consumers = append(g.consumers, c)
}

func (s *streamParser) readPending(first json.Token) kinds.Pending {
	p := kinds.Pending{Delivered: s.now.UnixMilli(), Deliveries: 1}
	s.readPart("a pending entry", "id, delivered and deliveries", first, func(name string, token json.Token) bool {
		switch name {
		case "id":
			p.ID = s.id(name, token)
		case "delivered":
			p.Delivered = s.count(name, token)
		case "deliveries":
			p.Deliveries = s.count(name, token)
		default:
			return false
		}
		return true
	})
	if p.ID.IsZero() {
		s.failf("a pending entry has no id")
	}
	return p
}
