package rules

import (
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A cursor is base64url without padding of these parts:
//
//	format    1 byte; its high four bits are the database of the key, modulo 16; cursorAtRow or cursorSearching for a row
//	position  8 bytes, big endian: the first one of the partition, or that of the key
//	key       the last one that was read; none: the partition was not begun
//	checksum  4 bytes: xxhash of all this and the prefix, plus the database of the list; inverted in a list of collections
//
// It is valid for ever, because the number of partitions and the positions of keys never change.
const (
	cursorFormat    = 1
	cursorAtRow     = 2
	cursorSearching = 3 // see mark.searching
	cursorHead      = 1 + 8
	cursorTail      = 4

	databaseShift = 4 // in the first byte
)

// cursor returns the place as a text for clients.
func (p place) cursor(l *ring.Layout, q *KeysQuery) string {
	at, _ := l.Range(p.partition)
	if !p.after.IsZero() {
		at = p.after.Position()
	}
	b := binary.BigEndian.AppendUint64([]byte{cursorFormat | byte(p.database)<<databaseShift}, uint64(at))
	if b = append(b, p.after.Bytes()...); p.after.IsRow() {
		b[0] = cursorAtRow
	}
	if p.searching {
		b[0] = cursorSearching
	}
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, cursorSum(b, q)))
}

func cursorSum(body []byte, q *KeysQuery) uint32 {
	d := xxhash.New()
	_, _ = d.Write(body) // never fails
	_, _ = d.Write(q.Prefix)
	if q.Collections {
		return ^uint32(d.Sum64())
	}
	return uint32(d.Sum64()) + uint32(q.Database)
}

// isAtRow reports whether the key of a cursor with this first byte is a row.
func isAtRow(format byte) bool { return format == cursorAtRow || format == cursorSearching }

// decodeCursor returns the parts of a cursor. ok is false if it is malformed. The checksum is not checked.
func decodeCursor(text string) (body []byte, sum uint32, ok bool) {
	text = strings.TrimSpace(text)
	if len(text) > base64.RawURLEncoding.EncodedLen(cursorHead+id.MaxKeyBytes+cursorTail) {
		return nil, 0, false
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(b) < cursorHead+cursorTail || b[0]&(1<<databaseShift-1) != cursorFormat && !isAtRow(b[0]) {
		return nil, 0, false
	}
	n := len(b) - cursorTail
	return b[:n], binary.BigEndian.Uint32(b[n:]), true
}

// parseCursor returns the place of a query's cursor, or a *Refused. An empty cursor is the beginning.
func parseCursor(q *KeysQuery, l *ring.Layout) (place, error) {
	if q.Cursor == "" {
		return place{}, nil
	}
	damaged := Invalidf("the cursor is damaged, or belongs to another prefix or database; use it as it was returned, with the same prefix")
	body, sum, ok := decodeCursor(q.Cursor)
	if !ok || cursorSum(body, q) != sum {
		return place{}, damaged
	}
	at := ring.Position(binary.BigEndian.Uint64(body[1:]))
	p := place{partition: l.At(at)}
	if key := body[cursorHead:]; len(key) > 0 {
		after, err := kvstore.ParseKeyOrRow(key, isAtRow(body[0]))
		p.mark = mark{after: after, database: kvstore.Database(body[0] >> databaseShift), searching: body[0] == cursorSearching}
		if p.database == 0 && !q.Database.IsOrdinary() {
			p.database = kvstore.GuardedZero
		}
		if err != nil || p.after.Position() != at || !p.belongsTo(q, l) { // a client can compute the checksum
			return place{}, damaged
		}
		return p, nil
	}
	if body[0] != cursorFormat { // only a key has a database
		return place{}, damaged
	}
	if first, _ := l.Range(p.partition); first != at {
		return place{}, Invalidf("the cursor belongs to another cluster, which has more partitions")
	}
	return p, nil
}

// belongsTo reports whether a list can have this mark. A client must not make it search a collection without the prefix.
func (m mark) belongsTo(q *KeysQuery, l *ring.Layout) bool {
	if !q.Collections {
		return !m.searching && m.database.IsOrdinary() == q.Database.IsOrdinary()
	}
	c := m.after.Collection()
	return !c.IsZero() && c.Partitions() == l.Partitions() && strings.HasPrefix(c.Name(), string(q.Prefix))
}

// CursorPosition returns the position from which on a page with this cursor has keys. inside reports whether the pages
// before it may already have some of those at this position.
func CursorPosition(cursor string) (at ring.Position, inside bool) {
	body, _, ok := decodeCursor(cursor)
	if !ok {
		return 0, false
	}
	return ring.Position(binary.BigEndian.Uint64(body[1:])), len(body) > cursorHead
}

// CursorShare returns the share of all keys that come before a cursor, or 0 if it is not known. Keys are
// spread evenly over the positions.
func CursorShare(cursor string) float64 {
	body, _, ok := decodeCursor(cursor)
	if !ok {
		return 0
	}
	return float64(binary.BigEndian.Uint64(body[1:])) / (1 << 64)
}
