package procs

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
)

// Node is a node. Each start gives it another process, with the fields as they are then.
type Node struct {
	ID      string
	Program string   // path of the dynamo program
	Args    []string // all arguments but --listen; they begin with serve
	Spawn   Spawn    // may be nil
	// Addr is the address of the node. The first start sets it if it is empty, and then it never
	// changes.
	Addr string

	process atomic.Pointer[Process]
}

// Start starts a process and waits until the node listens. If it fails, no process remains.
func (n *Node) Start(ctx context.Context, listen string) error {
	args := slices.Concat(n.Args, []string{"--listen", listen})
	cmd := exec.CommandContext(context.WithoutCancel(ctx), n.Program, args...) // Close ends it
	p, err := Start("node "+n.ID, cmd, n.Spawn)
	if err != nil {
		return err
	}
	n.process.Store(p)
	addr, err := p.Await(ctx, " listens on ")
	if err != nil {
		p.Close()
	} else if n.Addr == "" {
		n.Addr = addr
	}
	return err
}

// Restart starts a node whose process has exited, at the same address. It returns when the node
// listens.
func (n *Node) Restart(ctx context.Context) error { return n.Start(ctx, n.Addr) }

// Serves waits until the node serves.
func (n *Node) Serves(ctx context.Context) error {
	_, err := n.Process().Await(ctx, " serves cluster ")
	return err
}

// Process returns the node's latest process, or nil before the first one.
func (n *Node) Process() *Process { return n.process.Load() }

// Stop shuts the node down as Ctrl-C does. See Process.Stop.
func (n *Node) Stop(ctx context.Context) error { return n.Process().Stop(ctx, os.Interrupt) }

// Kill kills the node with SIGKILL. It returns an error if the process has already exited.
func (n *Node) Kill() error {
	p := n.Process()
	if err := p.Signal(os.Kill); err != nil {
		return err
	}
	p.Wait()
	return nil
}

// Close kills the node if it runs.
func (n *Node) Close() {
	if p := n.Process(); p != nil {
		p.Close()
	}
}
