package procs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// layoutDelay is the setting --layout-delay. It is short, because the nodes start directly one
// after the other.
const layoutDelay = "200ms"

// Temporary is a cluster with its data in a temporary directory. Its nodes take no settings from
// the environment. Ctrl-C only reaches this program, which then stops them.
type Temporary struct {
	Cluster
	dir string
}

// Config configures a temporary cluster.
type Config struct {
	Program string   // path of the dynamo program
	Name    string   // the name with which it is called
	Nodes   int      // number of nodes
	Args    []string // more arguments of dynamo serve
}

// StartTemporary starts the nodes. They listen when it returns, and Ready waits until they serve.
// The caller must call Remove, unless StartTemporary returns an error.
func StartTemporary(ctx context.Context, c Config) (*Temporary, error) {
	dir, err := os.MkdirTemp("", "dynamo-bench-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for the nodes: %w", err)
	}
	t := &Temporary{NewCluster(c.Program, dir, c.Nodes, append([]string{"--layout-delay", layoutDelay}, c.Args...)...), dir}
	for _, n := range t.Cluster {
		n.Spawn = func(cmd *exec.Cmd) error {
			cmd.Args[0], cmd.Env = c.Name, Environment()
			ownGroup(cmd.SysProcAttr)
			return cmd.Start()
		}
	}
	if err := t.Start(ctx, AnyPort); err != nil {
		return nil, errors.Join(err, t.Remove())
	}
	return t, nil
}

// Remove kills the nodes and removes their data.
func (t *Temporary) Remove() error {
	t.Close()
	return os.RemoveAll(t.dir)
}

// Environment returns the environment of this process without the settings of nodes.
func Environment() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "DYNAMO_") })
}
