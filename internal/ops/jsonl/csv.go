package jsonl

import (
	"errors"
	"unicode"
	"unicode/utf8"
)

var errQuote = errors.New(`a quote is misplaced or not closed; put the whole cell in quotes, and write a quote in it as ""`)

// readCSVCell reads a cell as RFC 4180 describes it. An empty cell is null.
func (r *rows) readCSVCell() (cell, error) {
	if r.padded {
		r.skipSpaces()
	}
	quoted := r.skip(`"`)
	if quoted && !r.readQuoted() {
		return cell{}, errQuote
	}
	for !r.atCellEnd() {
		c := r.take()
		if quoted || c == '"' {
			return cell{}, errQuote
		}
		r.add(c)
	}
	text := string(r.text.take())
	return cell{text: text, null: text == "", quoted: quoted}, nil
}

// readQuoted reads up to the closing quote, and reports whether there is one.
func (r *rows) readQuoted() bool {
	for c := r.take(); r.err == nil; c = r.take() {
		if c == '"' && !r.skip(`"`) {
			return true
		}
		r.add(c)
	}
	return false
}

func (r *rows) skipSpaces() {
	for !r.atCellEnd() {
		c, _ := utf8.DecodeRune(r.lookAhead(utf8.UTFMax))
		if !unicode.IsSpace(c) {
			return
		}
		r.skip(string(c))
	}
}
