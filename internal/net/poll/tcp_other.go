//go:build !linux

package poll

import (
	"net"
	"time"
)

// IsClosedAndSilent returns false, because only Linux reports the end of a connection before its data is read.
func IsClosedAndSilent(net.Conn, time.Duration) bool { return false }

// HasOnlyStoppedSending returns false, like IsClosedAndSilent.
func HasOnlyStoppedSending(net.Conn) bool { return false }

// Unread says that the number of bytes in a socket is unknown.
func Unread(net.Conn) (n int, ok bool) { return 0, false }

func received(net.Conn) int64 { return 0 }

func ageOf(net.Conn) (age time.Duration, ok bool) { return 0, false }
