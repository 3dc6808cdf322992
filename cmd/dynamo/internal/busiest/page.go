package busiest

import (
	"strings"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// The escape codes for styles, beside the colours of package cli.
const (
	bold  = "\x1b[1m"
	faint = "\x1b[2m"
	cyan  = "\x1b[36m"
	reset = "\x1b[0m"
)

const (
	// numberWidth is the least width of a column of numbers, so that the columns keep their places when the page refreshes.
	numberWidth = 10
	// maxWidth limits the width of a column. A longer cell moves only the rest of its own row.
	maxWidth = 40
)

// page collects lines. No text in it can send commands to a terminal.
type page struct {
	lines    []string
	coloured bool
}

// cell is a text with a colour, which may be empty.
type cell struct{ text, colour string }

func plain(text string) cell { return cell{text: text} }

type column struct {
	title    string
	width    int
	isNumber bool // its cells are aligned on the right
}

func left(title string) column  { return column{title: title, width: len(title)} }
func right(title string) column { return column{title: title, width: numberWidth, isNumber: true} }

type table struct {
	columns []column
	rows    [][]cell
}

// add adds a row with a cell for each column.
func (t *table) add(row ...cell) {
	for i := range row {
		row[i].text = cli.Visible(row[i].text)
		t.columns[i].width = max(t.columns[i].width, min(maxWidth, utf8.RuneCountInString(row[i].text)))
	}
	t.rows = append(t.rows, row)
}

func (p *page) line(colour, text string) {
	p.lines = append(p.lines, p.painted(cell{cli.Visible(text), colour}))
}

// table adds an empty line and a table, unless that has no rows.
func (p *page) table(t *table) {
	if len(t.rows) == 0 {
		return
	}
	var titles []cell
	for _, c := range t.columns {
		titles = append(titles, cell{c.title, bold})
	}
	p.lines = append(p.lines, "", p.aligned(t.columns, titles))
	for _, row := range t.rows {
		p.lines = append(p.lines, p.aligned(t.columns, row))
	}
}

func (p *page) aligned(columns []column, row []cell) string {
	texts := make([]string, len(row))
	for i, c := range row {
		texts[i] = p.painted(c)
		padding := strings.Repeat(" ", max(0, columns[i].width-utf8.RuneCountInString(c.text)))
		if columns[i].isNumber {
			texts[i] = padding + texts[i]
		} else if i < len(row)-1 {
			texts[i] += padding
		}
	}
	return strings.Join(texts, "  ")
}

func (p *page) painted(c cell) string {
	if !p.coloured || c.colour == "" {
		return c.text
	}
	return c.colour + c.text + reset
}
