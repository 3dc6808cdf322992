package jsonl

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// maxObjectBytes limits the text of a key. It is enough for the largest one in base64. An escape counts as one byte,
	// because an export writes six for a control character.
	maxObjectBytes = id.MaxSetBytes/3*4 + 8<<20
	// maxSaved limits the bytes that do not count to those of the largest key.
	maxSaved = 5 * id.MaxSetBytes
)

// example is the simplest line.
const example = `{"key":"a","value":"b"}`

var errNotClosed = errors.New("the object is not closed, so the file may be truncated")

// objects reads JSON objects. They may span or share lines, and be the elements of arrays. Each has a json.Decoder of its own,
// because a decoder cannot continue after an error.
type objects struct {
	in      *bufio.Reader
	limit   int    // of an object, in bytes
	spare   int    // further bytes that its escapes may have
	line    uint64 // on which the latest object begins, from 1
	nth     uint64 // the latest object is the nth that begins on its line
	reached uint64 // line of the next byte
	array   uint64 // line on which the open array begins; 0: there is none
}

// newLines returns the objects of an export.
func newLines(in *bufio.Reader) *objects {
	return &objects{in: in, limit: maxObjectBytes, spare: maxSaved, reached: 1}
}

// newRecords returns plain records, which are stored with their escapes.
func newRecords(in *bufio.Reader) *objects { return &objects{in: in, limit: maxRowBytes, reached: 1} }

func (o *objects) position() (line, nth uint64) { return o.line, o.nth }

func (o *objects) next() ([]byte, error) {
	err := o.skipToObject()
	if errors.Is(err, io.EOF) {
		return nil, err
	}
	if o.line != o.reached {
		o.line, o.nth = o.reached, 0
	}
	o.nth++
	if err != nil {
		return nil, err
	}
	var object json.RawMessage
	text := &objectText{objects: o}
	err = json.NewDecoder(text).Decode(&object)
	if _, isInvalid := errors.AsType[*json.SyntaxError](err); !isInvalid {
		return object, err
	}
	err = fmt.Errorf("it is not valid JSON: %w", err)
	if text.skipBadLine() {
		return nil, rowError{err}
	}
	return nil, err
}

// skipToObject skips what may stand between objects.
func (o *objects) skipToObject() error {
	for {
		r, _, err := o.in.ReadRune()
		switch {
		case errors.Is(err, io.EOF) && o.array == 0:
			return err
		case errors.Is(err, io.EOF):
			return errors.New("the array lacks its ], so the file may be truncated")
		case err != nil:
			return readError(err)
		case r == '\n':
			o.reached++
		case strings.ContainsRune(" \t\r,\ufeff\x1a", r): // cat leaves byte order marks inside, and Windows' copy a Ctrl-Z
		case r == '[' && o.array == 0:
			o.array = o.reached
		case r == ']' && o.array != 0:
			o.array = 0
		case r == '{':
			return o.in.UnreadRune()
		default:
			_ = o.in.UnreadRune() // cannot fail after ReadRune
			rest, _ := o.in.ReadSlice('\n')
			return fmt.Errorf("%s is not a JSON object such as %s; CSV needs --key", quote(strings.TrimSpace(string(rest))), example)
		}
	}
}

// objectText is what the decoder of one object reads.
type objectText struct {
	*objects
	size, saved int    // bytes that were read, and how many of them only belong to escapes
	last        byte   // the latest one that is neither white space nor a comma
	lastLine    uint64 // of the latest byte
}

// Read stops after each closing brace and line break, so that the decoder takes nothing of the next object or line.
func (t *objectText) Read(b []byte) (int, error) {
	switch _, err := t.in.Peek(1); {
	case errors.Is(err, io.EOF):
		return 0, errNotClosed
	case err != nil:
		return 0, readError(err)
	case t.size-min(t.saved, t.spare) >= t.limit:
		return 0, fmt.Errorf("the object has more than %d bytes", t.limit)
	}
	piece, _ := t.in.Peek(min(len(b), t.in.Buffered())) // these bytes are buffered
	if end := bytes.IndexAny(piece, "}\n"); end >= 0 {
		piece = piece[:end+1]
	}
	t.size += len(piece)
	t.saved += bytes.Count(piece, []byte(`\`)) + len("0000")*bytes.Count(piece, []byte(`\u`))
	if t.last == '\\' && piece[0] == 'u' { // the escape began in the previous piece
		t.saved += len("0000")
	}
	t.lastLine = t.reached
	t.reached += uint64(bytes.Count(piece, []byte("\n")))
	if content := bytes.TrimRight(piece, ", \t\r\n"); len(content) > 0 {
		t.last = content[len(content)-1]
	}
	return t.in.Discard(copy(b, piece))
}

// skipBadLine skips the rest of an invalid object's line, and reports whether the next object probably begins after it. If the
// object spans lines, its inner objects would be taken for keys.
func (t *objectText) skipBadLine() bool {
	sharesLine := t.nth > 1 || t.array == t.line
	if sharesLine || t.lastLine != t.line {
		return false
	}
	for rest := make([]byte, bufferBytes); t.reached == t.line; {
		if _, err := t.Read(rest); err != nil {
			return errors.Is(err, errNotClosed) // the last line needs no line break
		}
	}
	return t.last == '}'
}
