//go:build unix

package balancers

import (
	"os"
	"syscall"
	"testing"
)

// A reload asks the old process to end after its requests. It must end although watches and pooled connections never do.
func TestOldProcessEnds(t *testing.T) {
	t.Parallel()
	addrs := startFaulty(t).addrs
	for signal, b := range map[os.Signal]*balancer{
		syscall.SIGUSR1: startHAProxy(t, addrs),
		syscall.SIGQUIT: startNginxWith(t, addrs, "master_process on;"),
	} {
		watch, pooled := b.watch(t, "http"), b.watch(t, "tcp")
		if err := b.process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		awaitClosed(t, watch)
		awaitClosed(t, pooled)
		if code := b.process.Wait(); code != 0 {
			t.Errorf("after the signal %q, the exit code is %d", signal, code)
		}
	}
}
