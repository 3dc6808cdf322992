package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// addLayoutChange adds released.LayoutChangeArchive to the data of a release that was recorded without it.
func addLayoutChange(ctx context.Context, commit, program, scratch string) error {
	release := released.Short(commit)
	archive := filepath.Join(testdata, "stores", release, released.LayoutChangeArchive+released.ArchiveSuffix)
	if _, err := os.Stat(archive); err == nil {
		return fmt.Errorf("%s exists, and recorded data never changes", archive)
	}
	return recordLayoutChange(ctx, release, program, scratch, archive)
}

// recordLayoutChange packs the data directories of a cluster in the middle of a layout change. n3 was killed before the change
// began, so the change waits for it, and the others have hints for it. Then n1 had a clean shutdown, and n2 was killed.
func recordLayoutChange(ctx context.Context, release, program, folder, archive string) error {
	c := &recording{ctx: ctx, release: release, nodes: released.NewCluster(program, folder, "--engine", "pebble", noRemoval)}
	defer c.nodes.Close()
	if err := released.Start(ctx, c.nodes, unusedAddr); err != nil {
		return err
	}
	if err := c.placeSupported(); err != nil {
		return err
	}
	if err := errors.Join(c.write(first, c.nodes), c.writeGuarded(first, c.nodes), released.AwaitStable(ctx, c.nodes)); err != nil {
		return err
	}

	running := c.nodes[:2]
	c.nodes[2].Close()
	if err := errors.Join(c.write(second, running), c.writeGuarded(second, running)); err != nil {
		return err
	}
	if err := c.beginLayoutChange(); err != nil {
		return err
	}
	if err := c.write(withoutN3, running); err != nil {
		return err
	}

	if err := errors.Join(c.describeLayout(folder), c.describe(folder, running), c.awaitUnfinishedChange()); err != nil {
		return err
	}
	if released.HasGuarded(release) {
		described := c.describeGuarded()
		if err := described.Write(folder); err != nil {
			return err
		}
	}
	if err := errors.Join(c.nodes[0].Stop(ctx), c.nodes[1].Kill()); err != nil {
		return err
	}
	return released.Pack(archive, folder)
}

// placeSupported adds keys, rows and guarded keys of all kinds that the release has.
func (c *recording) placeSupported() error {
	c.addStrangeKeys()
	switch c.release {
	case released.Short(released.FirstCommit):
		return c.place(without(valueKinds(), "ending", "ended"))
	case released.Short(released.ThirdCommit):
		guarded := slices.DeleteFunc(guardedKinds(), func(k guardedKind) bool { return k.name == "sorted set" || k.database == 0 })
		return errors.Join(c.place(without(allKinds(), "counter with a TTL", "counter with a window")), c.placeGuarded(guarded))
	}
	guarded := guardedKinds()
	if released.HasQueues(c.release) {
		guarded = append(guarded, queueKinds()...)
	}
	return errors.Join(c.place(allKinds()), c.placeRows(), c.placeGuarded(guarded))
}

// without removes the kinds with these names.
func without(kinds []kind, names ...string) []kind {
	return slices.DeleteFunc(kinds, func(k kind) bool { return slices.Contains(names, k.name) })
}

// beginLayoutChange raises the number of replicas from two to three, so that every node must copy partitions.
func (c *recording) beginLayoutChange() error {
	n1 := c.nodes[0]
	var err error
	if c.release == released.Short(released.FirstCommit) {
		// That release cannot change the number of replicas. A higher weight also moves partitions.
		n1.Args = append(n1.Args, "--weight", "3")
		err = errors.Join(n1.Stop(c.ctx), n1.Restart(c.ctx))
	} else {
		_, err = testclient.At(n1.Addr).Want(c.ctx, http.StatusOK, http.MethodPost, "/v1/layout?replicas=3&r=2&w=2", nil, nil)
	}
	if err != nil {
		return err
	}
	return c.awaitUnfinishedChange()
}

// awaitUnfinishedChange waits until n1 and n2 serve during a layout change, and have hints.
func (c *recording) awaitUnfinishedChange() error {
	return released.AwaitStatus(c.ctx, c.nodes[:2], "to have hints during a layout change", func(s *nodestatus.Status) bool {
		return s.Serving && s.Layout.Phase == "copying" && len(s.Hints.Pending) > 0
	})
}
