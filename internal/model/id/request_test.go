package id

import (
	"strings"
	"testing"
)

func TestSoundRequestID(t *testing.T) {
	for name, want := range map[string]bool{
		"a": true, "0b5c-1.x_Y": true, strings.Repeat("z", MaxRequestIDBytes): true,
		"": false, "a b": false, "a\n": false, "ü": false, "a~b": false, strings.Repeat("z", MaxRequestIDBytes+1): false,
	} {
		if ValidRequestID(name) != want {
			t.Errorf("ValidRequestID(%q) = %v", name, !want)
		}
	}
}
