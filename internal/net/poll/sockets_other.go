//go:build !linux

package poll

import (
	"errors"
	"syscall"
)

// socketSet only exists on Linux.
type socketSet struct{}

func newSocketSet() (*socketSet, error) { return nil, errors.ErrUnsupported }

func (*socketSet) wait() (ready []int32, ok bool) { return nil, false }
func (*socketSet) readyNow() []int32              { return nil }
func (*socketSet) add(syscall.RawConn) error      { return errors.ErrUnsupported }
func (*socketSet) remove(syscall.RawConn) error   { return errors.ErrUnsupported }
func (*socketSet) close()                         {}
