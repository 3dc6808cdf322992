//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/badger"
	"github.com/dynamo-kv/dynamo/internal/storage/bolt"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/testkit/documents"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// BenchmarkDisks compares disks that are not compressed, plain ones and encrypted ones: puts and gets
// of JSON documents by 64 callers on three nodes, for each engine. The nodes keep no records in
// memory, so each get reads the engine.
func BenchmarkDisks(b *testing.B) {
	testnode.UseSockets(b, "it measures real time")
	const keys = 20_000
	values := make([][]byte, 500)
	next := documents.New(1)
	for i := range values {
		values[i] = next.Next()
	}
	for _, bare := range []storage.Driver{pebble.Driver(), lss.Driver(), bolt.Driver(), badger.Driver()} {
		for _, disk := range []string{"uncompressed", "plain", "encrypted"} {
			started := 0
			nodes := tunedBenchCluster(b, bare.Name, func(c *dynamo.Config) {
				c.RecordCacheBytes = 0
				started++
				switch disk {
				case "encrypted":
					c.EncryptionKeyFile = "../../internal/storage/engines/testdata/disk.key"
				case "uncompressed": // as in the directory of an older program
					e, _, err := storage.Open(storage.Options{Engine: bare.Name, Dir: c.StoragePath, Node: id.Node(fmt.Sprint("n", started))}, bare)
					if err = errors.Join(err, e.Close()); err != nil {
						b.Fatal(err)
					}
				}
			})
			put := func(n *dynamo.Node, i int64) error {
				_, err := n.Put(b.Context(), fmt.Sprint("key-", i%keys), values[i%int64(len(values))], nil, dynamo.Overwrite())
				return err
			}
			b.Run(bare.Name+"/put/"+disk, func(b *testing.B) { benchmarkOps(b, nodes, 64, put) })
			b.Run(bare.Name+"/get/"+disk, func(b *testing.B) {
				benchmarkOps(b, nodes, 64, func(n *dynamo.Node, i int64) error {
					_, err := n.Get(b.Context(), fmt.Sprint("key-", 1+i%1000))
					return err
				})
			})
			for _, n := range nodes {
				if err := n.Stop(); err != nil {
					b.Fatal(err)
				}
			}
		}
	}
}
