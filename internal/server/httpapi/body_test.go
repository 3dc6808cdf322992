package httpapi

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Clients that do not read their large answers leave memory for writes.
func TestAnswersLeaveMemoryForBodies(t *testing.T) {
	b := newBudget()
	var releases []func()
	for release, ok := b.reserve(1 << 20); ok; release, ok = b.reserve(1 << 20) {
		releases = append(releases, release)
	}
	if _, _, err := b.read(strings.NewReader("v"), 1, rules.Limits{MaxValueBytes: 1}); err != nil {
		t.Errorf("beside %d answers of 1 MiB: %v", len(releases), err)
	}
	releases[0]()
	if _, ok := b.reserve(1 << 20); !ok {
		t.Error("an answer that was sent keeps its memory")
	}
}
