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

const notUTF8 = `it is not UTF-8; save the file as "CSV UTF-8"`

var (
	// pointZero matches an integer that was saved as a fraction.
	pointZero = regexp.MustCompile(`^-?\d+[.,]0+$`)
	// notAName matches a cell that is unlikely in a header: a number, a date, a path or an address.
	notAName  = regexp.MustCompile(`^[-+]?\d|^/|@|://`)
	rowNumber = regexp.MustCompile(`^\d*$`)
)

// table turns the rows of CSV or of a dump into JSON objects. A cell becomes a string or null.
type table struct {
	rows     *rows
	mapping  *Mapping
	doubts   *doubts
	columns  []string // "" for a column without a name
	needed   []string // the columns of all templates
	inKey    []string // the columns of the key and the sort key
	header   uint64   // its line
	nextLine uint64   // the line after the latest row with content
	totals   totals
}

// ambiguity is the error of a table that can be read in two ways. No row after it may be imported.
type ambiguity struct{ error }

// openTable searches for the header in head, which is the buffered start of a text.
func openTable(text *bufio.Reader, head string, m *Mapping, warn func(string)) (source, error) {
	h, err := findHeader(head, m)
	if err != nil {
		return nil, err
	}
	// A later row can show that this is the wrong header, so read ahead before any key is written.
	ahead, err := newTable(h.rowsOf(head), m, func(string) {})
	if err != nil {
		return nil, err
	}
	for err == nil || errors.As(err, new(rowError)) {
		_, err = ahead.next()
	}
	mayBeCut := len(head) == headBytes && ahead.rows.err != nil
	if errors.As(err, new(ambiguity)) && !mayBeCut {
		return nil, fmt.Errorf("line %d: %w", ahead.rows.line, err)
	}
	_, _ = text.Discard(h.offset) // these bytes are buffered
	return newTable(newRows(text, h.dialect, h.line), m, warn)
}

// newTable reads the header.
func newTable(r *rows, m *Mapping, warn func(string)) (*table, error) {
	header, err := r.next()
	t := &table{
		rows: r, mapping: m, doubts: newDoubts(r.dialect, header, warn), columns: m.namesOf(header),
		needed: m.fields(), inKey: slices.Concat(m.Key.Fields(), m.Row.Fields()), header: r.line, nextLine: r.reached,
	}
	had := map[string]bool{}
	for _, name := range t.columns {
		if name != "" && had[name] {
			err = fmt.Errorf("two columns are named %s; rename one of them", quote(name))
		}
		had[name] = true
	}
	for _, name := range t.needed {
		err = cmp.Or(err, checkUnique(t.columns, name))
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
		if err = t.doubts.check(t.rows.line, cells, err); err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(cells, t.isWritten) {
			continue
		}
		afterGap := t.rows.line > t.nextLine
		t.nextLine = t.rows.reached
		if names := t.mapping.namesOf(cells); hasAll(names, t.needed) {
			if t.takeRepeatedHeader(names) {
				continue
			}
			if err := t.checkOtherHeader(names, afterGap); err != nil {
				return nil, err
			}
		}
		texts := textsOf(cells)
		if err := t.checkFirstColumn(texts[0]); err != nil {
			return nil, err
		}
		if err := cmp.Or(t.checkUTF8(texts), t.checkWidth(texts), t.checkKey(texts)); err != nil {
			return nil, rowError{err}
		}
		return t.object(cells), nil
	}
}

// takeRepeatedHeader reports whether a row has exactly the names of the header, as in joined files. If so, the following rows
// have their columns in its order.
func (t *table) takeRepeatedHeader(names []string) bool {
	if len(names) == 1 || len(names) != len(t.columns) || !hasAll(names, t.columns) || !hasAll(t.columns, names) {
		return false
	}
	for i, name := range names {
		names[i] = t.columns[indexOf(t.columns, name)] // with the first header's spelling
	}
	t.columns = names
	return true
}

// checkOtherHeader returns an error if a row that has the names of the needed columns may be a header too.
func (t *table) checkOtherHeader(names []string, afterGap bool) error {
	standsApart := afterGap || countFilled(names) > countFilled(t.columns)
	// The column id may have the country code ID.
	fitsWorse := hasExactly(t.columns, t.needed) && !hasExactly(names, t.needed)
	hasData := slices.ContainsFunc(names, notAName.MatchString)
	if t.mapping.HeaderLine != 0 || !standsApart && (fitsWorse || hasData) {
		return nil
	}
	return ambiguity{fmt.Errorf("both this line and line %d may be the header; choose one with --header-line, or import joined files one by one", t.header)}
}

// checkFirstColumn returns an error if a cell in a first column without a name would be lost. pandas and R number the rows there.
func (t *table) checkFirstColumn(text string) error {
	storesAllColumns := t.mapping.Value == ""
	if t.columns[0] != "" || t.mapping.FirstColumn != "" || !storesAllColumns || rowNumber.MatchString(trim(text)) {
		return nil
	}
	return ambiguity{fmt.Errorf("the first column has %s, but no name in the header; name it with --first-column NAME, or omit it with --first-column %s",
		quote(text), OmitColumn)}
}

// isWritten reports whether a cell has more than spaces in the file. A null of a dump has.
func (t *table) isWritten(c cell) bool { return trim(c.text) != "" || c.null && t.rows.format.isDump() }

// object returns a row as JSON. It leaves out columns without a name.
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
	if !t.rows.format.isDump() && t.totals.isTotal(cells) {
		return fmt.Errorf("the row begins with %s, so it seems to have totals; remove it", quote(trim(cells[0])))
	}
	for _, name := range t.inKey {
		if i := indexOf(t.columns, name); i >= 0 && i < len(cells) && pointZero.MatchString(trim(cells[i])) {
			return fmt.Errorf("the column %s has %s; save it as an integer, or use a string in JSON if the key needs the fraction", quote(name), quote(cells[i]))
		}
	}
	return nil
}
