package replica

import (
	"encoding/binary"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// TestReplacedWritesAreKeptForTwoGenerations checks both ends of a generation: its size and its age.
func TestReplacedWritesAreKeptForTwoGenerations(t *testing.T) {
	r, key := new(Replica), core.NewKey("k")
	write := func(n int) (w version.WriteID) {
		binary.BigEndian.PutUint64(w[:], uint64(n))
		return w
	}
	expect := func(when string, want map[int]bool) {
		t.Helper()
		for n, want := range want {
			if got := r.WasReplaced(key, write(n)); got != want {
				t.Errorf("%s: write %d was replaced: %v; want %v", when, n, got, want)
			}
		}
	}
	const last = 2*maxReplaced + 1
	for n := 1; n <= last; n++ {
		r.replaced.add(key.Data(), []version.Version{{WriteID: write(n)}}, nil)
	}
	expect("after two full generations", map[int]bool{maxReplaced: false, maxReplaced + 1: true, last: true, last + 1: false})
	if r.WasReplaced(core.NewKey("other"), write(last)) {
		t.Error("the write counts for another key")
	}
	r.ForgetReplaced(core.Now{})
	r.ForgetReplaced(core.Now{Mono: id.MaxMessageAge - 1})
	expect("after one turn", map[int]bool{last - 1: false, last: true})
	r.ForgetReplaced(core.Now{Mono: id.MaxMessageAge})
	expect("after two turns", map[int]bool{last: false})
}
