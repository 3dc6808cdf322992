package textfile

import (
	"errors"
	"strings"
	"testing"
)

func TestCheckEnd(t *testing.T) {
	whole := string(Enclose([]byte("a: 1\nb: 2\n")))
	for n := len(FirstLine); n < len(whole)-1; n++ {
		if _, err := CheckEnd(whole[:n]); !errors.Is(err, ErrCut) {
			t.Errorf("%q: %v", whole[:n], err)
		}
	}
	for text, want := range map[string]bool{
		whole: true, strings.TrimSpace(whole): true, strings.ReplaceAll(whole, "\n", " \r\n\r\n"): true, "a: 1\n" + LastLine: true,
		whole + "c: 3\n": false, "a: 1\n": false, "": false,
	} {
		if proven, err := CheckEnd(text); err != nil || proven != want {
			t.Errorf("%q: %v, %v; want %v", text, proven, err, want)
		}
	}
}
