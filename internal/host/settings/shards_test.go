package settings

import (
	"math"
	"testing"
)

func TestDefaultShards(t *testing.T) {
	for _, c := range []struct {
		cores  int
		memory int64
		want   int
	}{
		{1, 8 << 30, 2},
		{6, 8 << 30, 6},
		{96, 64 << 20, 2},
		{96, 512 << 20, 2},
		{64, 2 << 30, 8},
		{64, 1950 << 20, 8},
		{96, 1 << 40, 32},
		{96, math.MaxInt64, 32},
		{16, 0, 16},
	} {
		if got := DefaultShards(c.cores, c.memory); got != c.want {
			t.Errorf("%d cores with %d bytes get %d shards; want %d", c.cores, c.memory, got, c.want)
		}
	}
}
