//go:build !simbugs

package bug_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
)

func TestNoBugIsOnInANormalBuild(t *testing.T) {
	all := declared(t)
	for _, b := range all {
		if bug.On(b) {
			t.Errorf("%v is on", b)
		}
	}
}
