//go:build tier3

package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// namespace has a network and mounts of its own. It exists only in this test process, without a
// name or a path. It ends when its thread, its processes and the open file have ended, and the
// kernel kills the processes together with the thread. So it is cleaned up however the test ends.
type namespace struct {
	file *os.File // keeps the network namespace open
	jobs chan func()
	done chan struct{} // closed when the thread ends
}

// newNamespace starts a thread in new namespaces.
func newNamespace() (*namespace, error) {
	n := &namespace{jobs: make(chan func()), done: make(chan struct{})}
	ready := make(chan error)
	go func() {
		defer close(n.done)
		runtime.LockOSThread() // never unlocked, so that the thread ends with this goroutine
		err := n.enter()
		ready <- err
		if err != nil {
			return
		}
		for job := range n.jobs {
			job()
		}
	}()
	if err := <-ready; err != nil {
		return nil, fmt.Errorf("cannot create a network namespace: %w; tier 3 needs Linux and root (or CAP_SYS_ADMIN and CAP_NET_ADMIN)", err)
	}
	return n, nil
}

// enter moves the calling thread to new namespaces.
func (n *namespace) enter() error {
	// CLONE_NEWNS needs CLONE_FS, because threads share their root and working directory.
	if err := unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_FS); err != nil {
		return os.NewSyscallError("unshare", err)
	}
	// Hide mounts of this namespace from others.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return os.NewSyscallError("mount", err)
	}
	var err error
	n.file, err = os.Open("/proc/thread-self/ns/net")
	return err
}

// do calls f on the thread of the namespace. Sockets and processes that f creates belong to the
// namespace.
func (n *namespace) do(f func()) {
	done := make(chan struct{})
	n.jobs <- func() {
		defer close(done)
		f()
	}
	<-done
}

// close ends the thread, and so the processes in the namespace.
func (n *namespace) close() {
	close(n.jobs)
	<-n.done
	_ = n.file.Close()
}

// path returns a path of the network namespace for other programs. It is valid while this process
// runs.
func (n *namespace) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.file.Fd()) }

// start starts a command in the namespace. The kernel kills it when the namespace or this process
// ends.
func (n *namespace) start(cmd *exec.Cmd) (err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	n.do(func() { err = cmd.Start() })
	return err
}

// run runs a command in the namespace and waits for it.
func (n *namespace) run(name string, args ...string) error {
	path, err := exec.LookPath(name)
	if err != nil {
		return fmt.Errorf("tier 3 needs the program %s: install %s (on Debian: apt-get install %[2]s)", name, packageOf(name))
	}
	var out bytes.Buffer
	cmd := exec.Command(path, args...) //nolint:noctx // these programs end quickly
	cmd.Stdout, cmd.Stderr = &out, &out
	if err = n.start(cmd); err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out.Bytes()))
	}
	return nil
}

// packageOf returns the Debian package that has a program.
func packageOf(program string) string {
	return map[string]string{"ip": "iproute2", "mkfs.ext4": "e2fsprogs", "mount": "mount"}[program]
}

// forward turns the namespace into a router.
func (n *namespace) forward() (err error) {
	n.do(func() { err = os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) })
	return err
}

// tunnel creates a network device in the namespace. What the kernel sends to the device can be read from the file,
// one IP packet at a time, and what is written to the file arrives from the device.
func (n *namespace) tunnel(name string) (file *os.File, err error) {
	n.do(func() {
		var device *unix.Ifreq
		if device, err = unix.NewIfreq(name); err != nil {
			return
		}
		var fd int
		if fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0); err != nil {
			err = fmt.Errorf("%w; this test needs the device /dev/net/tun: load the kernel module tun, or give this container access to it", os.NewSyscallError("open /dev/net/tun", err))
			return
		}
		device.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		if err = unix.IoctlIfreq(fd, unix.TUNSETIFF, device); err != nil {
			_ = unix.Close(fd)
			err = os.NewSyscallError("TUNSETIFF", err)
			return
		}
		file = os.NewFile(uintptr(fd), name)
		// Otherwise the kernel may drop packets that come from another device than the one to their sender.
		for _, of := range []string{"all", name} {
			err = errors.Join(err, os.WriteFile("/proc/sys/net/ipv4/conf/"+of+"/rp_filter", []byte("0"), 0))
		}
	})
	return file, err
}

// mountImage creates a file system of size bytes in a new file and mounts it at dir, in this
// namespace only. The loop device disappears with the mount.
func (n *namespace) mountImage(image, dir string, size int64) error {
	f, err := os.Create(image)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(size), f.Close()); err != nil {
		return err
	}
	if err := n.run("mkfs.ext4", "-q", "-m", "0", image); err != nil {
		return err
	}
	if err := n.run("mount", "-o", "loop", image, dir); err != nil {
		return fmt.Errorf("%w; tier 3 needs loop devices: load the kernel module loop, or give this container access to /dev/loop-control", err)
	}
	return nil
}

// fill creates a file that uses all free space of its file system.
func (n *namespace) fill(path string) (err error) {
	n.do(func() {
		var f *os.File
		if f, err = os.Create(path); err != nil {
			return
		}
		at := int64(0)
		for size := int64(1 << 30); size >= 512 && err == nil; {
			switch err = unix.Fallocate(int(f.Fd()), 0, at, size); {
			case err == nil:
				at += size
			case errors.Is(err, unix.ENOSPC):
				size, err = size/2, nil
			}
		}
		err = errors.Join(err, f.Sync(), f.Close())
	})
	return err
}

// remove removes a file in the mounts of the namespace.
func (n *namespace) remove(path string) (err error) {
	n.do(func() { err = os.Remove(path) })
	return err
}
