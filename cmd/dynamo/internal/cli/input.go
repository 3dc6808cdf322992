package cli

import (
	"bufio"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// AwaitInput reads from standard input. It returns when the command is interrupted, even if
// read still waits for a terminal.
func AwaitInput(cmd *cobra.Command, read func(io.Reader) ([]byte, error)) ([]byte, error) {
	type input struct {
		text []byte
		err  error
	}
	done := make(chan input, 1)
	go func() {
		text, err := read(cmd.InOrStdin())
		done <- input{text, err}
	}()
	select {
	case in := <-done:
		return in.text, in.err
	case <-cmd.Context().Done():
		return nil, cmd.Context().Err()
	}
}

// IsInteractive reports whether a person can see and answer a question: the input and both
// outputs are terminals.
func IsInteractive(cmd *cobra.Command) bool {
	return IsTerminal(cmd.InOrStdin()) && IsTerminal(cmd.OutOrStdout()) && IsTerminal(cmd.ErrOrStderr())
}

// Agrees asks a question, and reports whether the answer is yes.
func Agrees(cmd *cobra.Command, question string) bool {
	cmd.PrintErrf("%s [y/N] ", question)
	line, err := AwaitInput(cmd, func(r io.Reader) ([]byte, error) { return bufio.NewReader(r).ReadSlice('\n') })
	if err != nil {
		cmd.PrintErrln() // nobody has ended the line
		return false
	}
	answer := strings.ToLower(strings.TrimSpace(string(line)))
	return answer == "y" || answer == "yes"
}
