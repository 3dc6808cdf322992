package jsonl

import (
	"bufio"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// headBytes and headLines limit the search for the header, above which spreadsheets often have a title.
	headBytes = 64 << 10
	headLines = 20

	// Separators has those that a table can have.
	Separators = ",;\t|"
)

// reading is a way to read a line of a table's head.
type reading struct {
	dialect
	line   uint64 // from 1
	offset int    // of the line, in bytes
}

// rowsOf returns the rows from this line on.
func (r reading) rowsOf(head string) *rows {
	return newRows(bufio.NewReader(strings.NewReader(head[r.offset:])), r.dialect, r.line)
}

// cellsOf returns the cells of the line, or none if it is empty or invalid.
func (r reading) cellsOf(head string) []cell {
	rows := r.rowsOf(head)
	if cells, err := rows.next(); err == nil && rows.line == r.line {
		return cells
	}
	return nil
}

// header is a reading of a line that has the names of all needed columns.
type header struct {
	reading
	names []string
}

// findHeader returns the first line that has the columns of the templates, or an error if something else may be meant.
func findHeader(head string, m *Mapping) (reading, error) {
	lines := linesOf(head, m)
	var found []header
	for _, line := range lines {
		if m.HeaderLine == 0 || m.HeaderLine == line.line {
			found = append(found, m.headersAt(head, line)...)
		}
	}
	if len(found) == 0 {
		return reading{}, noHeader(head, lines, m)
	}
	first := found[0]
	for _, other := range found[1:] {
		switch {
		case other.line == first.line:
			return reading{}, fmt.Errorf("line %d: both %q and %q may separate its columns; choose one with --separator", first.line, first.separator, other.separator)
		case len(first.names) == 1 && len(other.names) > 1: // a title does not show the separator
			return reading{}, fmt.Errorf("line %d: both this line and line %d may be the header; choose one with --header-line", other.line, first.line)
		}
	}
	if m.HeaderLine != 0 {
		return first.reading, nil
	}
	return first.reading, first.checkAbove(head, lines)
}

// linesOf returns the lines in which the header may be, without a separator.
func linesOf(head string, m *Mapping) (lines []reading) {
	next := reading{format: m.Format, lineEnd: lineEndOf(head), line: 1}
	for text := range strings.SplitAfterSeq(head, next.lineEnd[len(next.lineEnd)-1:]) {
		if next.line > max(headLines, m.HeaderLine) {
			break
		}
		lines = append(lines, next)
		next.line++
		next.offset += len(text)
	}
	return lines
}

// lineEndOf returns the bytes that end the first line of a text. Excel's "CSV (Macintosh)" has only CR.
func lineEndOf(text string) string {
	switch first, _, _ := strings.Cut(text, "\n"); {
	case strings.Contains(strings.TrimRight(first, "\r"), "\r"):
		return "\r"
	case strings.HasSuffix(first, "\r"):
		return "\r\n"
	}
	return "\n"
}

// headersAt returns a header for each separator with which a line has the needed columns.
func (m *Mapping) headersAt(head string, line reading) []header {
	separators := Separators
	if m.Format.isDump() {
		separators = "\t"
	} else if m.Separator != 0 {
		separators = string(m.Separator)
	}
	var several, single []header
	for _, line.separator = range []byte(separators) {
		switch names := m.namesOf(line.cellsOf(head)); {
		case !hasAll(names, m.fields()):
		case len(names) > 1:
			several = append(several, header{line, names})
		case single == nil: // all separators give the same column
			single = []header{{line, names}}
		}
	}
	if several != nil {
		return several
	}
	return single
}

// checkAbove returns an error if the lines directly above the header look like rows. Then it may be a row too, in which a
// cell happens to have the name of a column.
func (h *header) checkAbove(head string, lines []reading) error {
	isDoubleSpaced := int(h.line) < len(lines) && h.countAt(head, lines[h.line]) == 0
	for _, above := range slices.Backward(lines[:h.line-1]) {
		switch filled := h.countAt(head, above); {
		case filled == 0 && !isDoubleSpaced:
			return nil
		case filled == countFilled(h.names) && !strings.HasPrefix(head[above.offset:], "sep="): // Excel's hint
			return fmt.Errorf("line %d: it has the columns of the templates, but line %d may be the header or a row; "+
				"correct the templates, or add --header-line %[1]d", h.line, above.line)
		}
	}
	return nil
}

// countAt returns the number of cells with content that another line has with the header's separator.
func (h *header) countAt(head string, line reading) int {
	line.separator = h.separator
	return countFilled(textsOf(line.cellsOf(head)))
}

// noHeader returns the error for a table in which no line has the needed columns.
func noHeader(head string, lines []reading, m *Mapping) error {
	first, _, _ := strings.Cut(head, lines[0].lineEnd)
	switch {
	case !utf8.ValidString(first) || strings.Contains(first, "\x00"):
		return errors.New("line 1: " + notUTF8)
	case m.HeaderLine != 0:
		return fmt.Errorf("line %d is not a header with the columns %q; check --header-line", m.HeaderLine, m.fields())
	}
	return fmt.Errorf("none of its first %d lines is a header with the columns %q; line 1 is %s", headLines, m.fields(), quote(trim(first)))
}

// namesOf returns the names of the columns if a row is a header.
func (m *Mapping) namesOf(row []cell) []string {
	names := make([]string, len(row))
	for i, c := range row {
		names[i] = trim(c.text)
	}
	if len(names) > 1 && names[0] == "" && m.FirstColumn != OmitColumn {
		names[0] = m.FirstColumn
	}
	return names
}

// hasAll reports whether indexOf finds all wanted names, and hasExactly whether they are spelled the same too.
func hasAll(names, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(name string) bool { return indexOf(names, name) < 0 })
}

func hasExactly(names, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(name string) bool { return !slices.Contains(names, name) })
}

// countFilled returns the number of cells that have more than spaces.
func countFilled(texts []string) (n int) {
	for _, text := range texts {
		if trim(text) != "" {
			n++
		}
	}
	return n
}
