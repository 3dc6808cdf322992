package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/osutil/safejson"
	"github.com/dynamo-kv/dynamo/internal/osutil/self"
)

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	if o, ok := stream.(*output); ok {
		stream = o.to
	}
	f, ok := stream.(*os.File)
	return ok && self.IsTerminal(f)
}

// usualHeight is the number of lines of a terminal that does not tell its size.
const usualHeight = 24

// Height returns the number of lines of a terminal.
func Height(terminal io.Writer) int {
	f, ok := terminal.(*os.File)
	if !ok {
		return usualHeight
	}
	return cmp.Or(self.TerminalHeight(f), usualHeight)
}

// Colours reports whether to print colours on a stream: on a terminal, unless NO_COLOR is
// set (https://no-color.org).
func Colours(w io.Writer) bool { return IsTerminal(w) && os.Getenv("NO_COLOR") == "" }

// Printf prints to a command's standard output.
func Printf(cmd *cobra.Command, format string, args ...any) error {
	return Write(cmd, fmt.Appendf(nil, format, args...))
}

// Write prints text or bytes to a command's standard output. With --json it escapes control characters, also in the
// answers of nodes that a command passes on.
func Write[T string | []byte](cmd *cobra.Command, b T) error {
	out := cmd.OutOrStdout()
	if asJSON, _ := cmd.Flags().GetBool("json"); asJSON { // false for a command without the flag
		out = safejson.Writer{To: out}
	}
	if _, err := out.Write([]byte(b)); err != nil {
		return Exitf(ExitUsage, "standard output: %w", err)
	}
	return nil
}

// PrintJSON prints v as one line of JSON.
func PrintJSON(cmd *cobra.Command, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("encode the output: %v", err)) // cannot happen for plain structs
	}
	return Write(cmd, append(b, '\n'))
}

// PrintResult prints a result as JSON if asJSON is set, and otherwise its text.
func PrintResult(cmd *cobra.Command, asJSON bool, result any, text string) error {
	if asJSON {
		return PrintJSON(cmd, result)
	}
	return Write(cmd, text)
}
