package keyfile

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

// decodeText returns the text of a file in UTF-8, or in UTF-16 with a byte order mark.
func decodeText(b []byte) (string, error) {
	if text, ok := textfile.FromUTF16(b); ok {
		return text, nil
	}
	b = bytes.TrimPrefix(b, []byte("\ufeff"))
	if bytes.IndexByte(b, 0) >= 0 && len(b) > 2*KeyBytes {
		return "", errors.New("it has NUL bytes, maybe because it is UTF-16 without a byte order mark; save it as UTF-8")
	}
	if !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0 {
		return "", fmt.Errorf("it has %d bytes and is not text; a binary key has exactly %d, without a line ending", len(b), KeyBytes)
	}
	return string(b), nil
}
