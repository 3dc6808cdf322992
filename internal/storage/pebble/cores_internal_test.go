package pebble

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// BenchmarkParallelCompactions reports how many compactions pebble really runs at once, and the write amplification. Run it with
// -benchtime 400000x.
func BenchmarkParallelCompactions(b *testing.B) {
	for _, cores := range []int{2, 32} {
		b.Run(fmt.Sprint("cores=", cores), func(b *testing.B) {
			o := storage.Options{FS: faultfs.NewDisk().FS(), CacheBytes: 256 << 20, Cores: cores, MayLog: func() bool { return true }}
			e, err := Open(Options{Options: o, Folder: "data", Create: true})
			if err != nil {
				b.Fatal(err)
			}
			rng := rand.NewChaCha8([32]byte{})
			var running, looks int64
			for i := 0; b.Loop(); i++ {
				value := make([]byte, 1<<10)
				_, _ = rng.Read(value[:len(value)/2]) // never fails
				e.Commit([]kvstore.Write{{Key: kvstore.NewKey(value[:16]).Data(), Value: value}}, kvstore.NoSync, func(error) {})
				if i%500 == 0 {
					n := e.db.Metrics().Compact.NumInProgress
					running += n
					looks += min(1, n)
				}
			}
			all := e.db.Metrics().Total()
			b.ReportMetric(float64(running)/float64(max(1, looks)), "compactions")
			b.ReportMetric(all.WriteAmp(), "amplification")
			if err := e.Close(); err != nil {
				b.Fatal(err)
			}
		})
	}
}
