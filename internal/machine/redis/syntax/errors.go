package syntax

import (
	"fmt"
	"strings"
)

// Errors that clients recognize by their text.
const (
	ErrSyntax      = "ERR syntax error"
	ErrInteger     = "ERR value is not an integer or out of range"
	ErrHashInteger = "ERR hash value is not an integer"
	ErrOverflow    = "ERR increment or decrement would overflow"
	ErrDecrement   = "ERR decrement would overflow"
	ErrCursor      = "ERR invalid cursor"
	ErrWrongType   = "WRONGTYPE Operation against a key holding the wrong kind of value"
)

// MaxShownBytes limits the text of a client in an error.
const MaxShownBytes = 128

// Shorten returns the part of a client's text that an error shows.
func Shorten(text []byte) []byte { return text[:min(len(text), MaxShownBytes)] }

// WrongArity returns the error line for a command with too few or too many arguments.
func WrongArity(name string) string {
	return "ERR wrong number of arguments for '" + name + "' command"
}

// UnknownSubcommand returns the error line for a subcommand that does not exist.
func UnknownSubcommand(name string, sub []byte) string {
	return fmt.Sprintf("ERR unknown subcommand '%s'. Try %s HELP.", Shorten(sub), strings.ToUpper(name))
}
