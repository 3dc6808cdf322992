package cli

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The escape codes for colours on a terminal.
const (
	Green  = "\x1b[32m"
	Yellow = "\x1b[33m"
	Red    = "\x1b[31m"
	plain  = "\x1b[0m"
)

// Page is a text for people.
type Page struct {
	strings.Builder
	Coloured bool
}

// Linef adds a line.
func (p *Page) Linef(format string, args ...any) { fmt.Fprintf(&p.Builder, format+"\n", args...) }

// Paint adds lines in a colour. They cannot send commands to a terminal.
func (p *Page) Paint(colour string, lines ...string) {
	for _, line := range lines {
		p.Linef("%s", p.painted(visible(line, ""), colour))
	}
}

func (p *Page) painted(s, colour string) string {
	if !p.Coloured || colour == "" {
		return s
	}
	return colour + s + plain
}

// Table adds rows in aligned columns, with two spaces between them. The colour codes do not count for
// the width.
func (p *Page) Table(rows [][]string) {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			row[i] = visible(cell, "")
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
		}
	}
	for _, row := range rows {
		for i, cell := range row {
			p.WriteString(p.painted(cell, colourOf(cell)))
			if i < len(row)-1 {
				p.WriteString(strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)+2))
			}
		}
		p.WriteByte('\n')
	}
}

// Section adds an empty line and a table, unless that has only its header.
func (p *Page) Section(rows [][]string) {
	if len(rows) > 1 {
		p.WriteByte('\n')
		p.Table(rows)
	}
}

// colourOf returns the colour of a member's status or state, or nothing for other cells.
func colourOf(cell string) string {
	switch cell {
	case "alive":
		return Green
	case "suspected", "joining", "leaving":
		return Yellow
	case "dead":
		return Red
	}
	return ""
}

// Visible returns a text that cannot send commands to a terminal.
func Visible(text string) string { return visible(text, "") }

// visible returns a text for a terminal. Characters that cannot be seen become escapes, as in Go, except those in keep.
func visible(text, keep string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, n := utf8.DecodeRuneInString(text)
		if valid := r != utf8.RuneError || n > 1; valid && (unicode.IsGraphic(r) || strings.ContainsRune(keep, r)) {
			b.WriteString(text[:n])
		} else {
			b.WriteString(strings.Trim(strconv.Quote(text[:n]), `"`))
		}
		text = text[n:]
	}
	return b.String()
}

// Plural returns "1 node", "2 nodes".
func Plural[N int | int64 | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
