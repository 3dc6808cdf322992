package main

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// recordForcedDecision packs the data directory of a node after an operator has accepted the loss of all voters. Only such a
// cluster stores the line of its decisions.
func recordForcedDecision(ctx context.Context, program, scratch, archive string) error {
	nodes := procs.NewCluster(program, scratch, 2, "--n", "1", "--r", "1", "--w", "1", "--partitions", "16", "--layout-delay", "0s",
		"--request-timeout", "1m")
	voter, spare := nodes[0], nodes[1]
	spare.Args = append(spare.Args, "--spare")
	if err := nodes.Start(ctx, procs.AnyPort); err != nil {
		return err
	}
	defer nodes.Close()
	if err := loseOnlyVoter(ctx, voter, spare, filepath.Join(scratch, voter.ID)); err != nil {
		return err
	}
	// The spare node leaves, so that tests can start the voter alone.
	for _, path := range []string{"/v1/layout/accept-loss?force=true", "/v1/leave?node=" + spare.ID} {
		post := func() error { return testclient.At(voter.Addr).JSON(ctx, http.MethodPost, path, nil, new(any)) }
		if err := released.Await(ctx, path, post); err != nil {
			return err
		}
	}
	key := released.GuardedKey{Database: 1, Key: []byte("after the loss")}
	if err := released.Await(ctx, "a guarded write", func() error { return key.Command(ctx, voter.Addr, "SET", "value") }); err != nil {
		return err
	}
	key, err := key.Read(ctx, voter.Addr)
	if err != nil {
		return err
	}
	spare.Close()
	described := released.Guarded{Keys: []released.GuardedKey{key}}
	if err := errors.Join(voter.Stop(ctx), os.RemoveAll(filepath.Join(scratch, spare.ID)), described.Write(scratch)); err != nil {
		return err
	}
	return released.Pack(archive, scratch)
}

// loseOnlyVoter restarts the voter with an empty directory, and waits until it has learnt of its loss from the spare node.
func loseOnlyVoter(ctx context.Context, voter, spare *procs.Node, dir string) error {
	if err := released.AwaitServing(ctx, spare); err != nil {
		return err
	}
	voter.Args = append(voter.Args, "--join", spare.Addr)
	if err := errors.Join(voter.Kill(), os.RemoveAll(dir), voter.Restart(ctx)); err != nil {
		return err
	}
	return released.AwaitStatus(ctx, procs.Cluster{voter}, "to report the lost voters", func(s *nodestatus.Status) bool { return s.VotersLost })
}
