//go:build !windows

package oserr

import "syscall"

func equivalents(syscall.Errno) []syscall.Errno { return nil }

func busyOnOpen() []syscall.Errno { return nil }

func busyOnChange() []syscall.Errno { return nil }
