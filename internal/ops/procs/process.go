package procs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
)

const (
	// maxOutput is how many bytes of each output of a process are kept. These are the first ones,
	// because the first error is usually the cause of the others.
	maxOutput = 4 << 20
	// maxInError is how many of them an error has.
	maxInError = 4 << 10
)

// Process is a process that runs or has exited. Its methods are safe for concurrent use.
type Process struct {
	name           string // in errors
	cmd            *exec.Cmd
	stdout, stderr output        // complete when exited is closed
	exited         chan struct{} // closed when the process has exited
}

// Spawn starts a command in place of its method Start. It can change the command first, or start it
// on another thread.
type Spawn func(*exec.Cmd) error

// Start starts a command and keeps its output. spawn may be nil. The caller must end the process.
func Start(name string, cmd *exec.Cmd, spawn Spawn) (*Process, error) {
	if spawn == nil {
		spawn = (*exec.Cmd).Start
	}
	p := &Process{name: name, cmd: cmd, exited: make(chan struct{})}
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &p.stdout, &p.stderr, &syscall.SysProcAttr{}
	endWithThread(cmd.SysProcAttr)
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // so that no other goroutine can end this thread, and with it the process
		defer runtime.UnlockOSThread()
		defer close(p.exited)
		err := spawn(cmd)
		started <- err
		if err == nil {
			_ = cmd.Wait() // ExitCode has the result
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	return p, nil
}

// PID returns the ID of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Stderr returns what the process has written to its standard error so far.
func (p *Process) Stderr() string {
	text, _ := p.stderr.read()
	return strings.TrimSpace(text)
}

// Await waits for a line of the standard output that contains a text, and returns the rest of this
// line. It returns an error if the process exits without such a line.
func (p *Process) Await(ctx context.Context, text string) (rest string, err error) {
	for {
		exited := p.Err() // before the read, so that no output can follow
		all, grown := p.stdout.read()
		_, after, _ := strings.Cut(all, text)
		if rest, _, complete := strings.Cut(after, "\n"); complete {
			return rest, nil
		}
		if exited != nil {
			return "", exited
		}
		select {
		case <-grown:
		case <-p.exited:
		case <-ctx.Done():
			return "", context.Cause(ctx)
		}
	}
}

// Err returns nil while the process runs. Afterwards it returns an error with its standard error.
func (p *Process) Err() error {
	select {
	case <-p.exited:
		text := p.Stderr()
		return fmt.Errorf("%s has exited: %s", p.name, text[:min(len(text), maxInError)])
	default:
		return nil
	}
}

// Wait waits until the process has exited and returns its exit code, or -1 if a signal has ended it.
func (p *Process) Wait() (code int) {
	<-p.exited
	return p.cmd.ProcessState.ExitCode()
}

// Signal sends a signal to the process.
func (p *Process) Signal(s os.Signal) error {
	if err := p.cmd.Process.Signal(s); err != nil {
		return fmt.Errorf("send signal %v to %s: %w", s, p.name, err)
	}
	return nil
}

// Stop sends a signal and waits until the process has exited. If ctx ends first, it kills the
// process. It returns an error unless the exit code is 0.
func (p *Process) Stop(ctx context.Context, s os.Signal) error {
	if err := p.Signal(s); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, p.Close)()
	if p.Wait() != 0 {
		return fmt.Errorf("%s ended with %v: %s", p.name, p.cmd.ProcessState, p.Stderr())
	}
	return nil
}

// Close kills the process if it runs, and waits until it has exited.
func (p *Process) Close() {
	if err := p.cmd.Process.Kill(); err == nil || errors.Is(err, os.ErrProcessDone) { // otherwise it may never exit
		<-p.exited
	}
}

// output keeps the first maxOutput bytes that are written to it.
type output struct {
	mu    sync.Mutex
	text  strings.Builder
	grown chan struct{} // closed by the next write; nil if nobody has read since the last one
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text.Write(b[:min(len(b), maxOutput-o.text.Len())])
	if o.grown != nil {
		close(o.grown)
		o.grown = nil
	}
	return len(b), nil
}

// read returns the text, and a channel that the next write closes.
func (o *output) read() (text string, grown <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.grown == nil {
		o.grown = make(chan struct{})
	}
	return o.text.String(), o.grown
}
