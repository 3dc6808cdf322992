package main

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo"
)

const (
	// servingPoll is the pause between two checks whether the node serves.
	servingPoll = 20 * time.Millisecond
	// waitingPause is the time after which serve prints what the node waits for.
	// waitingRepeat is the shortest time between two such messages.
	waitingPause  = time.Second
	waitingRepeat = 10 * time.Second
)

// newServe returns the command dynamo serve.
func newServe() *cobra.Command {
	var s nodeSettings
	cmd := &cobra.Command{
		Use:   "serve --id ID [--listen HOST:PORT] [--join HOST:PORT,...]",
		Short: "Run one node",
		Long: `Run one node until it is interrupted.

Without --join a new node forms a cluster of its own. With --join it joins the
cluster of the nodes at these addresses, and waits until one of them answers.

You can set each setting with a flag, an environment variable (DYNAMO_ID for
--id, DYNAMO_REQUEST_TIMEOUT for --request-timeout) or in a YAML file
(request-timeout: 300ms). Flags override the environment, and the environment
overrides the file. --print-config prints the resulting settings as such a file.`,
		Example: `  dynamo serve --id n1
  dynamo serve --id n2 --listen 127.0.0.1:7172 --join 127.0.0.1:7171`,
		Args: arguments(0, 0),
	}
	s.register(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return s.serve(cmd) }
	return cmd
}

// serve runs the node, or prints its settings.
func (s *nodeSettings) serve(cmd *cobra.Command) error {
	if !s.print {
		queueOutput(cmd)
	}
	if err := s.load(cmd); err != nil {
		return err
	}
	memory := memoryBytes()
	s.sizeCaches(memory)
	if s.print {
		return s.printConfig(cmd)
	}
	logger, err := s.log.logger(cmd)
	if err != nil {
		return err
	}
	if s.id == "" {
		return usagef(cmd, "a node needs a name that stays the same over restarts; set --id, such as --id n1")
	}
	debug, err := listenDebug(cmd, s.debug)
	if err != nil {
		return err
	}
	defer debug.stop()
	s.config.Logger = logger
	s.checkCaches(memory, logger)
	limitMemory(memory)
	node, err := dynamo.NewNode(s.id, s.listen, s.config)
	if err != nil {
		return usagef(cmd, "%s", explainConfig(err))
	}
	if err := node.Start(); err != nil {
		return exitf(exitNode, "%w", err)
	}
	if missing := s.missingSecurity(); missing != "" && (!loopback(s.listen) || s.config.RedisAddr != "" && !loopback(s.config.RedisAddr)) {
		logger.Warn("other machines can reach this node, and "+missing+"; use it only in a network that you trust", "listen", s.listen)
	}
	err = s.runNode(cmd, node, debug)
	if stopErr := node.Stop(); err == nil && stopErr != nil {
		err = exitf(exitNode, "%w", stopErr)
	}
	return err
}

// printConfig prints the settings, and returns an error if a node would refuse them. The ID may be missing, because
// one file can be for all nodes.
func (s *nodeSettings) printConfig(cmd *cobra.Command) error {
	out, err := s.yaml(cmd)
	if err != nil {
		return exitf(exitUsage, "print the settings: %w", err)
	}
	if err := write(cmd, out); err != nil {
		return err
	}
	if _, err := s.log.check(cmd); err != nil {
		return err
	}
	if err := checkDebugAddr(cmd, s.debug); err != nil {
		return err
	}
	if err := s.config.ValidateFor(cmp.Or(s.id, "n1"), s.listen); err != nil {
		return usagef(cmd, "%s", explainConfig(err))
	}
	return nil
}

// missingSecurity returns a text that says which security connections lack, or nothing.
func (s *nodeSettings) missingSecurity() string {
	switch {
	case s.config.TLSCert == "":
		return "connections are neither encrypted nor authenticated"
	case s.config.TLSOptional:
		return "connections may be neither encrypted nor authenticated, until it runs without tls-optional"
	case s.config.TLSCA == "":
		return "connections are encrypted but not authenticated"
	}
	return ""
}

// runNode prints the state of the node until the command is interrupted or the node fails.
func (s *nodeSettings) runNode(cmd *cobra.Command, node *dynamo.Node, debug *debugServer) error {
	if err := printf(cmd, "node %s listens on %s\n", node.ID(), node.Addr()); err != nil {
		return err
	}
	if err := debug.printAddr(cmd); err != nil {
		return err
	}
	served, err := waitServing(cmd, node)
	if err != nil {
		return err
	}
	if served {
		st := node.Status()
		err := printf(cmd, "node %s serves cluster %s, layout %d\n", node.ID(), st.Cluster, st.Layout.Version)
		if err != nil {
			return err
		}
		if note := clusterMismatch(st.Layout, s.config); note != "" {
			s.config.Logger.Warn(note)
		}
	}
	select {
	case <-cmd.Context().Done():
		return nil
	case <-node.Done():
		return exitf(exitNode, "the node failed: %w", node.Err())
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

// waitServing waits until the node serves, and prints what it waits for if that takes long.
// It returns false if the node or the command ends before that.
func waitServing(cmd *cobra.Command, node *dynamo.Node) (bool, error) {
	ticker := time.NewTicker(servingPoll)
	defer ticker.Stop()
	said, next := "", time.Now().Add(waitingPause)
	for {
		st := node.Status()
		if st.Serving {
			return true, nil
		}
		if st.WaitsFor != said && time.Now().After(next) {
			said, next = st.WaitsFor, time.Now().Add(waitingRepeat)
			if err := printf(cmd, "node %s waits for %s\n", node.ID(), said); err != nil {
				return false, err
			}
		}
		select {
		case <-ticker.C:
		case <-node.Done():
			return false, nil
		case <-cmd.Context().Done():
			return false, nil
		}
	}
}

// loopback reports whether only this machine can reach an address.
func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// plural returns "1 node", "2 nodes".
func plural(n int, noun string) string {
	if n == 1 {
		return fmt.Sprintf("1 %s", noun)
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
