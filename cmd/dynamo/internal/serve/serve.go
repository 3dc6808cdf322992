package serve

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
)

const (
	// servingPoll is the pause between two checks whether the node serves.
	servingPoll = 20 * time.Millisecond
	// waitingPause is the time after which serve prints what the node waits for.
	// waitingRepeat is the shortest time between two such messages.
	waitingPause  = time.Second
	waitingRepeat = 10 * time.Second
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command { return []*cobra.Command{newServe(), newDev()} }

// newServe returns the command dynamo serve.
func newServe() *cobra.Command {
	var s nodeSettings
	cmd := &cobra.Command{
		Use:   "serve --id ID [--listen HOST:PORT] [--join HOST:PORT,...]",
		Short: "Run one node",
		Long: `Run one node until it is interrupted.

With --join a new node joins the cluster of the nodes at these addresses, and
waits until one of them answers. Without --join it forms its own cluster after
3 seconds, unless a cluster that has it as a member finds it first.

A node that listens beyond loopback needs --secret-file (see 'dynamo secret'),
client certificates (see 'dynamo cert'), or --insecure.

You can give each setting as a flag, an environment variable (DYNAMO_ID for
--id, DYNAMO_REQUEST_TIMEOUT for --request-timeout) or in a YAML file
(request-timeout: 300ms). Flags override the environment, and the environment
overrides the file. --print-config prints the resulting settings as such a file.`,
		Example: `  dynamo serve --id n1
  dynamo serve --id n2 --listen 127.0.0.1:7172 --join 127.0.0.1:7171`,
		Args: cli.Arguments(0, 0),
	}
	s.register(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return s.serve(cmd) }
	return cmd
}

// serve runs the node, or prints its settings.
func (s *nodeSettings) serve(cmd *cobra.Command) error {
	if !s.print {
		cli.QueueOutput(cmd)
	}
	if err := s.load(cmd); err != nil {
		return err
	}
	memory := memoryBytes()
	s.sizeCaches(memory)
	s.limitData(memory)
	s.sizeHints(diskBytes(s.config.StoragePath))
	if s.print {
		return s.printConfig(cmd)
	}
	logger, err := s.log.Logger(cmd)
	if err != nil {
		return err
	}
	if s.id == "" {
		return cli.Usagef(cmd, "a node needs a name that stays the same across restarts; set --id, such as --id n1")
	}
	debug, err := listenDebug(cmd, s.debug)
	if err != nil {
		return err
	}
	defer debug.stop()
	s.config.Logger = logger
	s.checkCaches(memory, logger)
	s.chooseShards(memory, logger)
	s.config.RequestMemoryBytes = cmp.Or(s.config.RequestMemoryBytes, settings.DefaultRequestMemory(memory))
	limitMemory(memory, unmanagedBytes(s.config.StorageEngine, s.config.CacheBytes, hasCgo()))
	defer tuneCollector(memory)()
	node, err := dynamo.NewNode(s.id, s.listen, s.config)
	if err != nil {
		return cli.Usagef(cmd, "%s", explainConfig(err))
	}
	if err := node.Start(); errors.Is(err, dynamo.ErrInvalidConfig) {
		return cli.Usagef(cmd, "%s", explainConfig(err))
	} else if err != nil {
		return cli.Exit(cli.ExitNode, err)
	}
	err = s.runNode(cmd, node, debug)
	return cmp.Or(err, cli.Exit(cli.ExitNode, node.Stop()))
}

// printConfig prints the settings, and returns an error if a node would refuse them. The ID may be missing, because
// one file can be for all nodes.
func (s *nodeSettings) printConfig(cmd *cobra.Command) error {
	out, err := s.yaml(cmd)
	if err != nil {
		return cli.Exitf(cli.ExitUsage, "print the settings: %w", err)
	}
	if err := cli.Write(cmd, out); err != nil {
		return err
	}
	if _, err := s.log.Check(cmd); err != nil {
		return err
	}
	if err := checkDebugAddr(cmd, s.debug); err != nil {
		return err
	}
	if err := s.config.ValidateFor(cmp.Or(s.id, "n1"), s.listen); err != nil {
		return cli.Usagef(cmd, "%s", explainConfig(err))
	}
	return nil
}

// runNode prints the state of the node until the command is interrupted or the node fails.
func (s *nodeSettings) runNode(cmd *cobra.Command, node *dynamo.Node, debug *debugServer) error {
	if err := cli.Printf(cmd, "node %s listens on %s\n", node.ID(), node.Addr()); err != nil {
		return err
	}
	if err := debug.printAddr(cmd); err != nil {
		return err
	}
	if err := s.announce(cmd, node); err != nil {
		return err
	}
	select {
	case <-cmd.Context().Done():
		return nil
	case <-node.Done():
		return cli.Exitf(cli.ExitNode, "the node failed: %w", node.Err())
	}
}

// clusterMismatch returns a text about settings that differ from those of the cluster, or
// nothing. The cluster keeps the values that it was formed with.
func clusterMismatch(l dynamo.Layout, c *dynamo.Config) string {
	var faults []string
	for _, s := range []struct {
		name       string
		have, want int
	}{{"n", l.Replicas, c.N}, {"partitions", l.Partitions, c.Partitions}} {
		if s.have != s.want {
			faults = append(faults, fmt.Sprintf("%s is %d on this node and %d in the cluster", s.name, s.want, s.have))
		}
	}
	if len(faults) == 0 {
		return ""
	}
	return strings.Join(faults, ", ") + "; the cluster keeps its value; set the same on this node"
}

// announce waits until the node serves and says so. It prints what the node waits for if that takes long.
// It also returns if the node or the command ends before that.
func (s *nodeSettings) announce(cmd *cobra.Command, node *dynamo.Node) error {
	ticker := time.NewTicker(servingPoll)
	defer ticker.Stop()
	said, next := "", time.Now().Add(waitingPause)
	for {
		st := node.Status()
		if st.Serving {
			err := cli.Printf(cmd, "node %s serves cluster %s, layout %d\n", node.ID(), st.Cluster, st.Layout.Version)
			if note := clusterMismatch(st.Layout, s.config); note != "" {
				s.config.Logger.Warn(note)
			}
			return err
		}
		if st.WaitsFor != said && time.Now().After(next) {
			said, next = st.WaitsFor, time.Now().Add(waitingRepeat)
			if err := cli.Printf(cmd, "node %s waits for %s\n", node.ID(), said); err != nil {
				return err
			}
		}
		select {
		case <-ticker.C:
		case <-node.Done():
			return nil
		case <-cmd.Context().Done():
			return nil
		}
	}
}
