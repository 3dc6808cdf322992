package removal

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// BenchmarkRateLimiter measures an increment at all owners of its key, with its share of the removal rounds. A window has
// six increments. Hit counts at the first owner, and INCR at each owner in turn.
func BenchmarkRateLimiter(b *testing.B) {
	for _, command := range []string{"Hit", "INCR"} {
		for _, window := range []time.Duration{100 * time.Millisecond, time.Second} {
			for _, dead := range []bool{false, true} {
				b.Run(fmt.Sprintf("%s/window=%v/dead=%v", command, window, dead), func(b *testing.B) {
					benchmarkRateLimiter(b, command == "Hit", window, dead)
				})
			}
		}
	}
}

func benchmarkRateLimiter(b *testing.B, hits bool, window time.Duration, dead bool) {
	const perWindow = 6
	c := newCluster(b)
	c.OnDeliver = nil
	c.run(2 * time.Minute)
	c.other.down = dead
	c.view()
	bytes := 0
	write := func(m *member, u *types.Update, expires int64) core.LocalResult {
		w := core.LocalWrite{Key: newKey(c.key), Update: u, Wall: int64(c.Time().Wall), ReplaceExpired: true, Write: version.Write{Expires: expires}}
		r := m.replica.Write(w, &m.out)
		if r.Code != contract.CodeOK {
			b.Fatal(r.Code)
		}
		c.store(r.Set, c.owners...)
		bytes = max(bytes, r.Set.Size())
		return r
	}
	count := func(n int) {
		end := int64(c.Time().Wall + window - time.Millisecond)
		if m := c.owners[n%len(c.owners)]; hits {
			write(c.owners[0], clientop.HitUpdate(1, end), 0)
		} else if write(m, increment(), 0).Number == 1 {
			write(m, types.ExpireUpdate(), end)
		}
		c.run(window / perWindow)
	}
	for n := range int(30 * time.Second / window * perWindow) {
		count(n)
	}
	for n := 0; b.Loop(); n++ {
		count(n)
	}
	b.ReportMetric(float64(bytes), "max-key-bytes")
}
