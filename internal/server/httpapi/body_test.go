package httpapi

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Clients that do not read their large answers leave memory for writes.
func TestAnswersLeaveMemoryForBodies(t *testing.T) {
	b := newBudget(nil)
	var releases []func()
	for release, ok := b.reserve(1 << 20); ok; release, ok = b.reserve(1 << 20) {
		releases = append(releases, release)
	}
	_, releaseBody, err := b.read(strings.NewReader("v"), 1, rules.Limits{MaxValueBytes: 1})
	if err != nil {
		t.Fatalf("beside %d answers of 1 MiB: %v", len(releases), err)
	}
	releaseBody()
	releases[0]()
	if _, ok := b.reserve(1 << 20); !ok {
		t.Error("an answer that was sent keeps its memory")
	}
}
