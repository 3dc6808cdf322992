//go:build !linux

package poll

import "net"

// IsClosed returns false, because only Linux reports the end of a connection before its data is read.
func IsClosed(net.Conn) bool { return false }
