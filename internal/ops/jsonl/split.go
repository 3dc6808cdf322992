package jsonl

import (
	"bufio"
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
	// maxEscapes limits the escapes of a string to the bytes of the largest value.
	maxEscapes = id.MaxValueBytes
	// maxSaved limits the bytes that do not count to those of the largest key.
	maxSaved = 5 * id.MaxSetBytes
	// maxDepth limits nested brackets. The format needs three levels; the others are for documents in values.
	maxDepth = 100
)

// example is the simplest line.
const example = `{"key":"a","value":"b"}`

// splitter cuts a text into JSON objects. They may span or share lines, and be the elements of arrays.
type splitter struct {
	in      *bufio.Reader
	limit   int    // of an object, in bytes
	spare   int    // further bytes that its escapes may have
	line    uint64 // on which the latest object begins, from 1
	nth     uint64 // the latest object is the nth that begins on its line
	reached uint64 // line of the next byte
	inArray bool
	text    buffer // of the latest object
}

// newSplitter returns a splitter for the lines of an export.
func newSplitter(in *bufio.Reader) *splitter {
	return &splitter{in: in, limit: maxObjectBytes, spare: maxSaved, reached: 1}
}

// newRecordSplitter returns a splitter for plain records, which are stored with their escapes.
func newRecordSplitter(in *bufio.Reader) *splitter {
	return &splitter{in: in, limit: maxRowBytes, reached: 1}
}

// next returns the next object, which is valid until the next call. Only its brackets and quotes are checked. The error
// is io.EOF at the end. After any other one, it is not known where the next object begins.
func (s *splitter) next() ([]byte, error) {
	for {
		r, _, err := s.in.ReadRune()
		switch {
		case errors.Is(err, io.EOF) && !s.inArray:
			return nil, err
		case errors.Is(err, io.EOF):
			s.begin()
			return nil, errors.New("the array lacks its ], so the file may be truncated")
		case err != nil:
			s.begin()
			return nil, readError(err)
		case r == '\n':
			s.reached++
		case strings.ContainsRune(" \t\r,\ufeff\x1a", r): // cat leaves byte order marks inside, and Windows' copy a Ctrl-Z
		case r == '[' && !s.inArray, r == ']' && s.inArray:
			s.inArray = !s.inArray
		case r == '{':
			s.begin()
			return s.readObject()
		default:
			s.begin()
			_ = s.in.UnreadRune() // cannot fail after ReadRune
			rest, _ := s.in.ReadSlice('\n')
			return nil, fmt.Errorf("%s is not a JSON object such as %s; CSV needs --key", quote(strings.TrimSpace(string(rest))), example)
		}
	}
}

func (s *splitter) position() (line, nth uint64) { return s.line, s.nth }

// begin notes that an object begins here.
func (s *splitter) begin() {
	if s.line != s.reached {
		s.line, s.nth = s.reached, 0
	}
	s.nth++
}

// readObject reads what follows the opening brace, up to the closing one.
func (s *splitter) readObject() ([]byte, error) {
	s.text.reset()
	s.text.add('{')
	var size objectSize
	for depth, inString, escaped := 1, false, false; depth > 0; {
		c, err := s.in.ReadByte()
		switch {
		case errors.Is(err, io.EOF):
			return nil, errors.New("the object is not closed, so the file may be truncated")
		case err != nil:
			return nil, readError(err)
		case s.text.size()-min(size.saved, s.spare) >= s.limit:
			return nil, fmt.Errorf("the object has more than %d bytes", s.limit)
		case size.escapes > maxEscapes:
			return nil, fmt.Errorf("a string has more than %d bytes", maxEscapes)
		case c == '\n' && inString:
			return nil, errors.New(`a string is not closed on its line; write a line break in it as \n, and a quote as \"`)
		case c == '\n':
			s.reached++
		case escaped:
			escaped = false
			size.addEscape(c)
		case c == '"':
			inString = !inString
			size.escapes = 0
		case inString:
			escaped = c == '\\'
		case c == '{' && s.text.last() == '\n': // inner objects are indented
			return nil, errors.New("the object is not closed before the next one")
		case c == '{' || c == '[':
			if depth++; depth > maxDepth {
				return nil, fmt.Errorf("the object is nested more than %d levels deep", maxDepth)
			}
		case c == '}' || c == ']':
			depth--
		}
		s.text.add(c)
	}
	return s.text.take(), nil
}

// objectSize counts the escapes of an object.
type objectSize struct {
	escapes int // in the latest string
	saved   int // bytes of all escapes, without the one that each counts as
}

// addEscape counts an escape by the character after its backslash.
func (o *objectSize) addEscape(code byte) {
	o.escapes++
	o.saved++
	if code == 'u' {
		o.saved += len("0000")
	}
}
