// Package oserr handles the system errors that differ between Unix and Windows.
package oserr

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// busyLimit is how long an operation waits for another program to close a file. That is enough to scan or copy the
	// largest data files. Like a system call on a slow disk, the wait cannot be cancelled.
	busyLimit = 30 * time.Second
	busyPause = 10 * time.Millisecond
)

// Is reports whether err is this Unix error or its Windows equivalent. Package syscall defines the Unix errors on Windows too,
// but Windows never returns them.
func Is(err error, unix syscall.Errno) bool {
	return errors.Is(err, unix) || isOneOf(err, equivalents(unix))
}

// InText is like Is for an error of which only the text is left.
func InText(text string, unix syscall.Errno) bool {
	return slices.ContainsFunc(append(equivalents(unix), unix), func(code syscall.Errno) bool {
		return strings.Contains(text, ": "+code.Error())
	})
}

// RetryOpen repeats an operation that opens a file while another program denies access to it. Only Windows allows that.
func RetryOpen(open func() error) error { return retry(open, busyOnOpen()) }

// RetryChange repeats an operation that renames, replaces or removes a file while another program has the file open.
// Windows refuses these operations even if that program only reads, as virus scanners and backup tools do.
func RetryChange(change func() error) error { return retry(change, busyOnChange()) }

// retry repeats an operation while it fails with one of the busy errors, for at most busyLimit.
func retry(operation func() error, busy []syscall.Errno) error {
	err := operation()
	if !isOneOf(err, busy) {
		return err
	}
	limit := time.After(busyLimit)
	for isOneOf(err, busy) {
		select {
		case <-limit:
			return operation() // the machine may have slept through the whole wait
		case <-time.After(busyPause):
			err = operation()
		}
	}
	return err
}

func isOneOf(err error, codes []syscall.Errno) bool {
	code, ok := errors.AsType[syscall.Errno](err)
	return ok && slices.Contains(codes, code)
}
