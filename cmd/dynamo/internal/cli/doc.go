// Package cli has what all commands share:
//
//	exit.go                  errors and their exit codes
//	flags.go                 checks of flags and arguments
//	text.go                  notes and tables that are safe for a terminal
//	terminal.go, input.go    standard output and input
//	redirected.go            secrets on standard output
//	progress.go              progress bars and lines
//	logging.go               the log
//	output.go                the output of servers, which never blocks them
package cli
