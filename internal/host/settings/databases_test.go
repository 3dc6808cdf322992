package settings

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func TestParseDatabases(t *testing.T) {
	for text, want := range map[string][]kvstore.Database{"": nil, "1": {1}, "0-1": {1, 16}, "13-15": {13, 14, 15}, "4-6, 1,5": {1, 4, 5, 6}} {
		if got, ok := ParseDatabases(text); !ok || !slices.Equal(got, want) {
			t.Errorf("%q names %v, %v; want %v", text, got, ok, want)
		}
	}
	for _, text := range []string{"17", "100", "257", "3-2", "2-", "-2", "1,", "1-2-3", "all", "true"} {
		if got, ok := ParseDatabases(text); ok {
			t.Errorf("%q names %v; want a refusal", text, got)
		}
	}
}
