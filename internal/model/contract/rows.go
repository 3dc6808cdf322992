package contract

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// maxCursorBytes is more than the longest cursor of a range or a watch has, as text.
	maxCursorBytes = 4 << 10
	checksumBytes  = 4
)

// What CheckRowPart checks, as errors name it.
const (
	CollectionName = "the collection name"
	SortKey        = "the sort key of the row"
)

// CheckRowPart checks the length of a collection's name, a sort key or a bound of a range. The error is for a length above the
// limit unless n is 0.
func CheckRowPart(what string, n, least int) error {
	const most = min(id.MaxCollectionBytes, id.MaxSortKeyBytes)
	if n < least {
		return fmt.Errorf("%s is empty; it must have %d to %d bytes", what, least, most)
	}
	if n > most {
		return fmt.Errorf("%s has %d bytes; at most %d are allowed", what, n, most)
	}
	return nil
}

// RangeScope returns what the cursors of a range are valid for. The body of such a cursor is the last sort key that was read.
func RangeScope(collection string, reverse bool) string {
	if reverse {
		return "<" + collection
	}
	return ">" + collection
}

// EncodeCursor returns the cursor of a range or a watch: base64url of its body and a checksum, which also covers what it is
// valid for.
func EncodeCursor(body []byte, scope string) string {
	sum := uint32(xxhash.Sum64(body) ^ xxhash.Sum64String(scope))
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(slices.Clip(body), sum))
}

// DecodeCursor is the reverse of EncodeCursor.
func DecodeCursor(cursor, scope string) (body []byte, ok bool) {
	if cursor = strings.TrimSpace(cursor); len(cursor) > maxCursorBytes {
		return nil, false
	}
	b, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil || len(b) < checksumBytes {
		return nil, false
	}
	body = b[:len(b)-checksumBytes]
	return body, EncodeCursor(body, scope) == cursor
}
