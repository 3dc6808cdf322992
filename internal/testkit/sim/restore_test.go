package sim_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// TestRestores runs clusters whose clients restore keys. make sim-long RESTORES=true runs more.
func TestRestores(t *testing.T) {
	if s := runFeature(t, 4, (*sim.Plan).WithRestores).Restores; s.Sliced+s.Single == 0 || long.On && min(s.Sliced, s.Unknown, s.Single) == 0 {
		t.Errorf("too little has happened: %+v", s)
	}
}
