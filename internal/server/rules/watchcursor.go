package rules

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The body of a watch's cursor has its format, the number of sources, for each its node and arrival, and the last listed sort
// key. The format 2 adds CompareAt and the exceptions of each source. Runs have 8 bytes, and other numbers and lengths are varints.
const (
	plainCursor, cursorWithExceptions = 1, 2

	sourceLags, sourceIsPartial = 1 << 0, 1 << 1

	// maxWatchCursor limits the body, so that the text has at most the 4 KiB that all releases accept.
	maxWatchCursor = 3000
)

func appendText[T ~string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func appendArrival(b []byte, a clientop.Arrival) []byte {
	return binary.AppendUvarint(binary.BigEndian.AppendUint64(b, a.Run), a.Number)
}

func readArrival(d *decode.Reader) clientop.Arrival {
	return clientop.Arrival{Run: d.BigEndian64("run"), Number: d.Uvarint(math.MaxInt64)}
}

// encodeWatchCursor returns the body of a cursor, in the oldest format that can hold it. It leaves out the standbys that do not fit.
func encodeWatchCursor(c clientop.Cursor) []byte {
	b := []byte{plainCursor, byte(len(c.Sources))}
	for _, s := range c.Sources {
		b = appendArrival(appendText(b, s.Node), s.Arrival)
	}
	b = appendText(b, c.Listed)
	if c.CompareAt <= 0 && !slices.ContainsFunc(c.Sources, func(s clientop.Source) bool { return !s.IsExact() }) {
		return b
	}
	b[0] = cursorWithExceptions
	b = binary.AppendUvarint(b, uint64(max(0, c.CompareAt)))
	for i := range c.Sources {
		b = appendExceptions(b, &c.Sources[i])
	}
	if len(b) > maxWatchCursor {
		c.Sources = c.Sources[:len(c.Sources)-1]
		return encodeWatchCursor(c)
	}
	return b
}

func appendExceptions(b []byte, s *clientop.Source) []byte {
	flags := len(b)
	b = append(b, 0)
	if s.Lags {
		b[flags] |= sourceLags
		b = appendArrival(b, s.Since)
	}
	if s.Partial {
		b[flags] |= sourceIsPartial
		b = appendText(b, s.Compared)
	}
	b = binary.AppendUvarint(binary.AppendUvarint(b, s.Reached), uint64(len(s.Differs)))
	for _, key := range s.Differs {
		b = appendText(b, key)
	}
	return b
}

func readExceptions(d *decode.Reader, s *clientop.Source) {
	flags := d.Byte("flags")
	if flags&sourceLags != 0 {
		s.Lags, s.Since = true, readArrival(d)
	}
	if flags&sourceIsPartial != 0 {
		s.Partial, s.Compared = true, d.Bytes(id.MaxSortKeyBytes)
	}
	s.Reached = d.Uvarint(math.MaxInt64)
	for range d.Uvarint(maxWatchCursor) {
		s.Differs = append(s.Differs, string(d.Bytes(id.MaxSortKeyBytes)))
	}
}

// decodeWatchCursor is the reverse of encodeWatchCursor. A cursor of a newer release is the zero one, which resets its watcher.
func decodeWatchCursor(body []byte) (c clientop.Cursor, err error) {
	d := decode.NewReader(body)
	format := d.Byte("format")
	if format > cursorWithExceptions {
		return c, nil
	}
	c.Sources = make([]clientop.Source, d.Uvarint(ring.MaxReplicas))
	for i := range c.Sources {
		c.Sources[i] = clientop.Source{Node: id.Node(d.Bytes(id.MaxNodeBytes)), Arrival: readArrival(&d)}
	}
	c.Listed = d.Bytes(id.MaxSortKeyBytes)
	if format == cursorWithExceptions {
		c.CompareAt = int64(d.Uvarint(math.MaxInt64))
		for i := range c.Sources {
			readExceptions(&d, &c.Sources[i])
		}
	}
	return c, d.End()
}

// isWithin reports whether all sort keys in a cursor have a prefix. Otherwise the watch would deliver other rows.
func isWithin(c clientop.Cursor, prefix string) bool {
	isOutside := func(key string) bool { return key == "" || !strings.HasPrefix(key, prefix) }
	for _, s := range c.Sources {
		if slices.ContainsFunc(s.Differs, isOutside) || len(s.Compared) > 0 && isOutside(string(s.Compared)) {
			return false
		}
	}
	return len(c.Listed) == 0 || !isOutside(string(c.Listed))
}
