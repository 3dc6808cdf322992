package version

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// sameIdentity reports whether the identities of two sets must be equal.
func sameIdentity(a, b Siblings) bool {
	if len(a.Versions) != len(b.Versions) || !a.Clock.Equal(b.Clock) {
		return false
	}
	for i := range a.Versions {
		if a.Versions[i].Dot != b.Versions[i].Dot || a.Versions[i].Tombstone != b.Versions[i].Tombstone {
			return false
		}
	}
	return true
}

func TestIdentity(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := genSiblings(t), genSiblings(t)
		if rapid.Bool().Draw(t, "related") {
			b, _ = a.Put(genClock(t), genActor(t), Write{Tombstone: rapid.Bool().Draw(t, "tombstone")})
		}
		same := bytes.Equal(a.AppendIdentity(nil), b.AppendIdentity(nil))
		if want := sameIdentity(a, b); same != want {
			t.Fatalf("%v and %v: equal identities %v, want %v", a, b, same, want)
		}
	})
}

func TestIdentityAfterDecoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := genSiblings(t)
		again, _, err := DecodeSiblings(s.AppendBinary(nil))
		if err != nil {
			t.Fatal(err)
		}
		prefix := []byte("before")
		if got, want := again.AppendIdentity(prefix), s.AppendIdentity([]byte("before")); !bytes.Equal(got, want) {
			t.Fatalf("%v: the identity is %x, and %x after decoding", s, want, got)
		}
	})
}

func TestIdentityExcludesData(t *testing.T) {
	small, _ := Siblings{}.Put(Clock{}, actor("a1"), Write{Data: []byte("x")})
	large, _ := Siblings{}.Put(Clock{}, actor("a1"), Write{Data: make([]byte, 1<<20)})
	if a, b := small.AppendIdentity(nil), large.AppendIdentity(nil); !bytes.Equal(a, b) || len(b) > 64 {
		t.Errorf("the identities have %d and %d bytes; want equal ones that do not depend on the data", len(a), len(b))
	}
	expiring, _ := Siblings{}.Put(Clock{}, actor("a1"), Write{Data: []byte("x"), Expires: 5})
	if a, b := expiring.AppendIdentity(nil), dropped(expiring, 5).AppendIdentity(nil); !bytes.Equal(a, b) {
		t.Error("a value has another identity when its data was dropped")
	}
	gone, _ := Siblings{}.Put(Clock{}, actor("a1"), Write{Tombstone: true})
	if bytes.Equal(small.AppendIdentity(nil), gone.AppendIdentity(nil)) {
		t.Error("a tombstone and a value have the same identity")
	}
}

func BenchmarkAppendIdentity(b *testing.B) {
	for _, n := range []int{1, 3, 10} {
		s := benchSet(n)
		b.Run(fmt.Sprintf("actors=%d", n), func(b *testing.B) {
			buf := make([]byte, 0, 1024)
			b.ReportAllocs()
			for b.Loop() {
				buf = s.AppendIdentity(buf[:0])
			}
		})
	}
}
