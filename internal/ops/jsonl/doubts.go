package jsonl

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	chooseFormat = "add --format postgres or --format mysql if the file is from PostgreSQL's COPY or mysql -B, and --format csv if it is CSV"

	mayBeEscape = "a backslash or NULL may be text, or may stand for something else; " + chooseFormat
	mayBeQuoted = "a quote may be CSV quoting, or a part of the text; " + chooseFormat + "; export JSON from other programs that do not quote"

	doubtEmpty = `"" is imported as null, like an empty cell; to keep empty strings, export JSON, or use COPY's text with --format postgres`
	doubtCR    = "the row ends with CR LF, but the header with LF; if the CR belongs to the last cell, put that cell in quotes"
	doubtNull  = "NULL is imported as null; mysql -B prints the text 'NULL' in the same way, so export JSON if the table has that text"
)

// dumped matches a cell that has a null or an escape of a dump.
var dumped = regexp.MustCompile(`^(\\N|NULL)$|\\[\\0bfnrtv]`)

// doubts finds cells that can be read in two ways. It refuses those that depend on the file's format, and warns of the others once for each reason.
type doubts struct {
	warn       func(string)
	separator  string
	mayBeDump  bool            // backslashes may be escapes
	mayBePlain bool            // quotes may be text
	open       map[string]bool // the warnings that are possible in this file, and have not been given
}

func newDoubts(d dialect, header []cell, warn func(string)) *doubts {
	quotesAll := !slices.ContainsFunc(header, func(c cell) bool { return !c.quoted })
	guessed := d.format == "" && !quotesAll
	mayBeDump := guessed && (d.separator == '\t' || len(header) == 1)
	return &doubts{
		warn: warn, separator: string(d.separator), mayBeDump: mayBeDump,
		mayBePlain: mayBeDump || guessed && d.separator == '|', // sqlite3 and psql -A write bars, and no quoting
		open: map[string]bool{
			doubtEmpty: guessed,
			doubtCR:    guessed && d.lineEnd == "\n",
			doubtNull:  d.format == MySQL,
		},
	}
}

// check looks at the result of reading a row. It returns an ambiguity if the row depends on the format, and otherwise err.
func (d *doubts) check(line uint64, cells []cell, err error) error {
	hasQuote := errors.Is(err, errQuote) || slices.ContainsFunc(cells, func(c cell) bool { return c.quoted && d.mayBeText(c.text) })
	if d.mayBePlain && hasQuote {
		return ambiguity{errors.New(mayBeQuoted)}
	}
	if d.mayBeDump && slices.ContainsFunc(cells, func(c cell) bool { return dumped.MatchString(c.text) }) {
		return ambiguity{errors.New(mayBeEscape)}
	}
	when := func(holds bool, reason string) {
		if holds && d.open[reason] {
			d.open[reason] = false
			d.warn(fmt.Sprintf("line %d: %s", line, reason))
		}
	}
	for _, c := range cells {
		when(c.quoted && c.null, doubtEmpty)
		when(c.beforeCRLF && !c.quoted, doubtCR)
		when(c.null && c.text != "", doubtNull)
	}
	return err
}

// mayBeText reports whether the quotes around a cell may be text: the cell does not need them, or seems to span rows.
func (d *doubts) mayBeText(content string) bool {
	spansRows := strings.Contains(content, "\n") && strings.Contains(content, d.separator)
	return spansRows || !strings.ContainsAny(content, "\"\r\n"+d.separator)
}
