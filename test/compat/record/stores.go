package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// unusedAddr is the address of the recorded nodes. Nodes that tests start with the recorded data
// look for their peers there, and must not find any.
const unusedAddr = "127.77.0.1:0"

// noRemoval keeps the nodes from removing hidden lives. On a slow machine they would do so after their keys were described.
const noRemoval = "--tombstone-interval=24h"

// recording is a running cluster whose data will be recorded.
type recording struct {
	nodes   procs.Cluster
	ctx     context.Context //nolint:containedctx // it lasts for one recording
	release string          // its short commit; may be empty if the release has all kinds of data
	keys    []recordedKey
	guarded []guardedKey
	divided bool // each datacentre has its own copies

	fallbacks int // the limit of fallbacks; 0: none
}

type recordedKey struct {
	name released.Name
	kind kind
}

// recordStore stores data of every kind in a cluster and packs the data directories. n1 had a
// clean shutdown, n2 was killed at the same time, and n3 was killed earlier, so that the others
// have hints for it.
func recordStore(ctx context.Context, program, folder string, s released.Store, archive string) error {
	args := []string{"--engine", s.Engine, noRemoval}
	if s.Encrypted {
		args = append(args, "--encryption-key-file", filepath.Join(folder, released.DiskKeyFile))
		if err := os.WriteFile(filepath.Join(folder, released.DiskKeyFile), []byte(diskKeys), 0o600); err != nil {
			return err
		}
	}
	c := &recording{ctx: ctx, nodes: released.NewCluster(program, folder, args...), divided: s.Datacentres != nil, fallbacks: s.Fallbacks}
	defer c.nodes.Close()
	for i, name := range s.Datacentres {
		c.nodes[i].Args = append(c.nodes[i].Args, "--datacentre", name)
	}
	if err := released.Start(ctx, c.nodes, unusedAddr); err != nil {
		return err
	}
	if err := c.fill(); err != nil {
		return err
	}
	if err := errors.Join(c.describeLayout(folder), c.describe(folder, c.nodes[:2])); err != nil {
		return err
	}
	if err := c.nodes[0].Stop(ctx); err != nil {
		return err
	}
	c.nodes[1].Close()
	if err := c.describeStoredGuarded(folder, s); err != nil {
		return err
	}
	return released.Pack(archive, folder)
}

// diskKeys is a file with keys for encrypted data. The nodes encrypt with the first one.
const diskKeys = `# Keys of recorded data, which are no secret.
2027 AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=
2026 Hx4dHBsaGRgXFhUUExIREA8ODQwLCgkIBwYFBAMCAQA=
`

// fill writes keys of every kind. Each kind has a key and a row for each pair of owners.
func (c *recording) fill() error {
	if err := c.writeEarlyGuarded(); err != nil {
		return err
	}
	if err := c.chooseQuorum(); err != nil {
		return err
	}
	if err := c.limitFallbacks(); err != nil {
		return err
	}
	if err := errors.Join(c.place(allKinds()), c.placeRows(), c.placeGuarded(guardedKinds())); err != nil {
		return err
	}
	c.addStrangeKeys()
	if err := errors.Join(c.write(first, c.nodes), c.writeGuarded(first, c.nodes)); err != nil {
		return err
	}
	if err := c.writeApart(); err != nil {
		return err
	}
	if err := errors.Join(c.write(second, c.nodes), c.writeGuarded(second, c.nodes)); err != nil {
		return err
	}
	if err := c.restart(); err != nil {
		return err
	}
	c.nodes[2].Close()
	return errors.Join(c.write(withoutN3, c.nodes[:2]), c.writeGuarded(withoutN3, c.nodes[:2]))
}

// writeApart writes through n1 and n2 while n3 is down, and then through n3 while they are down. It restarts all nodes.
func (c *recording) writeApart() error {
	if err := c.nodes[2].Stop(c.ctx); err != nil {
		return err
	}
	if err := c.write(byOthers, c.nodes[:2]); err != nil {
		return err
	}
	if err := errors.Join(c.nodes[0].Stop(c.ctx), c.nodes[1].Stop(c.ctx), c.nodes[2].Restart(c.ctx)); err != nil {
		return err
	}
	if err := released.AwaitServing(c.ctx, c.nodes[2]); err != nil {
		return err
	}
	if err := c.write(byN3, c.nodes[2:]); err != nil {
		return err
	}
	return errors.Join(c.nodes[0].Restart(c.ctx), c.nodes[1].Restart(c.ctx), released.AwaitStable(c.ctx, c.nodes))
}

