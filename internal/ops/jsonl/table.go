package jsonl

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// headBytes and headLines limit the search for the header, above which spreadsheets often have a title.
	headBytes = 64 << 10
	headLines = 20

	separators = ",;\t|"
	notUTF8    = `it is not UTF-8; save the file as "CSV UTF-8"`
)

var (
	// totalLabel matches the first cell of a row with totals, and pointZero an integer that was saved as a fraction.
	totalLabel = regexp.MustCompile(`(?i)^((grand |sub)?totals?|sum):?$`)
	pointZero  = regexp.MustCompile(`^-?\d+[.,]0+$`)
)

// table turns the rows of CSV or of a dump into JSON objects. A cell becomes a string or null.
type table struct {
	rows     *rows
	doubts   *doubts
	columns  []string // "" for a column without a name
	inKey    []string // the columns of the key and the sort key
	numbered bool     // the first cell of the previous row was a number
}

// openTable searches for the header in head, which is the buffered start of a text.
func openTable(text *bufio.Reader, head string, m *Mapping, warn func(string)) (source, error) {
	d := dialect{format: m.Format, lineEnd: lineEndOf(head)}
	lastByte := d.lineEnd[len(d.lineEnd)-1:]
	rest := strings.TrimLeft(head, "\ufeff")
	for skipped := range uint64(headLines) {
		if d.separator = separatorOf(rest, d, m.fields()); d.separator != 0 {
			_, _ = text.Discard(len(head) - len(rest)) // these bytes are buffered
			return newTable(newRows(text, d, skipped+1), m, warn)
		}
		_, rest, _ = strings.Cut(rest, lastByte)
	}
	first, _, _ := strings.Cut(head, lastByte)
	if !utf8.ValidString(first) || strings.Contains(first, "\x00") {
		return nil, errors.New("line 1: " + notUTF8)
	}
	return nil, fmt.Errorf("none of its first %d lines is a header with the columns %q; line 1 is %s", headLines, m.fields(), quote(trim(first)))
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

// separatorOf returns the separator with which a text begins with the widest header that has the needed columns, or 0.
func separatorOf(text string, d dialect, needed []string) (best byte) {
	candidates, widest := separators, 0
	if d.format.isDump() {
		candidates = "\t"
	}
	for _, d.separator = range []byte(candidates) {
		header, err := newRows(bufio.NewReader(strings.NewReader(text)), d, 1).next()
		names := textsOf(header)
		lacksColumn := slices.ContainsFunc(needed, func(name string) bool { return indexOf(names, name) < 0 })
		if err == nil && !lacksColumn && len(names) > widest {
			best, widest = d.separator, len(names)
		}
	}
	return best
}

// newTable reads the header.
func newTable(r *rows, m *Mapping, warn func(string)) (*table, error) {
	header, err := r.next()
	t := &table{rows: r, doubts: newDoubts(r.dialect, header, warn), inKey: slices.Concat(m.Key.Fields(), m.Row.Fields())}
	had := map[string]bool{}
	for _, c := range header {
		name := trim(c.text)
		if name != "" && had[name] {
			err = fmt.Errorf("two columns are named %s; rename one of them", quote(name))
		}
		had[name] = true
		t.columns = append(t.columns, name)
	}
	if err = cmp.Or(err, t.checkUTF8(t.columns)); err != nil {
		return nil, fmt.Errorf("line %d: %w", r.line, err)
	}
	// If the header has a space after its separators, the rows have such spaces too.
	r.padded = r.separator != '\t' && len(header) > 1 && strings.HasPrefix(header[1].text, " ")
	return t, nil
}

func (t *table) position() (line, nth uint64) { return t.rows.line, 1 }

func (t *table) next() ([]byte, error) {
	for {
		cells, err := t.rows.next()
		t.doubts.check(t.rows.line, cells, err)
		if err != nil {
			return nil, err
		}
		texts := textsOf(cells)
		isEmpty := !slices.ContainsFunc(cells, t.isWritten)
		isHeader := len(texts) > 1 && slices.EqualFunc(texts, t.columns, func(text, name string) bool { return trim(text) == name })
		if isEmpty || isHeader { // joined files repeat the header
			continue
		}
		if err := cmp.Or(t.checkUTF8(texts), t.checkWidth(texts), t.checkKey(texts)); err != nil {
			return nil, rowError{err}
		}
		return t.object(cells), nil
	}
}

// isWritten reports whether a cell has more than spaces in the file. A null of a dump has.
func (t *table) isWritten(c cell) bool { return trim(c.text) != "" || c.null && t.rows.format.isDump() }

// object returns a row as JSON. It leaves out a first column without a name, which is the index of pandas or R.
func (t *table) object(cells []cell) []byte {
	var fields []string
	for i, name := range t.columns {
		switch {
		case name == "":
		case cells[i].null:
			fields = append(fields, jsonOf(name)+":null")
		default:
			fields = append(fields, jsonOf(name)+":"+jsonOf(cells[i].text))
		}
	}
	return []byte("{" + strings.Join(fields, ",") + "}")
}

func (t *table) checkUTF8(cells []string) error {
	i := slices.IndexFunc(cells, func(text string) bool { return !utf8.ValidString(text) })
	switch {
	case i < 0:
		return nil
	case t.rows.format.isDump():
		return fmt.Errorf("column %d is not UTF-8; export text as UTF-8, and binary columns as hex or base64", i+1)
	}
	return errors.New(notUTF8)
}

// checkWidth returns an error if a row lacks a column of the header, or has content in another one.
func (t *table) checkWidth(cells []string) error {
	if len(cells) < len(t.columns) && strings.Join(t.columns[len(cells):], "") != "" {
		return fmt.Errorf("the row has only %d of the header's %d columns", len(cells), len(t.columns))
	}
	for i, text := range cells {
		switch hasName := i < len(t.columns) && t.columns[i] != ""; {
		case hasName || i == 0 || trim(text) == "":
		case t.rows.format.isDump():
			return fmt.Errorf(`column %d has %s, but no name in the header; write a tab in a cell as \t`, i+1, quote(text))
		default:
			return fmt.Errorf("column %d has %s, but no name in the header; put a cell that has %q in quotes", i+1, quote(text), t.rows.separator)
		}
	}
	return nil
}

// checkKey returns an error if a row would probably get a key that nobody has meant.
func (t *table) checkKey(cells []string) error {
	first := trim(cells[0])
	if t.numbered && totalLabel.MatchString(first) {
		return fmt.Errorf("the row begins with %s, so it seems to have totals; remove it", quote(first))
	}
	t.numbered = !t.rows.format.isDump() && decimal.MatchString(first)
	for _, name := range t.inKey {
		if i := indexOf(t.columns, name); i >= 0 && i < len(cells) && pointZero.MatchString(trim(cells[i])) {
			return fmt.Errorf("the column %s has %s; save it as an integer, or use a string in JSON if the key needs the fraction", quote(name), quote(cells[i]))
		}
	}
	return nil
}
