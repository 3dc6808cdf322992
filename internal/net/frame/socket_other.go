//go:build !unix

package frame

import (
	"errors"
	"net"
	"syscall"
)

type socket struct{ net.Conn }

func socketOf(net.Conn) *socket { return nil }

func (*socket) raw() syscall.RawConn { return nil }

func (*socket) readAtOnce([]byte) (int, error) { return 0, errors.ErrUnsupported }

func (*socket) writeAtOnce([]byte) int { return 0 }
