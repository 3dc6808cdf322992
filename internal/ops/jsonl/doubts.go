package jsonl

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	useDumpFormat = "if the file is from PostgreSQL's COPY or mysql -B, import it with --format postgres or --format mysql; " +
		"--format csv turns this warning off"

	doubtEscape = "a cell has a backslash or NULL, which is imported as text; " + useDumpFormat
	doubtQuote  = "a quote is read as CSV quoting, which changes cells and joins rows of a file without quoting; " + useDumpFormat
	doubtEmpty  = `"" is imported as null, like an empty cell; to keep empty strings, export JSON, or use COPY's text with --format postgres`
	doubtCR     = "the row ends with CR LF, but the header with LF; if the CR belongs to the last cell, put that cell in quotes"
	doubtNull   = "NULL is imported as null; mysql -B prints the text 'NULL' in the same way, so export JSON if the table has that text"
)

// dumped matches a cell that has a null or an escape of a dump.
var dumped = regexp.MustCompile(`^(\\N|NULL)$|\\[\\0bfnrtv]`)

// doubts warns of cells that can be read in two ways, once for each reason.
type doubts struct {
	warn      func(string)
	separator string
	open      map[string]bool // the reasons that are possible in this file, and have had no warning
}

func newDoubts(d dialect, header []cell, warn func(string)) *doubts {
	quotesAll := !slices.ContainsFunc(header, func(c cell) bool { return !c.quoted })
	guessed := d.format == "" && !quotesAll
	mayBeDump := guessed && (d.separator == '\t' || len(header) == 1)
	return &doubts{warn: warn, separator: string(d.separator), open: map[string]bool{
		doubtEscape: mayBeDump,
		doubtQuote:  mayBeDump || guessed && d.separator == '|', // sqlite3 and psql -A write bars, and no quoting
		doubtEmpty:  guessed,
		doubtCR:     guessed && d.lineEnd == "\n",
		doubtNull:   d.format == MySQL,
	}}
}

// check looks at the result of reading a row.
func (d *doubts) check(line uint64, cells []cell, err error) {
	when := func(holds bool, reason string) {
		if holds && d.open[reason] {
			d.open[reason] = false
			d.warn(fmt.Sprintf("line %d: %s", line, reason))
		}
	}
	when(errors.Is(err, errQuote), doubtQuote)
	for _, c := range cells {
		when(c.quoted && d.mayBeText(c.text), doubtQuote)
		when(d.open[doubtEscape] && dumped.MatchString(c.text), doubtEscape)
		when(c.quoted && c.null, doubtEmpty)
		when(c.beforeCRLF && !c.quoted, doubtCR)
		when(c.null && c.text != "", doubtNull)
	}
}

// mayBeText reports whether the quotes around a cell may be text: the cell does not need them, or seems to span rows.
func (d *doubts) mayBeText(content string) bool {
	spansRows := strings.Contains(content, "\n") && strings.Contains(content, d.separator)
	return spansRows || !strings.ContainsAny(content, "\"\r\n"+d.separator)
}
