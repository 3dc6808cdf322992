package jsonl

import (
	"fmt"
	"strings"
)

// readDumpCell reads a cell as PostgreSQL's COPY and mysql -B write it. Quotes are ordinary characters, and an empty cell is
// an empty string.
func (r *rows) readDumpCell() (cell, error) {
	if r.skip(`\N`) {
		if !r.atCellEnd() {
			return cell{}, r.unknownEscape('N')
		}
		return cell{null: true}, nil
	}
	codes, meanings := `\bfnrtv`, "\\\b\f\n\r\t\v"
	if r.format == MySQL { // INTO OUTFILE puts a backslash before a real tab or line break
		codes, meanings = "\\0nt\n\t", "\\\x00\n\t\n\t"
	}
	for !r.atCellEnd() {
		c := r.take()
		if c == '\\' {
			i := strings.IndexByte(codes, r.peek())
			if i < 0 {
				return cell{}, r.unknownEscape(r.peek())
			}
			r.take()
			c = meanings[i]
		}
		r.add(c)
	}
	text := string(r.text.take())
	return cell{text: text, null: r.format == MySQL && text == "NULL"}, nil
}

func (r *rows) unknownEscape(code byte) error {
	return fmt.Errorf(`a backslash precedes %q, which %s does not write; check --format, or write a backslash as \\`, []byte{code}, r.format)
}

// skipEndOfCopy consumes the line with which pg_dump ends a table, and reports whether it follows.
func (r *rows) skipEndOfCopy() bool { return r.format == Postgres && r.skip(`\.`+r.lineEnd) }
