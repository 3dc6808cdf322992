package jsonl

import (
	"bufio"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/ops/backup"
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
	case begins("\xff\xfe", "{\x00", "[\x00"):
		return bufio.NewReader(&utf16Reader{in: in, order: binary.LittleEndian}), nil
	case begins("\xfe\xff", "\x00{", "\x00["):
		return bufio.NewReader(&utf16Reader{in: in, order: binary.BigEndian}), nil
	}
	return in, nil
}

// readError explains an error of the input.
func readError(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the file is truncated; copy it again")
	}
	return fmt.Errorf("the file cannot be read: %w", err)
}

// utf16Reader converts UTF-16 to UTF-8. It fails at half of a surrogate pair, where other decoders would change the text.
type utf16Reader struct {
	in    io.Reader
	order binary.ByteOrder
	unit  [2]byte
	left  []byte // of the latest character
}

func (u *utf16Reader) Read(b []byte) (int, error) {
	if len(u.left) == 0 {
		r, err := u.readUnit()
		if err != nil {
			return 0, err
		}
		if utf16.IsSurrogate(r) {
			second, _ := u.readUnit() // 0 after an error, which makes no pair
			if r = utf16.DecodeRune(r, second); r == utf8.RuneError {
				return 0, errors.New("its UTF-16 has half of a surrogate pair")
			}
		}
		u.left = utf8.AppendRune(nil, r)
	}
	n := copy(b, u.left)
	u.left = u.left[n:]
	return n, nil
}

func (u *utf16Reader) readUnit() (rune, error) {
	if _, err := io.ReadFull(u.in, u.unit[:]); err != nil {
		return 0, err
	}
	return rune(u.order.Uint16(u.unit[:])), nil
}
