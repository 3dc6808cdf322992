package bug_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// declared returns the bugs in bug.go, None excluded.
func declared(t *testing.T) (all []bug.Bug) {
	t.Helper()
	source, err := os.ReadFile("bug.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`= "(.+)"`).FindAllSubmatch(source, -1) {
		all = append(all, bug.Bug(m[1]))
	}
	if len(all) == 0 {
		t.Fatal("bug.go declares no bug")
	}
	return all
}

func TestNamesAreDistinct(t *testing.T) {
	seen := map[bug.Bug]bool{}
	for _, b := range declared(t) {
		if seen[b] {
			t.Errorf("two bugs have the name %q", b)
		}
		seen[b] = true
	}
}
