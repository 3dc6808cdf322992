package proxy

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

// tlsHandshake begins a connection with TLS.
const tlsHandshake = "\x16\x03"

// dialerOf returns the ID of the node that has opened an accepted connection, or nil if that was a client. It needs Linux.
func (n *Network) dialerOf(conn net.Conn) *string {
	socket := remoteSocket(conn)
	isSocket := func(descriptor string) bool {
		target, err := os.Readlink(descriptor)
		return err == nil && target == socket
	}
	for key := range n.nodes.Range {
		node := key.(*procs.Node)
		if node.Process() == nil {
			continue
		}
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", node.Process().PID())) // the pattern is valid
		if slices.ContainsFunc(descriptors, isSocket) {
			return &node.ID
		}
	}
	return nil
}

// remoteSocket returns the kernel's name for the other end of a connection on loopback, or "".
func remoteSocket(conn net.Conn) string {
	const localColumn, remoteColumn, inodeColumn = 1, 2, 9
	hasPort := func(column string, addr net.Addr) bool {
		return strings.HasSuffix(column, fmt.Sprintf(":%04X", addr.(*net.TCPAddr).Port))
	}
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(table)) {
		columns := strings.Fields(line)
		if hasPort(columns[localColumn], conn.RemoteAddr()) && hasPort(columns[remoteColumn], conn.LocalAddr()) {
			return "socket:[" + columns[inodeColumn] + "]"
		}
	}
	return ""
}
