package textfile

import "testing"

func TestFromUTF16(t *testing.T) {
	for _, c := range []struct {
		raw, text string
		ok        bool
	}{
		{"\xff\xfea\x00\xe9\x00", "aé", true},
		{"\xfe\xff\x00a\xd8\x3d\xde\x00", "a😀", true},
		{"\xff\xfea\x00b", "a", true}, // cut within a character
		{"\xff\xfe", "", true},
		{"\xff", "", false},
		{"\ufeffa", "", false}, // UTF-8
		{"", "", false},
	} {
		if text, ok := FromUTF16([]byte(c.raw)); text != c.text || ok != c.ok {
			t.Errorf("FromUTF16(%q) = %q, %v; want %q, %v", c.raw, text, ok, c.text, c.ok)
		}
	}
}
