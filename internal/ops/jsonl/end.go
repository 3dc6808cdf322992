package jsonl

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// ErrIncomplete is wrapped by the error for an input that is not the whole of an export. Its lines were imported.
var ErrIncomplete = errors.New("may be incomplete")

const moreField = `"more":true`

// marker writes the lines of an export, and adds the fields that prove its end. The last line gets the number of all lines as
// "total", and each other line gets "more":true. So it holds back one line.
type marker struct {
	out   io.Writer
	held  []byte
	lines uint64
	bytes int64 // that were written
}

// add takes the next line, which the caller must not change afterwards.
func (m *marker) add(line []byte) error {
	err := m.write(moreField)
	m.held = line
	m.lines++
	return err
}

// end writes the last line. An export that may lack keys gets no total, so that its import does not pass for complete.
func (m *marker) end(complete bool) error {
	if !complete {
		return m.write(moreField)
	}
	return m.write(fmt.Sprintf(`"total":%d`, m.lines))
}

// write writes the held line, if there is one, with a further field.
func (m *marker) write(field string) error {
	line := m.held
	if line != nil {
		line = append(bytes.TrimSuffix(line, []byte("}\n")), ","+field+"}\n"...)
	}
	n, err := m.out.Write(line)
	m.bytes += int64(n)
	return err
}

// tally counts the lines that a marker has written. Its zero value fits a file without such lines.
type tally struct {
	lines uint64 // with the field more or total
	total uint64 // the sum of the latter, because exports may be joined
}

func (t *tally) add(other tally) {
	t.lines += other.lines
	t.total += other.total
}

// check returns an error unless the lines are whole exports.
func (t *tally) check() error {
	switch {
	case t.lines == t.total:
		return nil
	case t.total == 0:
		return fmt.Errorf("%w: the end of the export is missing, so it was interrupted, truncated or filtered, or made while nodes were down", ErrIncomplete)
	}
	return fmt.Errorf(`%w: the field "total" says %d lines, but it has %d`, ErrIncomplete, t.total, t.lines)
}
