//go:build !linux

package poll

import (
	"net"
	"time"
)

// IsClosed returns false, because only Linux reports the end of a connection before its data is read.
func IsClosed(net.Conn, time.Duration) bool { return false }
