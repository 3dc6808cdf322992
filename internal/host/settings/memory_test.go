package settings

import (
	"math"
	"testing"
)

func TestDefaultRequestMemory(t *testing.T) {
	for memory, want := range map[int64]int64{0: 0, math.MaxInt64: 0, 64 << 20: 16 << 20, 256 << 20: 40 << 20, 1 << 30: 232 << 20} {
		if got := DefaultRequestMemory(memory); got != want {
			t.Errorf("with %d bytes the budget is %d; want %d", memory, got, want)
		}
	}
}
