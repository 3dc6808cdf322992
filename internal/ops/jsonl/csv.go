package jsonl

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// headBytes and headLines limit the search for the header, above which spreadsheets often have a title.
	headBytes = 64 << 10
	headLines = 20
	// maxRowBytes limits a row, because a quote that is not closed would take the rest of the file.
	maxRowBytes = 2 * id.MaxSetBytes

	separators = ",;\t|"
	notUTF8    = `it is not UTF-8; save the file as "CSV UTF-8"`
)

var (
	// totalLabel matches the first cell of a row with totals, and pointZero an integer that was saved as a fraction.
	totalLabel = regexp.MustCompile(`(?i)^((grand |sub)?totals?|sum):?$`)
	pointZero  = regexp.MustCompile(`^\d+[.,]0+$`)
)

// source yields the JSON objects of an input.
type source interface {
	// next returns an object, io.EOF at the end, a rowError, or another error after which nothing can be read.
	next() ([]byte, error)
	// position returns the line on which the latest object begins, and which object of that line it is.
	position() (line, nth uint64)
}

// rowError is the error of a row, after which the next row can be read.
type rowError struct{ error }

// table turns the rows of CSV into JSON objects. A cell becomes a string, or null if it is empty.
type table struct {
	rows     *csv.Reader
	input    *io.LimitedReader
	columns  []string // "" for a column without a name
	inKey    []string // the columns of the key and the sort key
	numbered bool     // the first cell of the previous row was a number
	skipped  int      // lines above the header
	line     int      // of the latest row, with 1 for the header
}

// open recognizes JSON and CSV.
func open(file io.Reader, m *Mapping) (source, error) {
	text, err := openText(file)
	if err != nil {
		return nil, err
	}
	if m.Key == "" {
		return newSplitter(text), nil
	}
	text = bufio.NewReaderSize(text, headBytes)
	peeked, err := text.Peek(headBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, readError(err)
	}
	head := string(peeked)
	if begin := trim(head); begin == "" || begin[0] == '{' || begin[0] == '[' {
		return newSplitter(text), nil
	}
	var in io.Reader = text
	if upToLineFeed, _, _ := strings.Cut(head, "\n"); strings.Contains(strings.TrimRight(upToLineFeed, "\r"), "\r") {
		in = macLines{text}
		head = strings.ReplaceAll(head, "\r", "\n")
	}
	rest := strings.TrimLeft(head, "\ufeff")
	for skipped := range headLines {
		if separator := separatorOf(rest, m.fields()); separator != 0 {
			_, _ = text.Discard(len(head) - len(rest)) // these bytes are buffered
			return newTable(in, separator, skipped, slices.Concat(m.Key.Fields(), m.Row.Fields()))
		}
		_, rest, _ = strings.Cut(rest, "\n")
	}
	first, _, _ := strings.Cut(head, "\n")
	if !utf8.ValidString(first) || strings.Contains(first, "\x00") {
		return nil, errors.New("line 1: " + notUTF8)
	}
	return nil, fmt.Errorf("none of its first %d lines is a header with the columns %q; line 1 is %s", headLines, m.fields(), quote(trim(first)))
}

func newRows(in io.Reader, separator rune) *csv.Reader {
	rows := csv.NewReader(in)
	rows.Comma = separator
	rows.FieldsPerRecord = -1
	return rows
}

// separatorOf returns the separator with which a text begins with the widest header that has the needed columns, or 0.
func separatorOf(text string, needed []string) (best rune) {
	widest := 0
	for _, separator := range separators {
		names, err := newRows(strings.NewReader(text), separator).Read()
		lacksColumn := slices.ContainsFunc(needed, func(name string) bool { return indexOf(names, name) < 0 })
		if err == nil && !lacksColumn && len(names) > widest {
			best, widest = separator, len(names)
		}
	}
	return best
}

