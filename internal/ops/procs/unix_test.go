//go:build unix

package procs

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// awaitSuspended waits until the process is suspended.
func awaitSuspended(t *testing.T, n *Node) {
	t.Helper()
	eventually.True(t, "the process to be suspended", func() bool {
		pid, err := syscall.Wait4(n.Process().PID(), nil, syscall.WUNTRACED|syscall.WNOHANG, nil)
		if err != nil {
			t.Fatal(err)
		}
		return pid != 0
	})
}

func TestSuspendAndResume(t *testing.T) {
	c := start(t)
	n := c.Cluster[0]
	if err := n.Suspend(); err != nil {
		t.Fatal(err)
	}
	awaitSuspended(t, n)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if s, err := n.Status(ctx); err == nil {
		t.Errorf("a suspended node answers %+v", s)
	}
	if err := n.Resume(); err != nil {
		t.Fatal(err)
	}
	if err := c.Ready(t.Context()); err != nil {
		t.Error(err)
	}
	if err := n.Suspend(); err != nil { // Remove must also stop a suspended node
		t.Fatal(err)
	}
}
