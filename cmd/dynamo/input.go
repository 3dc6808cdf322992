package main

import (
	"bufio"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// awaitInput reads from standard input. It returns when the command is interrupted, even if
// read still waits for a terminal.
func awaitInput(cmd *cobra.Command, read func(io.Reader) ([]byte, error)) ([]byte, error) {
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

// isInteractive reports whether a person can see and answer a question: the input and both
// outputs are terminals.
func isInteractive(cmd *cobra.Command) bool {
	return isTerminal(cmd.InOrStdin()) && isTerminal(cmd.OutOrStdout()) && isTerminal(cmd.ErrOrStderr())
}

// agrees asks a question, and reports whether the answer is yes.
func agrees(cmd *cobra.Command, question string) bool {
	cmd.PrintErrf("%s [y/N] ", question)
	line, err := awaitInput(cmd, func(r io.Reader) ([]byte, error) { return bufio.NewReader(r).ReadSlice('\n') })
	if err != nil {
		cmd.PrintErrln() // nobody has ended the line
		return false
	}
	answer := strings.ToLower(strings.TrimSpace(string(line)))
	return answer == "y" || answer == "yes"
}
