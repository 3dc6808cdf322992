package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/osutil/oserr"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
)

const (
	// maxDevNodes limits the nodes of a cluster in one process.
	maxDevNodes = 16
	// progressPause is the pause between two messages about what dev waits for.
	progressPause = time.Second
	// addrsPause is the pause between two checks whether the nodes know each other's
	// addresses. This takes a few rounds of gossip.
	addrsPause = 10 * time.Millisecond
	// These intervals are shorter than the defaults, because messages within a machine cost
	// little.
	devGossipInterval = 200 * time.Millisecond
	devLayoutDelay    = 200 * time.Millisecond
)

// dev has the flags of dynamo dev.
type dev struct {
	nodes, port int
	data        string
	log         cli.Logging
}

// newDev returns the command dynamo dev.
func newDev() *cobra.Command {
	var d dev
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a cluster on this machine, in one process",
		Long: `Run a cluster on this machine, in one process, until it is interrupted. Use it
to try the database and to develop against it. The data is in memory. With
--data it is in a directory, and the next run with this directory reuses it.`,
		Example: `  dynamo dev
  dynamo dev --nodes 5 --data ./dev-cluster`,
		Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return d.run(cmd) },
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().IntVar(&d.nodes, "nodes", 3, fmt.Sprintf("number of nodes, 1 to %d", maxDevNodes))
	cmd.Flags().StringVar(&d.data, "data", "", "directory for the cluster's data")
	cmd.Flags().IntVar(&d.port, "port", 7171, "port of the first node; the others use the next ports; a free port replaces one that is in use")
	d.log.Register(cmd)
	return cmd
}

// run runs the cluster until the command is interrupted.
func (d *dev) run(cmd *cobra.Command) error {
	cli.QueueOutput(cmd)
	if err := cli.Between("nodes", d.nodes, 1, maxDevNodes); err != nil {
		return cli.Usage(cmd, err)
	}
	if d.port < 0 || d.port+d.nodes > 1<<16 {
		return cli.Usagef(cmd, "port is %d; it must be between 0 and %d for %s", d.port, 1<<16-d.nodes, cli.Plural(d.nodes, "node"))
	}
	logger, err := d.log.Logger(cmd)
	if err != nil {
		return err
	}
	first := d.config(0)
	limitMemory(memoryBytes(), int64(d.nodes)*unmanagedBytes(first.StorageEngine, first.CacheBytes, hasCgo()))
	nodes, err := d.start(logger)
	if err == nil {
		err = d.runNodes(cmd, nodes)
	}
	return cmp.Or(err, cli.Exit(cli.ExitNode, stopAll(nodes)))
}

