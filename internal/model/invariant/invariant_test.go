package invariant_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

func TestBrokenInvariantsPanic(t *testing.T) {
	for name, assert := range map[string]func(bool, string){"Check": invariant.Check, "Require": invariant.Require} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if got, want := recover(), "dynamo: broken invariant: the second claim"; got != want {
					t.Errorf("panic %v, want %q", got, want)
				}
			}()
			assert(true, "the first claim")
			assert(false, "the second claim")
		})
	}
}