// newTable reads the header.
func newTable(in io.Reader, separator rune, skipped int, inKey []string) (*table, error) {
	t := &table{input: &io.LimitedReader{R: in}, skipped: skipped, inKey: inKey}
	t.rows = newRows(t.input, separator)
	names, err := t.read()
	for _, name := range names {
		if name = trim(name); name != "" && slices.Contains(t.columns, name) {
			err = fmt.Errorf("two columns are named %s; rename one of them", quote(name))
		}
		t.columns = append(t.columns, name)
	}
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", t.skipped+t.line, err)
	}
	// If the header has a space after its separators, the rows have such spaces too.
	t.rows.TrimLeadingSpace = separator != '\t' && len(names) > 1 && strings.HasPrefix(names[1], " ")
	return t, nil
}

func (t *table) position() (line, nth uint64) { return uint64(t.skipped + t.line), 1 }

func (t *table) next() ([]byte, error) {
	for {
		cells, err := t.read()
		if err != nil {
			return nil, err
		}
		isEmpty := trim(strings.Join(cells, "")) == ""
		isHeader := len(cells) > 1 && slices.EqualFunc(cells, t.columns, func(cell, name string) bool { return trim(cell) == name })
		if !isEmpty && !isHeader { // joined files repeat the header
			return t.object(cells)
		}
	}
}

// read returns the cells of the next row.
func (t *table) read() ([]string, error) {
	t.input.N = maxRowBytes
	cells, err := t.rows.Read()
	syntax, isSyntax := errors.AsType[*csv.ParseError](err)
	switch {
	case isSyntax:
		t.line = syntax.StartLine
		err = errors.New(`a quote is misplaced or not closed; put the whole cell in quotes, and write a quote in it as ""`)
		if syntax.Line == syntax.StartLine && t.input.N > 0 {
			err = rowError{err}
		}
		return nil, err
	case errors.Is(err, io.EOF):
		return nil, err
	case err != nil:
		t.line++
		return nil, readError(err)
	}
	t.line, _ = t.rows.FieldPos(0)
	if t.input.N == 0 {
		return nil, fmt.Errorf("the row has more than %d bytes", maxRowBytes)
	}
	if !utf8.ValidString(strings.Join(cells, ",")) {
		return nil, rowError{errors.New(notUTF8)}
	}
	return cells, nil
}

// object returns a row as JSON. It leaves out a first column without a name, which is the index of pandas or R.
func (t *table) object(cells []string) ([]byte, error) {
	if len(cells) < len(t.columns) && strings.Join(t.columns[len(cells):], "") != "" {
		return nil, rowError{fmt.Errorf("the row has only %d of the header's %d columns", len(cells), len(t.columns))}
	}
	if err := t.checkKey(cells); err != nil {
		return nil, rowError{err}
	}
	var fields []string
	for i, cell := range cells {
		switch hasName := i < len(t.columns) && t.columns[i] != ""; {
		case hasName:
			fields = append(fields, jsonOf(t.columns[i])+":"+jsonOf(cell))
		case i > 0 && trim(cell) != "":
			return nil, rowError{fmt.Errorf("column %d has %s, but no name in the header; put a cell that has %q in quotes", i+1, quote(cell), t.rows.Comma)}
		}
	}
	return []byte("{" + strings.Join(fields, ",") + "}"), nil
}

// checkKey returns an error if a row would probably get a key that nobody has meant.
func (t *table) checkKey(cells []string) error {
	first := trim(cells[0])
	if t.numbered && totalLabel.MatchString(first) {
		return fmt.Errorf("the row begins with %s, so it seems to have totals; remove it", quote(first))
	}
	t.numbered = decimal.MatchString(first)
	for _, name := range t.inKey {
		if i := indexOf(t.columns, name); i >= 0 && i < len(cells) && pointZero.MatchString(trim(cells[i])) {
			return fmt.Errorf("the column %s has %s; save it as an integer, or use a string in JSON if the key needs the fraction", quote(name), quote(cells[i]))
		}
	}
	return nil
}

func jsonOf(cell string) string {
	if cell == "" {
		return "null"
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(cell) // cannot fail for a string
	return strings.TrimSuffix(b.String(), "\n")
}

// macLines converts the line ends of Excel's "CSV (Macintosh)".
type macLines struct{ io.Reader }

func (m macLines) Read(b []byte) (int, error) {
	n, err := m.Reader.Read(b)
	copy(b, bytes.ReplaceAll(b[:n], []byte("\r"), []byte("\n")))
	return n, err
}
