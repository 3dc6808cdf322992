package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

// relays carry the connections between the servers of a store, so that one server can be cut off from the others. Clients
// connect to the servers directly.
type relays struct {
	addrs     []string // at which the servers reach each other
	listeners []net.Listener
	cut       atomic.Pointer[cut] // nil while all servers reach each other
}

// cut holds back all data to and from one server, as a network does that drops packets.
type cut struct {
	server, pid int
	healed      chan struct{}
}

// start starts a relay for the address of each server.
func (r *relays) start(servers []string) error {
	for i, to := range servers {
		l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", procs.AnyPort)
		if err != nil {
			return err
		}
		r.addrs, r.listeners = append(r.addrs, l.Addr().String()), append(r.listeners, l)
		go func() {
			for in, err := l.Accept(); err == nil; in, err = l.Accept() {
				go r.carry(in, i, to)
			}
		}()
	}
	return nil
}

// Close stops accepting connections. The open ones end with the servers.
func (r *relays) Close() error {
	for _, l := range r.listeners {
		_ = l.Close() // nothing is lost
	}
	return nil
}

// cutOff cuts off a server until heal is called.
func (r *relays) cutOff(server, pid int) (heal func()) {
	c := &cut{server, pid, make(chan struct{})}
	r.cut.Store(c)
	return func() {
		r.cut.Store(nil)
		close(c.healed)
	}
}

// carry connects in to a server, and copies data until one side ends.
func (r *relays) carry(in net.Conn, server int, addr string) {
	defer func() { _ = in.Close() }()
	out, err := new(net.Dialer).DialContext(context.Background(), "tcp", addr)
	if err != nil {
		return
	}
	pass := func(to, from net.Conn) {
		defer func() { _ = to.Close() }()
		var checked *cut
		for buffer := make([]byte, 64<<10); ; {
			n, readErr := from.Read(buffer)
			if c := r.cut.Load(); c != nil && c != checked {
				if checked = c; c.server == server || hasDialled(c.pid, in) {
					<-c.healed
				}
			}
			if _, err := to.Write(buffer[:n]); err != nil || readErr != nil {
				return
			}
		}
	}
	go pass(in, out)
	pass(out, in)
}

// hasDialled reports whether a process has the other end of a connection on loopback. It looks at the sockets of the process,
// because reading /proc/net/tcp for each connection would slow down the other servers.
func hasDialled(pid int, accepted net.Conn) bool {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		panic(fmt.Sprintf("a cut needs Linux 5.6 or later: %v", err))
	}
	defer func() { _ = unix.Close(process) }()
	files, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	return slices.ContainsFunc(files, func(file os.DirEntry) bool {
		number, _ := strconv.Atoi(file.Name())
		fd, err := unix.PidfdGetfd(process, number, 0)
		if errors.Is(err, unix.EBADF) { // it was closed meanwhile
			return false
		} else if err != nil {
			panic(fmt.Sprintf("a cut needs the right to see the sockets of a server: %v", err))
		}
		defer func() { _ = unix.Close(fd) }()
		local, _ := unix.Getsockname(fd) // nil for other files
		remote, _ := unix.Getpeername(fd)
		return hasPort(local, accepted.RemoteAddr()) && hasPort(remote, accepted.LocalAddr())
	})
}

func hasPort(s unix.Sockaddr, of net.Addr) bool {
	a, ok := s.(*unix.SockaddrInet4)
	return ok && a.Port == of.(*net.TCPAddr).Port
}
