package rules

import (
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// A cursor is base64url without padding of these parts:
//
//	format    1 byte
//	position  8 bytes, big endian: the first one of the partition, or that of the key
//	key       the last one that was read; none: the partition was not begun
//	checksum  4 bytes: xxhash of all this and the prefix
//
// It is valid for ever, because the number of partitions and the positions of keys never change.
const (
	cursorFormat = 1
	cursorHead   = 1 + 8
	cursorTail   = 4
)

// cursor returns the place as a text for clients.
func (p place) cursor(l *ring.Layout, prefix []byte) string {
	at, _ := l.Range(p.partition)
	if !p.after.IsZero() {
		at = p.after.Position()
	}
	b := binary.BigEndian.AppendUint64([]byte{cursorFormat}, uint64(at))
	b = append(b, p.after.Bytes()...)
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, cursorSum(b, prefix)))
}

func cursorSum(body, prefix []byte) uint32 {
	d := xxhash.New()
	_, _ = d.Write(body) // never fails
	_, _ = d.Write(prefix)
	return uint32(d.Sum64())
}

// decodeCursor returns the parts of a cursor. ok is false if it is malformed. The checksum is not checked.
func decodeCursor(text string) (body []byte, sum uint32, ok bool) {
	text = strings.TrimSpace(text)
	if len(text) > base64.RawURLEncoding.EncodedLen(cursorHead+id.MaxKeyBytes+cursorTail) {
		return nil, 0, false
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(b) < cursorHead+cursorTail || b[0] != cursorFormat {
		return nil, 0, false
	}
	n := len(b) - cursorTail
	return b[:n], binary.BigEndian.Uint32(b[n:]), true
}

// parseCursor returns the place of a cursor, or a *Refused. An empty cursor is the beginning.
func parseCursor(text string, prefix []byte, l *ring.Layout) (place, error) {
	if text == "" {
		return place{}, nil
	}
	damaged := Invalidf("the cursor is damaged, or belongs to another prefix; use it as it was returned, with the same prefix")
	body, sum, ok := decodeCursor(text)
	if !ok || cursorSum(body, prefix) != sum {
		return place{}, damaged
	}
	at := ring.Position(binary.BigEndian.Uint64(body[1:]))
	p := place{partition: l.At(at)}
	if key := body[cursorHead:]; len(key) > 0 {
		if p.after = core.NewKey(key); p.after.Position() != at { // a client can compute the checksum
			return place{}, damaged
		}
		return p, nil
	}
	if first, _ := l.Range(p.partition); first != at {
		return place{}, Invalidf("the cursor belongs to another cluster, which has more partitions")
	}
	return p, nil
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