// chooseQuorum sets R and W of the cluster, which are then part of the layout.
func (c *recording) chooseQuorum() error {
	copies := "2&r=2&w=2"
	if c.divided {
		copies = "eu=2,us=1"
	}
	_, err := testclient.At(c.nodes[0].Addr).Want(c.ctx, http.StatusOK, http.MethodPost, "/v1/layout?replicas="+copies, nil, nil)
	return errors.Join(err, released.AwaitStable(c.ctx, c.nodes))
}

// limitFallbacks sets the limit of fallbacks, which is then part of the layout and of the decisions.
func (c *recording) limitFallbacks() error {
	if c.fallbacks == 0 {
		return nil
	}
	path := fmt.Sprint("/v1/layout/fallbacks?limit=", c.fallbacks)
	_, err := testclient.At(c.nodes[0].Addr).Want(c.ctx, http.StatusOK, http.MethodPost, path, nil, nil)
	return errors.Join(err, released.AwaitStable(c.ctx, c.nodes))
}

// place adds keys of these kinds, one for each pair of owners.
func (c *recording) place(kinds []kind) error {
	for _, k := range kinds {
		names, err := c.namesFor(k.name)
		if err != nil {
			return err
		}
		for _, name := range names {
			c.keys = append(c.keys, recordedKey{released.Name{Key: []byte(name)}, k})
		}
	}
	return nil
}

// namesFor returns a key of a kind for each pair of owners. With datacentres, all nodes own all keys.
func (c *recording) namesFor(kind string) (names []string, err error) {
	pairs := 3
	if c.divided {
		pairs = 1
	}
	found := make(map[string]bool)
	for i := 1; len(found) < pairs; i++ {
		name := fmt.Sprintf("%s/%d", kind, i)
		owners, err := released.Owners(c.ctx, c.nodes[0].Addr, name)
		if err != nil {
			return nil, err
		}
		slices.Sort(owners)
		if pair := strings.Join(owners, " "); !found[pair] {
			found[pair] = true
			names = append(names, name)
		}
	}
	return names, nil
}

// strangeKeys returns keys and values with unusual bytes and lengths.
func strangeKeys() map[string]string {
	all := map[string]string{
		"empty value": "", "large value": strings.Repeat("a large value. ", 20_000), "binary value": "\x00\xff\x00\x00",
	}
	for _, key := range []string{"\xff\xfe", "\x00", "a/b//../c", "ключ", "%2F", " ", strings.Repeat("long", 512)} {
		all[key] = "under a strange key"
	}
	return all
}

// addStrangeKeys adds the strange keys as ordinary ones.
func (c *recording) addStrangeKeys() {
	for key, value := range strangeKeys() {
		c.keys = append(c.keys, recordedKey{released.Name{Key: []byte(key)}, writtenOnce(value)})
	}
}

// writtenOnce returns the kind of a value that never changes.
func writtenOnce(value string) kind {
	return kind{typ: released.Value, write: in(first, func(w *writer) { w.put(0, value) })}
}

// write writes all keys through these nodes.
func (c *recording) write(round int, nodes procs.Cluster) error {
	for _, k := range c.keys {
		if apart := round >= byOthers; round != first && apart != k.kind.concurrent {
			continue
		}
		w := writer{ctx: c.ctx, release: c.release, nodes: nodes, round: round, typ: k.kind.typ, key: k.name}
		if k.kind.write(&w); w.err != nil {
			return fmt.Errorf("round %d: %w", round, w.err)
		}
	}
	return nil
}

// restart restarts one node after another.
func (c *recording) restart() error {
	for _, n := range c.nodes {
		if err := n.Stop(c.ctx); err != nil {
			return err
		}
		if err := n.Restart(c.ctx); err != nil {
			return err
		}
		if err := released.AwaitStable(c.ctx, c.nodes); err != nil {
			return err
		}
	}
	return nil
}

// describeLayout writes the layout of the cluster.
func (c *recording) describeLayout(folder string) error {
	layout, err := released.LayoutOf(c.ctx, c.nodes[0].Addr)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, released.LayoutFile), layout, 0o600)
}

// describe writes the list of keys with their copies on the nodes, as soon as the copies no
// longer change.
func (c *recording) describe(folder string, nodes procs.Cluster) error {
	var before, keys []released.Key
	rounds := time.NewTicker(3 * time.Second) // ten intervals of anti-entropy
	defer rounds.Stop()
	for before == nil || !reflect.DeepEqual(before, keys) {
		before, keys = keys, nil
		<-rounds.C
		for _, key := range c.keys {
			k, err := released.Describe(c.ctx, nodes, key.kind.typ, key.name)
			if err != nil {
				return err
			}
			keys = append(keys, k)
		}
	}
	return released.WriteKeys(folder, keys)
}
