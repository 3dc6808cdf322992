package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// The exit codes. Scripts use them, so they must not change.
const (
	ExitOK          = 0
	ExitNotFound    = 1
	ExitDamaged     = 1
	ExitRefused     = 1
	ExitUsage       = 2
	ExitSiblings    = 3
	ExitNotDone     = 4
	ExitUnknown     = 5
	ExitUnreachable = 6
	ExitNode        = 7
	ExitMustRun     = 8
	ExitCondition   = 9
	ExitUnavailable = 10
	ExitLockLost    = 11
)

// ExitCodes describes the exit codes to users.
const ExitCodes = `  0  Success.
  1  get: the key is not found. doctor: something is damaged. backup --check,
     restore: a part of the backup is damaged. counter, set, map, ttl: the key,
     member or field is not found. check-redis: commands would be refused.
  2  The command or the request is invalid: a flag, a configuration, a key, a
     context, or a value that is too large. doctor: the check failed.
  3  get: the key has several siblings. They are on standard output as JSON.
  4  Not done: too few replicas, an overloaded node, too many siblings, no
     space, a refusal, a timeout, or an interrupt. A write was not stored, and
     you may repeat it. migrate: the data remains in the old engine. backup,
     restore: repeat the command to continue. --wait: the cluster change
     continues. get: the key is a set or a map, which is on standard output.
  5  A write may or may not be stored. Read the key; do not retry an increment.
     leave, remove, replace, layout: repeat the command.
  6  No node answers at the addresses.
  7  serve, dev, bench: a node could not start, or has failed.
  8  status --may-stop: the node must not stop yet.
  9  put, delete: the condition does not hold for the guarded key. Nothing was
     written. lock: somebody else holds the lock. restore, import: keys differ
     from the file, and were left as they are.
 10  status --check: clients of the node cannot read or write all keys.
 11  lock: the lock was lost while the command ran. Otherwise lock exits with
     the code of its command, once that has started.`

// Error is an error with an exit code.
type Error struct {
	Code int
	Hint string // an extra line that says what to do; may be empty
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// Exitf returns an error with an exit code.
func Exitf(code int, format string, args ...any) error {
	return &Error{Code: code, Err: fmt.Errorf(format, args...)}
}

// Usagef returns an error about a command line, with a hint to the help.
func Usagef(cmd *cobra.Command, format string, args ...any) error {
	return Usage(cmd, fmt.Errorf(format, args...))
}

// Exit adds an exit code to an error. It returns nil for nil.
func Exit(code int, err error) error {
	if err == nil {
		return nil
	}
	return &Error{Code: code, Err: err}
}

// passedOn is the exit code of another program, which has printed its own errors.
type passedOn int

func (p passedOn) Error() string { return fmt.Sprint("exit code ", int(p)) }

// PassedOn returns an error that makes this program exit with the code of another one, and print nothing.
func PassedOn(code int) error { return passedOn(code) }

// Usage is like Usagef for an error. It returns nil for nil.
func Usage(cmd *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	return &Error{Code: ExitUsage, Err: err, Hint: fmt.Sprintf("Run '%s --help' for help.", cmd.CommandPath())}
}

// CodeOf returns the exit code that an error has, or ExitOK if it has none.
func CodeOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ExitOK
}

// Report prints an error and returns the exit code.
func Report(stderr io.Writer, err error) int {
	if err == nil {
		return ExitOK
	}
	if code, ok := errors.AsType[passedOn](err); ok {
		return int(code)
	}
	code, hint := ExitUsage, "Run 'dynamo --help' for the commands." // an error without a code is one of cobra about the command line
	if e, ok := errors.AsType[*Error](err); ok {
		code, hint = e.Code, e.Hint
	}
	text := "dynamo: " + strings.TrimPrefix(err.Error(), "dynamo: ") + "\n" // errors of the library have this prefix already
	if hint != "" {
		text += hint + "\n"
	}
	_, _ = io.WriteString(stderr, visible(text, "\n\t")) // the exit code still reports the error
	return code
}
