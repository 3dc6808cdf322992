package removal

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

func TestFilter(t *testing.T) {
	const keys = 10_000
	even := filter{seed: 1, size: filterSizeFor(keys)}
	all := even
	for i := range ring.Position(keys / 2) {
		even.add(2 * i)
		all.add(2*i + 1)
	}
	all.merge(even.bits)
	wrong := 0
	for i := range ring.Position(keys) {
		if !all.mayHave(i) {
			t.Fatalf("the filter lacks position %d", i)
		}
		if all.mayHave(keys + i) {
			wrong++
		}
	}
	if wrong > keys*3/1000 {
		t.Errorf("%d of %d other positions are false positives", wrong, keys)
	}
}

// Nodes of different releases merge their filters.
func TestFilterBitsAreStable(t *testing.T) {
	f := filter{seed: 1, size: 8}
	f.add(2)
	if got, want := fmt.Sprintf("%x", f.bits), "0400102080000100"; got != want {
		t.Errorf("the bits are %s; want %s", got, want)
	}
}
