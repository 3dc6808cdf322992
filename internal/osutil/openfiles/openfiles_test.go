package openfiles_test

import (
	"math"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/osutil/openfiles"
)

func TestTablesFollowTheLimit(t *testing.T) {
	for limit, want := range map[int]int{0: 512, 1024: 512, 65536: 4096, 262144: 16384, math.MaxInt32: 65536} {
		got := openfiles.Tables(limit)
		if got != want {
			t.Errorf("%d open files: %d tables; want %d", limit, got, want)
		}
		if reserved := openfiles.Reserved(limit); limit > 0 && reserved <= got {
			t.Errorf("%d open files: %d are reserved for %d tables", limit, reserved, got)
		}
	}
}
