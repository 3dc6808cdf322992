package benchmark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/serve"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

// selfCluster is the cluster that dynamo bench --self starts.
type selfCluster struct {
	on          bool
	nodes       int
	passed      []*pflag.Flag // the flags of dynamo serve that are passed to the nodes
	checkPassed func() error
	args        []string
	cluster     *procs.Temporary
}

// ownSettings returns the settings of dynamo serve that are not passed to the nodes,
// because they differ between the nodes or this program sets them.
func ownSettings() []string {
	return []string{
		"id", "listen", "data", "join", "advertise-addr", "advertise-ip", "zone", "weight", "layout-delay", "force-serve",
		"tls-cert", "tls-key", "tls-ca", "users", "secret-file", "plain-clients",
	}
}

// register adds the flags. The settings for the nodes are hidden in the help, because the
// help of dynamo serve has them.
func (s *selfCluster) register(f *pflag.FlagSet) {
	f.BoolVar(&s.on, "self", false, "start a temporary cluster on this machine, with its data in TMPDIR")
	f.IntVar(&s.nodes, "nodes", 3, fmt.Sprintf("with --self: number of nodes, 1 to %d", maxBenchNodes))
	s.passed, s.checkPassed = serve.Flags()
	s.passed = slices.DeleteFunc(s.passed, func(flag *pflag.Flag) bool { return slices.Contains(ownSettings(), flag.Name) })
	slices.SortFunc(s.passed, func(a, b *pflag.Flag) int { return cmp.Compare(a.Name, b.Name) })
	for _, flag := range s.passed {
		flag.Hidden = true
		f.AddFlag(flag)
	}
}

// check checks the flags and collects the settings for the nodes.
func (s *selfCluster) check(f *pflag.FlagSet) error {
	var given []string
	for _, flag := range s.passed {
		if f.Changed(flag.Name) {
			given = append(given, flag.Name)
			s.args = append(s.args, fmt.Sprintf("--%s=%s", flag.Name, flag.Value))
		}
	}
	switch {
	case !s.on && f.Changed("nodes"):
		return errors.New("--nodes needs --self")
	case !s.on && len(given) > 0:
		return fmt.Errorf("--%s is a node setting; it needs --self", given[0])
	}
	return cmp.Or(cli.Between("nodes", s.nodes, 1, maxBenchNodes), s.checkPassed())
}

// start starts the cluster.
func (s *selfCluster) start(ctx context.Context) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the path of this program, to start nodes: %w", err)
	}
	s.cluster, err = procs.StartTemporary(ctx, procs.Config{Program: program, Name: os.Args[0], Nodes: s.nodes, Args: s.args})
	return err
}

// faults are the faults of one node during a run. The times are since the start of the run.
type faults struct {
	kill, restart, stop, resume time.Duration // 0 means never
	node                        string        // empty means the last node
	settle                      time.Duration
}

// register adds the flags.
func (s *faults) register(f *pflag.FlagSet) {
	f.DurationVar(&s.kill, "kill-at", 0, "with --self: kill a node at this time after the start of the run")
	f.DurationVar(&s.restart, "restart-at", 0, "with --kill-at: restart the node at this time")
	f.DurationVar(&s.stop, "stop-at", 0, "with --self: suspend a node (SIGSTOP) at this time")
	f.DurationVar(&s.resume, "cont-at", 0, "with --stop-at: resume the node (SIGCONT) at this time")
	f.StringVar(&s.node, "fault-node", "", "node with the fault: n1, n2, ... (default: the last one)")
	f.DurationVar(&s.settle, "settle", time.Second, "time after each fault that the report shows separately")
}

// check checks the faults and their times.
func (s *faults) check(f *pflag.FlagSet, b *benchmark) error {
	some := s.kill != 0 || s.restart != 0 || s.stop != 0 || s.resume != 0
	s.node = cmp.Or(s.node, fmt.Sprintf("n%d", b.self.nodes))
	err := cmp.Or(
		cli.Require(!some || b.self.on, "a fault needs a node started by --self"),
		cli.Require(!some || b.phase != phaseLoad, "a fault needs a run, but the phase is load; use all"),
		cli.Require(s.kill == 0 || s.stop == 0, "--kill-at and --stop-at are mutually exclusive; a run has only one fault"),
		cli.Require(s.restart == 0 || s.kill != 0, "restart-at is %v; it needs --kill-at", s.restart),
		cli.Require(s.resume == 0 || s.stop != 0, "cont-at is %v; it needs --stop-at", s.resume),
		cli.Require(s.restart == 0 || s.restart > s.kill, "restart-at is %v; it must be later than kill-at, which is %v", s.restart, s.kill),
		cli.Require(s.resume == 0 || s.resume > s.stop, "cont-at is %v; it must be later than stop-at, which is %v", s.resume, s.stop),
		cli.Require(some || !f.Changed("fault-node") && !f.Changed("settle"), "--fault-node and --settle need --kill-at or --stop-at"),
		cli.Between("settle", s.settle, minBenchLength, maxBenchLength),
	)
	for _, at := range []time.Duration{s.kill, s.restart, s.stop, s.resume} {
		err = cmp.Or(err, cli.Require(at >= 0 && at < b.duration, "a fault is at %v; it must be within the run, which lasts %v", at, b.duration))
	}
	known := !some
	for i := range min(b.self.nodes, maxBenchNodes) {
		known = known || s.node == fmt.Sprintf("n%d", i+1)
	}
	return cmp.Or(err, cli.Require(known, "fault-node is %q; it must be between n1 and n%d", s.node, b.self.nodes))
}

// events returns the faults as events of a run.
func (s *faults) events(c *procs.Temporary) []bench.Event {
	if c == nil {
		return nil
	}
	i := slices.IndexFunc(c.Cluster, func(n *procs.Node) bool { return n.ID == s.node })
	n := c.Cluster[max(i, 0)]
	simple := func(what string, do func() error) func(context.Context, func(string)) error {
		return func(_ context.Context, mark func(string)) error {
			mark(n.ID + " " + what)
			return do()
		}
	}
	restart := func(ctx context.Context, mark func(string)) error {
		mark(n.ID + " started")
		if err := n.Restart(ctx); err != nil {
			return err
		}
		if err := n.Serves(ctx); err != nil {
			return err
		}
		mark(n.ID + " serves")
		return nil
	}
	return slices.DeleteFunc([]bench.Event{
		{At: s.kill, Do: simple("killed", n.Kill)},
		{At: s.restart, Do: restart},
		{At: s.stop, Do: simple("stopped", n.Suspend)},
		{At: s.resume, Do: simple("resumed", n.Resume)},
	}, func(e bench.Event) bool { return e.At == 0 })
}
