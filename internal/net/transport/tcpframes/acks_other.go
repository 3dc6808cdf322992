//go:build !linux

package tcpframes

import "net"

// delayAcks returns a function that does nothing, because this system has no such option.
func delayAcks(net.Conn) func() { return func() {} }
