//go:build !linux

package transport

import "syscall"

// limitSilence does nothing, because this system has no such limit. Keepalive detects a
// broken connection that is idle, and the deadline of a request detects a busy one.
func limitSilence(_, _ string, _ syscall.RawConn) error { return nil }
