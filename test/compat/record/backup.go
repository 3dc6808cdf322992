package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// recordBackup records a backup, later ones that are based on it, and one with all data except rows that was written to standard
// output. The first has only values, and later ones add the other types, guarded keys and rows, so that each format occurs.
func recordBackup(ctx context.Context, program, folder, archive string) error {
	c := &recording{ctx: ctx, nodes: released.NewCluster(program, folder, "--engine", "memory")}
	defer c.nodes.Close()
	files := filepath.Join(folder, "files")
	if err := errors.Join(os.Mkdir(files, 0o700), released.Start(ctx, c.nodes, procs.AnyPort)); err != nil {
		return err
	}
	full, later := filepath.Join(files, released.FullBackup), filepath.Join(files, released.LaterBackup)
	c.addStrangeKeys()
	if err := errors.Join(c.place(valueKinds()), c.write(first, c.nodes), c.backup(full)); err != nil {
		return err
	}
	if err := c.place(slices.Concat(counterKinds(), setKinds(), mapKinds())); err != nil {
		return err
	}
	for _, round := range []int{second, withoutN3} { // n3 is up, too
		if err := c.write(round, c.nodes); err != nil {
			return err
		}
	}
	if err := c.backup(later, "--since", full); err != nil {
		return err
	}
	if err := c.backupGuarded(files); err != nil {
		return err
	}
	stream, err := released.Run(ctx, program, "backup", "-", "--addr", c.nodes[0].Addr)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(files, released.StreamedBackup), []byte(stream), 0o600); err != nil {
		return err
	}
	if err := c.backupRows(files); err != nil { // after the stream, because release 0.4 cannot write rows to one
		return err
	}
	var keys []released.Key
	for _, k := range c.keys {
		found, err := released.Read(ctx, c.nodes[0].Addr, k.kind.typ, k.name)
		if err != nil {
			return err
		}
		keys = append(keys, released.Key{Name: k.name, Content: found})
	}
	return errors.Join(released.WriteKeys(files, keys), released.Pack(archive, files))
}

// backupGuarded writes guarded keys and backs them up. It then changes and deletes some, and backs up the changes.
func (c *recording) backupGuarded(files string) error {
	since := []string{"--since", filepath.Join(files, released.FullBackup), "--since", filepath.Join(files, released.LaterBackup)}
	guarded := filepath.Join(files, released.GuardedBackup)
	if err := errors.Join(c.placeGuarded(guardedKinds()), c.writeGuarded(first, c.nodes), c.backup(guarded, since...)); err != nil {
		return err
	}
	if err := errors.Join(c.writeGuarded(second, c.nodes), c.writeGuarded(withoutN3, c.nodes)); err != nil {
		return err
	}
	g := c.describeGuarded()
	return errors.Join(c.backup(filepath.Join(files, released.LaterGuardedBackup), append(since, "--since", guarded)...), g.Write(files))
}

// backup backs up the cluster into a file.
func (c *recording) backup(path string, args ...string) error {
	_, err := released.Run(c.ctx, c.nodes[0].Program, append([]string{"backup", path, "--addr", c.nodes[0].Addr}, args...)...)
	return err
}
