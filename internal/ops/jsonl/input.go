package jsonl

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

// beginBytes is enough of a file to tell what it is.
const beginBytes = 32

// OpenText returns the content of a file in UTF-8, or says what the file is instead.
func OpenText(file io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReaderSize(file, bufferBytes)
	begin, err := in.Peek(beginBytes)
	if strings.HasPrefix(string(begin), "\x1f\x8b") {
		var unpacked io.Reader
		if unpacked, err = gzip.NewReader(in); err == nil {
			in = bufio.NewReaderSize(unpacked, bufferBytes)
			begin, err = in.Peek(beginBytes)
		}
	}
	begins := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(string(begin), p) })
	}
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, readError(err)
	case backup.HasSignature(begin):
		return nil, errors.New("it is a backup; use dynamo restore")
	case begins("REDIS0", "VALKEY0"):
		return nil, errors.New("it is a Redis RDB file; examples/fromredis shows how to copy its keys")
	case begins("PK\x03\x04", "\xd0\xcf\x11\xe0"):
		return nil, errors.New(`it is compressed, or a spreadsheet; decompress it first, or save it as "CSV UTF-8"`)
	case begins("\x1f\x8b", "\x28\xb5\x2f\xfd", "BZh", "\xfd7zXZ"):
		return nil, errors.New("it is compressed, and not just with gzip; decompress it first")
	case begins("\xff\xfe\x00\x00", "\x00\x00\xfe\xff"):
		return nil, errors.New("it is in UTF-32; save it as UTF-8")
	case begins("{\x00", "[\x00", "\x00{", "\x00["):
		return nil, textfile.ErrNUL
	}
	return bufio.NewReaderSize(textfile.NewReader(in), bufferBytes), nil
}

// readError explains an error of the input.
func readError(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the file is truncated; copy it again")
	}
	return fmt.Errorf("the file cannot be read: %w", err)
}
