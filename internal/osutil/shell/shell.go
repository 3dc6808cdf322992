// Package shell writes the words of commands that messages suggest, so that people can paste them.
package shell

import (
	"fmt"
	"runtime"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Word returns a text as one word for the shells of this system, without characters that disturb a terminal. It is for what the operator
// has chosen, such as paths and addresses.
func Word(text string) string {
	if runtime.GOOS == "windows" {
		return windowsWord(text)
	}
	return unixWord(text)
}

// windowsWord uses double quotes, the only ones that both cmd and PowerShell know. The two have no common escape for
// variables such as %NAME% and $NAME, so these remain.
func windowsWord(text string) string {
	if isPlain(text) && !strings.ContainsAny(text, "@,") { // PowerShell operators
		return text
	}
	text = strings.Map(func(r rune) rune {
		if r == '"' || !unicode.IsPrint(r) { // Windows allows neither quotes nor control characters in paths
			return '?'
		}
		return r
	}, text)
	// Trailing backslashes would escape the closing quote unless they are doubled.
	trailing := text[len(strings.TrimRight(text, `\`)):]
	return `"` + text + trailing + `"`
}

func unixWord(text string) string {
	switch {
	case isPlain(text):
		return text
	case utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "'" + strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`).Replace(text) + "'" // fish has escapes within quotes
	}
	// No quote is left in the result, so a shell that does not know $'…' runs no part of it either.
	word := []byte("$'")
	for _, b := range []byte(text) {
		if b < utf8.RuneSelf && isPlain(string(rune(b))) {
			word = append(word, b)
		} else {
			word = fmt.Appendf(word, `\%03o`, b)
		}
	}
	return string(word) + "'"
}

// maxArgument limits the bytes of a text that Argument shows, so that a command fits on a line.
const maxArgument = 40

// Argument returns a text if it needs no quotes and is no flag, and otherwise a placeholder. It is for what strangers may have
// chosen, such as keys, because no quotes are safe in all shells, those of Windows included.
func Argument(text, placeholder string) string {
	if len(text) > maxArgument || !isPlain(text) || text[0] == '-' || strings.ContainsAny(text, "%@,") {
		return placeholder
	}
	return text
}

// isPlain reports whether a Unix shell takes a text as one word, without changes. zsh expands a word that begins with =.
func isPlain(text string) bool {
	return text != "" && text[0] != '=' && !strings.ContainsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_@%+=:,./-", r)
	})
}
