package revision_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/revision"
)

func TestSeen(t *testing.T) {
	var s revision.Seen
	for i, step := range []struct {
		a, b uint64
		want bool
	}{{0, 0, false}, {1, 0, true}, {1, 0, false}, {1, 5, true}, {2, 5, true}, {2, 5, false}} {
		if got := s.Update(step.a, step.b); got != step.want {
			t.Errorf("step %d: changed is %t; want %t", i, got, step.want)
		}
	}
	if s.Forget(); !s.Update(2, 5) || s.Update(2, 5) {
		t.Error("Forget must cause exactly one change")
	}
}
