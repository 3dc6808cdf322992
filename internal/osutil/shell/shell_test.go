package shell

import (
	"os/exec"
	"strings"
	"testing"
	"unicode"
)

// A shell gets each text back from its word, and runs no part of it.
func TestWord(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip(err)
	}
	texts := []string{"", "a b", "~", "=ls", "{a,b}", "*", "ü", "$(echo no)", "`echo no`", `a\'$(echo no)`, "\n$(echo no)'", "\xff1", "\u202e"}
	for b := 1; b < 256; b++ {
		texts = append(texts, string([]byte{byte(b)}), string([]byte{'a', byte(b), '7'}))
	}
	var words []string
	for _, text := range texts {
		words = append(words, unixWord(text))
	}
	line := `printf '%s\0' ` + strings.Join(words, " ")
	if strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) {
		t.Errorf("the words disturb a terminal: %q", line)
	}
	cmd := exec.CommandContext(t.Context(), bash, "-c", line)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != strings.Join(texts, "\x00")+"\x00" {
		t.Errorf("%s\nprints %q, %v", line, out, err)
	}
}

func TestArgument(t *testing.T) {
	for _, text := range []string{"cart/17", "user:ü_1.x"} {
		if got := Argument(text, "KEY"); got != text {
			t.Errorf("%q is shown as %q", text, got)
		}
	}
	for _, text := range []string{"", "cart$(>made)", "a&b", "a b", "--addr=other:1", "%PATH%", "a\u2019b", "\xff", strings.Repeat("a", 41)} {
		if got := Argument(text, "KEY"); got != "KEY" {
			t.Errorf("%q is shown as %q", text, got)
		}
	}
}

func TestWindowsWord(t *testing.T) {
	for text, want := range map[string]string{
		"":              `""`,
		"10.0.0.1:7171": `10.0.0.1:7171`,
		"a:1,b:1":       `"a:1,b:1"`,
		`certs\n1.yaml`: `"certs\n1.yaml"`,
		`C:\R & D's\`:   `"C:\R & D's\\"`,
		"a\"&b\x1b":     `"a?&b?"`,
	} {
		if got := windowsWord(text); got != want {
			t.Errorf("%q is quoted as %s, want %s", text, got, want)
		}
	}
}
