package runtime_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// write puts a value through a node. It is a blind put, unless the options say otherwise.
func (c *cluster) write(n int, key, value string, o clientop.Options) clientop.Result {
	return c.nodes[n].Do(c.t.Context(), &clientop.Request{
		Op: clientop.OpPut, Key: kvstore.NewKey(key), Value: []byte(value), Options: o,
	}, 2*time.Second)
}

// values returns the live values of a set, sorted.
func values(r clientop.Result) []string {
	var out []string
	for _, v := range r.Set.Live() {
		out = append(out, string(v.Data))
	}
	slices.Sort(out)
	return out
}

// own returns a node's own copy of a key.
func (c *cluster) own(n int, key string) clientop.Result {
	return c.nodes[n].Do(c.t.Context(), &clientop.Request{Op: clientop.OpInspect, Key: kvstore.NewKey(key)}, 2*time.Second)
}

// rejoined heals the network and waits until all nodes see each other alive and no hints are
// left.
func (c *cluster) rejoined() {
	c.t.Helper()
	c.network.Heal()
	for _, n := range c.nodes {
		await(c.t, n, func(s telemetry.ClusterStatus) bool {
			return len(s.Hints.Pending) == 0 && !slices.ContainsFunc(s.Members, func(m telemetry.MemberStatus) bool { return m.Status != core.Alive })
		})
	}
	synctest.Wait()
}

// wantEverywhere checks that all owners of a key hold these values, and that other nodes hold
// nothing.
func (c *cluster) wantEverywhere(key string, want ...string) {
	c.t.Helper()
	l := c.nodes[0].Status().Layouts.Live[0]
	for n := range c.nodes {
		got := values(c.own(n, key))
		if l.Owns(name(n), l.Partition([]byte(key))) && !slices.Equal(got, want) {
			c.t.Errorf("%s, an owner of %s, holds %q; want %q", name(n), key, got, want)
		} else if !l.Owns(name(n), l.Partition([]byte(key))) && len(got) > 0 {
			c.t.Errorf("%s, no owner of %s, holds %q", name(n), key, got)
		}
	}
}

// In a partition of three nodes with strict quorums, the majority works. Writes of the minority
// are never acknowledged. After the partition all replicas are equal.
func TestStrictQuorumsInAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		strict := clientop.Options{Quorum: clientop.QuorumStrict, Overwrite: true}
		key := func(side string, i int) string { return fmt.Sprint(side, "-", i) }
		const keys = 20
		c.network.Isolate(string(name(2)))
		for i := range keys {
			if r := c.write(i%2, key("majority", i), "v", strict); r.Outcome != clientop.Written || r.Required != 2 {
				t.Fatalf("a put of the majority: %+v", r)
			}
			if r := c.get(1-i%2, key("majority", i)); !slices.Equal(values(r), []string{"v"}) {
				t.Fatalf("a get of the majority: %v %q", r.Code, values(r))
			}
			r := c.write(2, key("minority", i), "v", clientop.Options{Quorum: clientop.QuorumStrict})
			if r.Code != contract.CodeQuorum && r.Code != contract.CodeTimeout || r.Outcome == clientop.Written || r.Required != 2 {
				t.Fatalf("a put of the minority: %+v", r)
			}
		}
		c.rejoined()
		for i := range keys {
			c.wantEverywhere(key("majority", i), "v")
			// An owner had minted it, and its client got the outcome unknown.
			c.wantEverywhere(key("minority", i), "v")
			if r := c.write(2, key("majority", i), "after", strict); r.Outcome != clientop.Written {
				t.Errorf("a put after the heal: %+v", r)
			}
		}
	})
}

// Both halves of a partitioned cluster accept sloppy writes. After the partition each key has
// exactly the siblings of both sides.
func TestSloppyWritesOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 6, nil)
		sides := [][]int{{0, 1, 2}, {3, 4, 5}}
		for _, a := range sides[0] {
			for _, b := range sides[1] {
				c.network.Cut(string(name(a)), string(name(b)))
			}
		}
		const keys = 20
		want := make(map[string][]string)
		for i := range keys {
			key := fmt.Sprint("key-", i)
			for s, side := range sides {
				for _, n := range side[:2] {
					value := fmt.Sprintf("side %d, %s", s, name(n))
					if r := c.write(n, key, value, clientop.Options{}); r.Outcome != clientop.Written {
						t.Fatalf("%s of %s through %s: %+v", value, key, name(n), r)
					}
					want[key] = append(want[key], value)
				}
			}
			slices.Sort(want[key])
		}
		c.rejoined()
		for key, values := range want {
			c.wantEverywhere(key, values...)
		}
	})
}
