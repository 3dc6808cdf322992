package jsonl

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Format says which program has written plain records. The empty one means JSON or CSV, whichever the file has.
type Format string

// The formats that a user can name.
const (
	CSV      Format = "csv"
	Postgres Format = "postgres" // the text format of COPY
	MySQL    Format = "mysql"    // the output of mysql -B
	DynamoDB Format = "dynamodb" // JSON with typed attributes
)

// Check returns an error for an unknown format.
func (f Format) Check() error {
	if !slices.Contains([]Format{"", CSV, Postgres, MySQL, DynamoDB}, f) {
		return fmt.Errorf("--format is %q; it must be csv, postgres, mysql or dynamodb, and plain JSON needs none", f)
	}
	return nil
}

// isDump reports whether the format is a table with tabs, which has backslash escapes and no quoting.
func (f Format) isDump() bool { return f == Postgres || f == MySQL }

// source yields the JSON objects of an input.
type source interface {
	// next returns an object, io.EOF at the end, a rowError, or another error after which nothing can be read.
	next() ([]byte, error)
	// position returns the line on which the latest object begins, and which object of that line it is.
	position() (line, nth uint64)
}

// rowError is the error of a row, after which the next row can be read.
type rowError struct{ error }

func (e rowError) Unwrap() error { return e.error }

// open returns the objects of a file. warn is called if they may differ from what the file's author has meant.
func open(file io.Reader, m *Mapping, warn func(string)) (source, error) {
	text, err := OpenText(file)
	switch {
	case err != nil:
		return nil, err
	case m.Key == "":
		return newLines(text), nil
	case m.Format == DynamoDB:
		return &items{objects: newRecords(text), unseen: m.expiryFields(), warn: warn}, nil
	}
	text = bufio.NewReaderSize(text, headBytes)
	peeked, err := text.Peek(headBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, readError(err)
	}
	head := string(peeked)
	if begin := trim(head); begin == "" || m.Format == "" && (begin[0] == '{' || begin[0] == '[') {
		return newRecords(text), nil
	}
	return openTable(text, head, m, warn)
}
