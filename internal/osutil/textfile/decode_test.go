package textfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestToUTF8(t *testing.T) {
	for _, c := range []struct {
		raw, text string
		err       error
	}{
		{"", "", nil},
		{"\ufeffa\ufffd", "a\ufffd", nil},
		{"\ufeffa\xe9", "a\xe9", nil}, // the caller knows which line to name
		{"\xff", "\xff", nil},
		{"\xff\xfe", "", nil},
		{"\xff\xfea\x00\xe9\x00", "aé", nil},
		{"\xfe\xff\x00a\xd8\x3d\xde\x00", "a😀", nil},
		{"\xff\xfea\x00b", "a", errBrokenUTF16},
		{"\xff\xfea\x00\x00\xd8b\x00c\x00", "a", errBrokenUTF16},
		{"\xfe\xff\x00a\xd8\x3d", "a", errBrokenUTF16},
	} {
		if text, err := ToUTF8([]byte(c.raw)); string(text) != c.text || !errors.Is(err, c.err) {
			t.Errorf("%q is %q, %v; want %q, %v", c.raw, text, err, c.text, c.err)
		}
		if text, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(c.raw)))); string(text) != c.text || !errors.Is(err, c.err) {
			t.Errorf("%q is read as %q, %v; want %q, %v", c.raw, text, err, c.text, c.err)
		}
	}
}

func TestDecodeRefusesOtherEncodings(t *testing.T) {
	for raw, want := range map[string]string{
		"a\nZ\xfcrich": "line 2: the text is not UTF-8", "a\x00b\x00": "NUL bytes", "\xff\xfe\x00\x00a\x00\x00\x00": "NUL bytes", "\xff\xfea": "half of a character",
	} {
		if text, err := Decode([]byte(raw)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is %q, %v; want an error with %q", raw, text, err, want)
		}
	}
}
