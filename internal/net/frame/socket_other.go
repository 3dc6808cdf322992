//go:build !unix

package frame

import (
	"errors"
	"net"
	"sync/atomic"
	"syscall"
)

type socket struct {
	net.Conn
	waiting *atomic.Bool
}

func socketOf(net.Conn) *socket { return nil }

func (*socket) raw() syscall.RawConn { return nil }

func (*socket) readAtOnce([]byte) (int, error) { return 0, errors.ErrUnsupported }

func (*socket) peek(int) []byte { return nil }

func (*socket) writeAtOnce([]byte) int { return 0 }
