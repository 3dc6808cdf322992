//go:build !unix

package procs

import (
	"errors"
	"syscall"
)

func ownGroup(*syscall.SysProcAttr) {}

var errNoSignals = errors.New("this system cannot suspend and resume a process")

// Suspend returns an error, because this system cannot suspend a process.
func (n *Node) Suspend() error { return errNoSignals }

// Resume returns an error, because this system cannot resume a process.
func (n *Node) Resume() error { return errNoSignals }