// stopAll stops all nodes at the same time, because a stopping node may wait for an answer
// of another one.
func stopAll(nodes []*dynamo.Node) error {
	var wg sync.WaitGroup
	errs := make([]error, len(nodes))
	for i, node := range nodes {
		wg.Go(func() { errs[i] = node.Stop() })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// start starts the nodes. All others join the first one. If there is an error, it returns
// the nodes that it has started.
func (d *dev) start(logger *slog.Logger) (nodes []*dynamo.Node, err error) {
	for i := range d.nodes {
		config := d.config(i)
		config.Logger = logger
		if i > 0 {
			config.Seeds = []string{nodes[0].Addr()}
		}
		node, err := d.startNode(fmt.Sprintf("n%d", i+1), i, config)
		if err != nil {
			return nodes, cli.Exit(cli.ExitNode, err)
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// config returns the configuration of the node with index i.
func (d *dev) config(i int) *dynamo.Config {
	c := dynamo.DefaultConfig()
	c.N = min(c.N, d.nodes)
	c.R, c.W = c.N/2+1, c.N/2+1
	c.GossipInterval, c.LayoutDelay = devGossipInterval, devLayoutDelay
	c.StorageEngine = "memory"
	memory := memoryBytes() / int64(d.nodes) // the nodes share one process
	c.MaxMemoryBytes = dataLimit(memory)
	c.RequestMemoryBytes = settings.DefaultRequestMemory(memory)
	if d.data != "" {
		c.StorageEngine, c.StoragePath = "pebble", filepath.Join(d.data, fmt.Sprintf("n%d", i+1))
	}
	return c
}

// startNode starts a node on its port, or on a free port if that one is in use.
func (d *dev) startNode(id string, i int, config *dynamo.Config) (*dynamo.Node, error) {
	if d.port > 0 {
		node, err := d.startAt(id, d.port+i, config)
		if !oserr.Is(err, syscall.EADDRINUSE) {
			return node, err
		}
	}
	return d.startAt(id, 0, config)
}

// startAt starts a node on a port of this machine.
func (d *dev) startAt(id string, port int, config *dynamo.Config) (*dynamo.Node, error) {
	node, err := dynamo.NewNode(id, net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), config)
	if err != nil {
		return nil, err
	}
	if d.isNewCluster() {
		// The first node need not wait for a cluster that has it as a member, and must not join one of other processes.
		options := testaccess.Options(node)
		options.Runtime.Node.FixedAddr = false
		if err := testaccess.Reconfigure(node, options); err != nil {
			return nil, err
		}
	}
	return node, node.Start()
}

// isNewCluster reports whether the second node has no data from an earlier run.
func (d *dev) isNewCluster() bool {
	if d.data == "" {
		return true
	}
	_, err := os.Stat(filepath.Join(d.data, "n2"))
	return err != nil
}

// runNodes waits until the cluster is ready, prints how to use it, and waits until ctx ends
// or a node fails.
func (d *dev) runNodes(cmd *cobra.Command, nodes []*dynamo.Node) error {
	ctx, cancel := context.WithCancelCause(cmd.Context())
	defer cancel(nil)
	for _, node := range nodes {
		go func() {
			select {
			case <-node.Done():
				cancel(cli.Exitf(cli.ExitNode, "node %s failed: %w", node.ID(), node.Err()))
			case <-ctx.Done():
			}
		}()
	}
	err := waitReady(ctx, cmd.ErrOrStderr(), nodes)
	if err == nil {
		err = waitAddrsKnown(ctx, nodes)
	}
	if err == nil {
		err = cli.Write(cmd, d.welcome(nodes))
	}
	if err != nil && ctx.Err() == nil {
		return err
	}
	<-ctx.Done()
	if cause := context.Cause(ctx); cmd.Context().Err() == nil {
		return cause
	}
	return nil
}

// waitReady waits until every node has a layout with all nodes. It prints what it waits for
// when that changes.
func waitReady(ctx context.Context, w io.Writer, nodes []*dynamo.Node) error {
	said := ""
	for _, node := range nodes {
		for {
			pause, cancel := context.WithTimeout(ctx, progressPause)
			err := node.Ready(pause)
			cancel()
			if err == nil {
				break
			}
			var e *dynamo.Error
			if ctx.Err() != nil || !errors.As(err, &e) || !errors.Is(err, dynamo.ErrTimeout) {
				return err
			}
			if line := fmt.Sprintf("waiting for node %s: %s\n", node.ID(), e.Detail); line != said {
				said = line
				if _, err := io.WriteString(w, line); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// waitAddrsKnown waits until every node knows that the others serve, and at which addresses. After a
// restart with stored data a node serves at once, but still has the old addresses.
func waitAddrsKnown(ctx context.Context, nodes []*dynamo.Node) error {
	addrs := make(map[string]string, len(nodes))
	for _, node := range nodes {
		addrs[node.ID()] = node.Addr()
	}
	ticker := time.NewTicker(addrsPause)
	defer ticker.Stop()
	for _, node := range nodes {
		for !knows(node.Status(), addrs) {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// knows reports whether the status of a node has all members at these addresses, and all serve.
func knows(st dynamo.Status, addrs map[string]string) bool {
	found := 0
	for _, m := range st.Members {
		if addrs[m.ID] == m.Address && m.State == "active" {
			found++
		}
	}
	return found == len(addrs)
}

// welcome returns a text with the addresses of the nodes and some commands to try.
func (d *dev) welcome(nodes []*dynamo.Node) string {
	var b strings.Builder
	kept := "The data is in memory and is lost when the cluster stops. Use --data DIR to keep it."
	if d.data != "" {
		kept = "The data is in " + d.data + "."
	}
	fmt.Fprintf(&b, "Console: http://%s\n\n", nodes[0].Addr())
	fmt.Fprintf(&b, "A cluster of %s runs in this process.\n%s\n\n", cli.Plural(len(nodes), "node"), kept)
	for _, node := range nodes {
		fmt.Fprintf(&b, "  %s  http://%s\n", node.ID(), node.Addr())
	}
	program := programName()
	first, last := nodes[0].Addr(), nodes[len(nodes)-1].Addr()
	fmt.Fprintf(&b, "\nTry, in another terminal:\n\n")
	fmt.Fprintf(&b, "  %s put greeting hello%s\n", program, addrFlag(first))
	fmt.Fprintf(&b, "  %s get greeting%s\n", program, addrFlag(last))
	fmt.Fprintf(&b, "  %s status%s\n", program, addrFlag(first))
	fmt.Fprintf(&b, "\nCtrl-C stops it.\n")
	return b.String()
}

// addrFlag returns the flag for an address, or nothing for the default address.
func addrFlag(addr string) string {
	if addr == cli.DefaultAddr {
		return ""
	}
	return " --addr " + shell.Word(addr)
}

// programName returns the command to call this program again.
func programName() string {
	if path, err := exec.LookPath("dynamo"); err == nil && filepath.IsAbs(path) {
		return "dynamo"
	}
	self, err := os.Executable()
	switch {
	case err == nil && strings.Contains(self, "go-build"): // go run builds in such a directory
		var build []debug.BuildSetting
		if info, ok := debug.ReadBuildInfo(); ok {
			build = info.Settings
		}
		return goRun(build, runtime.GOOS)
	case strings.ContainsRune(os.Args[0], filepath.Separator) && runtime.GOOS == "windows": // its shells take no command in quotes
		return os.Args[0]
	case strings.ContainsRune(os.Args[0], filepath.Separator):
		return shell.Word(os.Args[0])
	}
	return "dynamo"
}

// goRun returns the go run command that repeats a build. With other settings, Go would compile for minutes, or fail.
func goRun(build []debug.BuildSetting, system string) string {
	command := "go run"
	for _, s := range build {
		switch {
		case s.Key == "-tags":
			command += " -tags " + shell.Word(s.Value)
		case s.Key == "CGO_ENABLED" && s.Value == "0" && system != "windows": // Windows shells lack this syntax
			command = "CGO_ENABLED=0 " + command
		}
	}
	return command + " ./cmd/dynamo"
}
