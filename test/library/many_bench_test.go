//go:build long || race || simbugs

package library

import (
	"fmt"
	"iter"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// BenchmarkMany compares GetMany and PutMany of a node with a loop of single calls, on three nodes over loopback with
// N=3 and R=W=2. An operation is one key.
func BenchmarkMany(b *testing.B) {
	testnode.UseSockets(b, "it measures real time")
	for _, engine := range []string{"memory", "pebble"} {
		nodes := benchCluster(b, engine)
		n := nodes[0]
		benchPutMany(b, n, benchKeys)
		for _, c := range []struct {
			name string
			run  func(b *testing.B, n *dynamo.Node, keys int)
		}{{"Get", benchGetLoop}, {"GetMany", benchGetMany}, {"Put", benchPutLoop}, {"PutMany", benchPutMany}} {
			b.Run(fmt.Sprint(engine, "/", c.name), func(b *testing.B) {
				b.ReportAllocs()
				c.run(b, n, b.N)
			})
		}
		for _, n := range nodes {
			if err := n.Stop(); err != nil {
				b.Fatal(err)
			}
		}
	}
}

func benchItems(keys int) iter.Seq[dynamo.Item] {
	return func(yield func(dynamo.Item) bool) {
		for i := range int64(keys) {
			if !yield(dynamo.Item{Key: benchKey(i), Value: benchValue}) {
				return
			}
		}
	}
}

func benchGetLoop(b *testing.B, n *dynamo.Node, keys int) {
	for i := range benchItems(keys) {
		if _, err := n.Get(b.Context(), i.Key); err != nil {
			b.Fatal(err)
		}
	}
}

func benchGetMany(b *testing.B, n *dynamo.Node, keys int) {
	for got := range n.GetMany(b.Context(), keysOfItems(benchItems(keys))) {
		if got.Err != nil {
			b.Fatal(got.Err)
		}
	}
}

func benchPutLoop(b *testing.B, n *dynamo.Node, keys int) {
	for i := range benchItems(keys) {
		if _, err := n.Put(b.Context(), i.Key, i.Value, nil, dynamo.Overwrite()); err != nil {
			b.Fatal(err)
		}
	}
}

func benchPutMany(b *testing.B, n *dynamo.Node, keys int) {
	for wrote := range n.PutMany(b.Context(), benchItems(keys), dynamo.Overwrite()) {
		if wrote.Err != nil {
			b.Fatal(wrote.Err)
		}
	}
}
