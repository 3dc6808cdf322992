//go:build !linux

package poll

import (
	"net"
	"time"
)

// IsClosedAndSilent returns false, because only Linux reports the end of a connection before its data is read.
func IsClosedAndSilent(net.Conn, time.Duration) bool { return false }
