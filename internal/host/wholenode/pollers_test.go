package wholenode

import "testing"

func TestPollersGrowWithCores(t *testing.T) {
	for cores, want := range map[int]int{1: 1, 2: 1, 4: 2, 64: 32} {
		if got := pollersFor(cores); got != want {
			t.Errorf("%d cores get %d pollers, want %d", cores, got, want)
		}
	}
}
