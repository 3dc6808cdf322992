package main

import (
	"context"
	"errors"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// recordLargeValues packs the data directory of a node with guarded values above 1 MiB. The node keeps its promises for such
// values only in memory, and stores a ceiling for them. It is killed, so that the ceiling is all that remains of these promises.
func recordLargeValues(ctx context.Context, program, scratch, archive string) error {
	n, err := released.StartAlone(ctx, program, scratch, "--max-value-bytes", "2MiB")
	if err != nil {
		return err
	}
	defer n.Close()
	large := largeValue()
	c := &recording{ctx: ctx, nodes: procs.Cluster{n}}
	c.addGuarded(1, "large", func(w *guardedWriter) { w.put("", large) })
	c.addGuarded(1, "large and replaced", func(w *guardedWriter) { w.put("", large); w.put("", large+"again") })
	c.addGuarded(1, "large before", func(w *guardedWriter) { w.put("", large); w.put("", "small") })
	c.addGuarded(1, "large and deleted", func(w *guardedWriter) { w.put("", large); w.delete() })
	c.addGuarded(2, "large map", func(w *guardedWriter) { w.command("HSET", "large", large, "small", "text") })
	if err := c.writeGuarded(first, c.nodes); err != nil {
		return err
	}
	described := c.describeGuarded()
	if err := errors.Join(n.Kill(), described.Write(scratch)); err != nil {
		return err
	}
	return released.Pack(archive, scratch)
}
