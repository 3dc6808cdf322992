package poll

import (
	"errors"
	"os"
	"syscall"
	"time"
	"unsafe"
)

// socketSet is an instance of epoll. It reports a socket as long as that has data, so a reader may leave some unread.
// Go's scheduler waits for the instance as for a socket, so no thread is blocked.
type socketSet struct {
	fd     int
	file   *os.File
	raw    syscall.RawConn
	poll   func(fd uintptr) (done bool) // created only once, because that allocates
	peek   func(fd uintptr)             // poll without its result
	events [maxReady]syscall.EpollEvent
	ready  []int32
}

func newSocketSet() (*socketSet, error) {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	err = syscall.SetNonblock(fd, true) // so that NewFile passes it to the scheduler
	s := &socketSet{fd: fd, file: os.NewFile(uintptr(fd), "epoll")}
	if err == nil {
		err = s.file.SetReadDeadline(time.Time{}) // fails if the scheduler cannot wait for it
	}
	if err == nil {
		s.raw, err = s.file.SyscallConn()
	}
	if err != nil {
		return nil, errors.Join(err, s.file.Close())
	}
	s.poll, s.peek = s.pollNow, func(fd uintptr) { s.pollNow(fd) }
	return s, nil
}

// wait waits until sockets have data or have ended, and returns them. They are valid until the next call. ok is false after
// close.
func (s *socketSet) wait() (ready []int32, ok bool) {
	err := s.raw.Read(s.poll)
	return s.ready, err == nil
}

// readyNow returns the sockets that are ready at this moment. They are valid until the next call of it or of wait.
func (s *socketSet) readyNow() []int32 {
	s.ready = s.ready[:0]
	_ = s.raw.Control(s.peek) // after close no socket is ready
	return s.ready
}

// pollNow sets ready without waiting, and reports whether it has elements. It uses a raw system call, as package frame does.
// Without a timeout, the call cannot be interrupted.
func (s *socketSet) pollNow(fd uintptr) bool {
	s.ready = s.ready[:0]
	n, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, fd, uintptr(unsafe.Pointer(&s.events)), maxReady, 0, 0, 0)
	if errno != 0 {
		panic("poll: epoll_pwait: " + errno.Error()) // only wrong arguments make it fail
	}
	for i := range n {
		s.ready = append(s.ready, s.events[i].Fd)
	}
	return n > 0
}

func (s *socketSet) add(conn syscall.RawConn) error { return s.change(syscall.EPOLL_CTL_ADD, conn) }

func (s *socketSet) remove(conn syscall.RawConn) error { return s.change(syscall.EPOLL_CTL_DEL, conn) }

func (s *socketSet) change(op int, conn syscall.RawConn) (err error) {
	closed := conn.Control(func(fd uintptr) {
		err = syscall.EpollCtl(s.fd, op, int(fd), &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)})
	})
	return errors.Join(closed, err)
}

func (s *socketSet) close() { _ = s.file.Close() }
