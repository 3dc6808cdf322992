package version_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestMintedIn checks that the result has only versions of one start, and that its clock does not cover
// older versions that still exist.
func TestMintedIn(t *testing.T) {
	write := func(s version.Siblings, ctx version.Clock, start uint64, data string) (version.Siblings, version.Dot) {
		a := version.Actor{Node: "n1", Epoch: version.Epoch{Start: start, Seq: 1}}
		return s.Put(ctx, a, version.Write{Data: []byte(data)})
	}
	before, replaced := write(version.Siblings{}, version.Clock{}, 1, "replaced")
	before, kept := write(before, version.Clock{}, 1, "kept")
	now, first := write(before, version.DotClock(replaced), 2, "first")
	now, second := write(now, version.DotClock(first), 2, "second")

	own := now.MintedIn("n1", 2)
	if err := own.Validate(); err != nil {
		t.Fatal(err)
	}
	if len(own.Versions) != 1 || own.Versions[0].Dot != second {
		t.Errorf("the versions are %v, want the second one of start 2", own.Versions)
	}
	if !own.Clock.Covers(first) || !own.Clock.Covers(replaced) || own.Clock.Covers(kept) {
		t.Errorf("the clock is %v; want all replaced versions, and not %v", own.Clock, kept)
	}
	if merged, err := version.Merge(before, own); err != nil || len(merged.Versions) != 2 {
		t.Errorf("the merged set has %v, %v; want the kept and the second version", merged.Versions, err)
	}
	if other := now.MintedIn("n2", 2); !other.IsEmpty() {
		t.Errorf("the result for another node is %v, want an empty set", other)
	}
}

// TestMintedInCoversReplacedVersions checks that the clock covers a replaced version whose counter is
// above those of versions that still exist.
func TestMintedInCoversReplacedVersions(t *testing.T) {
	a := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 2, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{Data: []byte("kept")})
	set, _ = set.Put(version.Clock{}, a, version.Write{Data: []byte("kept too")})
	set, deleted := set.Put(version.Clock{}, a, version.Write{Data: []byte("deleted")})
	other := set // has all three versions
	set, _ = set.Put(version.DotClock(deleted), a, version.Write{Tombstone: true})
	merged, err := version.Merge(other, set.MintedIn("n1", 2))
	if live := merged.Live(); err != nil || len(live) != 2 || string(live[0].Data) != "kept" || string(live[1].Data) != "kept too" {
		t.Errorf("the merged set has %v, %v; want only the two kept versions", live, err)
	}
}
