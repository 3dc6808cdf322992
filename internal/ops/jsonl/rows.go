package jsonl

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxRowBytes limits a row, because a quote that is not closed would take the rest of the file. No key can store more.
const maxRowBytes = id.MaxSetBytes

// dialect says how a table is written.
type dialect struct {
	format    Format
	separator byte
	lineEnd   string // of the first line
	padded    bool   // spaces before a cell do not belong to it
}

// cell is the content of a cell, without quotes and escapes.
type cell struct {
	text         string
	null, quoted bool
	beforeCRLF   bool // it is the last one of a row that ends with CR LF
}

func textsOf(cells []cell) []string {
	texts := make([]string, len(cells))
	for i, c := range cells {
		texts[i] = c.text
	}
	return texts
}

// rows cuts a table into cells. It does not use encoding/csv, which turns CR LF in a cell into LF, and has no limits.
type rows struct {
	dialect
	in      *bufio.Reader
	line    uint64 // on which the latest row begins
	reached uint64 // line of the next byte
	size    int    // of the latest row, in bytes
	text    buffer // of the latest cell
	err     error  // why nothing more can be read; io.EOF at the end
}

func newRows(in *bufio.Reader, d dialect, firstLine uint64) *rows {
	return &rows{dialect: d, in: in, reached: firstLine}
}

// next returns the next row, and skips empty lines. Its errors are those of source.next.
func (r *rows) next() ([]cell, error) {
	for {
		r.line, r.size = r.reached, 0
		r.skip("\ufeff") // joined files have their byte order marks inside
		if !r.skipLineEnd() && !r.skipEndOfCopy() {
			break
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	cells, err := r.readCells()
	if err != nil && r.reached == r.line { // so the next line begins a row
		for !r.skipLineEnd() && r.err == nil {
			r.take()
		}
		err = rowError{err}
	}
	if r.err != nil && !errors.Is(r.err, io.EOF) {
		return nil, r.err
	}
	return cells, err
}

// readCells reads a row with its line end.
func (r *rows) readCells() (cells []cell, err error) {
	readCell := r.readCSVCell
	if r.format.isDump() {
		readCell = r.readDumpCell
	}
	for len(cells) < maxFields {
		r.text.reset()
		c, err := readCell()
		if err != nil {
			return nil, err
		}
		c.beforeCRLF = r.follows("\r\n")
		cells = append(cells, c)
		if !r.skip(string(r.separator)) {
			r.skipLineEnd()
			return cells, nil
		}
	}
	r.err = fmt.Errorf("the row has more than %d columns", maxFields)
	return nil, r.err
}

// lookAhead returns up to n of the next bytes. If it returns none, r.err says why.
func (r *rows) lookAhead(n int) []byte {
	if r.err != nil {
		return nil
	}
	b, err := r.in.Peek(n)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		r.err = readError(err)
	case len(b) == 0:
		r.err = io.EOF
	}
	return b
}

// peek returns the next byte, or 0 if there is none.
func (r *rows) peek() byte {
	if b := r.lookAhead(1); len(b) > 0 {
		return b[0]
	}
	return 0
}

// take is like peek, but consumes and counts the byte.
func (r *rows) take() byte {
	c := r.peek()
	if r.err != nil {
		return 0
	}
	_, _ = r.in.ReadByte() // it is buffered
	if c == '\n' || c == '\r' && r.lineEnd == "\r" {
		r.reached++
	}
	r.count(1)
	return c
}

// add adds a byte to the cell. The bytes that JSON needs to escape it count too.
func (r *rows) add(c byte) {
	r.text.add(c)
	switch {
	case c == '"', c == '\\', c == '\t', c == '\n', c == '\r':
		r.count(1)
	case c < ' ':
		r.count(len(`u0000`))
	}
}

func (r *rows) count(bytes int) {
	r.size += bytes
	if r.size > maxRowBytes {
		r.err = fmt.Errorf("the row has more than %d bytes; shorten it, or check that its quotes are closed", maxRowBytes)
	}
}

// follows reports whether the input continues with a text.
func (r *rows) follows(text string) bool {
	return r.peek() == text[0] && string(r.lookAhead(len(text))) == text
}

// skip consumes a text if it follows, and reports whether it does.
func (r *rows) skip(text string) bool {
	if !r.follows(text) {
		return false
	}
	for range len(text) {
		r.take()
	}
	return true
}

// nextLineEnd returns the line end that follows, or "".
func (r *rows) nextLineEnd() string {
	switch c := r.peek(); {
	case c == '\n':
		return "\n"
	case c != '\r', r.format == MySQL && r.lineEnd == "\n": // mysql does not escape a CR in a cell
		return ""
	case r.follows("\r\n"):
		return "\r\n"
	case r.lineEnd == "\r", len(r.lookAhead(2)) == 1: // the last byte of the file
		return "\r"
	}
	return ""
}

func (r *rows) skipLineEnd() bool {
	end := r.nextLineEnd()
	return end != "" && r.skip(end)
}

// atCellEnd reports whether a separator, a line end or nothing follows.
func (r *rows) atCellEnd() bool {
	return r.peek() == r.separator || r.nextLineEnd() != "" || r.err != nil
}
