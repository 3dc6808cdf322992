// Package textfile reads text files as editors and shells save them.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var (
	// ErrNUL means that a text has NUL bytes.
	ErrNUL = errors.New("the text has NUL bytes, maybe because it is UTF-16 without a byte order mark; save it as UTF-8")

	errBrokenUTF16 = errors.New("its UTF-16 has half of a character, or the replacement character U+FFFD; save the original as UTF-8")
)

// NewReader returns a reader that removes a byte order mark, and converts UTF-16 with such a mark to UTF-8. It fails at
// broken UTF-16, and leaves the bytes of all other files as they are.
func NewReader(file io.Reader) io.Reader { return transform.NewReader(file, newDecoder()) }

// ToUTF8 is like NewReader for the whole content of a file.
func ToUTF8(content []byte) ([]byte, error) {
	text, _, err := transform.Bytes(newDecoder(), content)
	return text, err
}

// Decode is like ToUTF8, and also returns an error unless the result is UTF-8 without NUL bytes.
func Decode(content []byte) (string, error) {
	text, err := ToUTF8(content)
	if err != nil {
		return "", err
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return "", ErrNUL
	}
	for i, line := range bytes.Split(text, []byte("\n")) {
		if !utf8.Valid(line) {
			return "", fmt.Errorf("line %d: the text is not UTF-8; save the file as UTF-8", i+1)
		}
	}
	return string(text), nil
}

// decoder fails where the decoder of UTF-16 would silently write U+FFFD.
type decoder struct {
	transform.Transformer
	begun, isUTF16 bool
}

func newDecoder() *decoder { return &decoder{Transformer: unicode.BOMOverride(transform.Nop)} }

// Transform implements transform.Transformer.
func (d *decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	if !d.begun && len(src) > 0 {
		d.begun, d.isUTF16 = true, src[0] >= 0xfe // both marks begin with such a byte, which UTF-8 never has
	}
	written, read, err = d.Transformer.Transform(dst, src, atEOF)
	if d.isUTF16 {
		if at := bytes.Index(dst[:written], []byte(string(utf8.RuneError))); at >= 0 {
			return at, read, errBrokenUTF16
		}
	}
	return written, read, err
}
