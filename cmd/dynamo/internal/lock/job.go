package lock

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

const (
	// maxStopTime limits the time between SIGTERM and SIGKILL.
	maxStopTime = 10 * time.Second

	// The exit codes of shells.
	exitCannotRun = 126
	exitNotFound  = 127
	exitSignalled = 128 // plus the signal
)

// job is the command that runs under the lock.
type job struct{ *exec.Cmd }

// newJob returns a job that has not started, if its program exists.
func newJob(command []string) (job, error) {
	if _, err := exec.LookPath(command[0]); err != nil {
		return job{}, cannotRun(err)
	}
	c := exec.CommandContext(context.Background(), command[0], command[1:]...) // run stops it
	c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
	return job{c}, nil
}

func cannotRun(err error) error {
	code := exitCannotRun
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		code = exitNotFound
	}
	return cli.Exitf(code, "cannot run the command: %w", err)
}

// run runs the job until it exits or the lock is lost, and then stops all its processes. The error has its exit code.
// ctx ends with the first interrupt.
func (j job) run(ctx context.Context, lock *client.Lock) error {
	passed := slices.DeleteFunc(passedSignals(), signal.Ignored) // as under nohup; the job inherits that
	signals := make(chan os.Signal, len(passed))
	signal.Notify(signals, passed...)
	defer signal.Stop(signals)
	if ctx.Err() != nil {
		return errInterrupted()
	}
	runtime.LockOSThread() // Linux kills the job when the thread ends that has started it
	defer runtime.UnlockOSThread()
	j.Env = append(os.Environ(), fmt.Sprint(cli.EnvPrefix, "LOCK_TOKEN=", lock.Token()))
	g, err := startGroup(j.Cmd)
	if err != nil {
		return cannotRun(err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = j.Wait() // ProcessState has the result
	}()
	for {
		select {
		case s := <-signals:
			g.signal(s)
			continue
		case <-lock.Context().Done():
		case <-exited:
		}
		g.stop(min(lock.Remaining()/2, maxStopTime))
		<-exited
		return cli.PassedOn(exitCodeOf(j.ProcessState))
	}
}

func exitCodeOf(p *os.ProcessState) int {
	if status, ok := p.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return exitSignalled + int(status.Signal())
	}
	return p.ExitCode()
}
