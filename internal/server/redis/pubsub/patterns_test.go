package pubsub

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

func TestPatternSetAgreesWithTryingEachPattern(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOfN(rapid.RuneFrom([]rune(`aab*?[]\`)), 0, 4, -1)
		channel := []byte(text.Draw(t, "channel"))
		set := newPatternSet()
		var want []string
		for _, pattern := range rapid.SliceOfNDistinct(text, 10, 50, rapid.ID).Draw(t, "patterns") {
			set.add(pattern)
			if rapid.Bool().Draw(t, "removed") {
				set.remove(pattern)
			} else if syntax.Matches([]byte(pattern), channel) {
				want = append(want, pattern)
			}
		}
		slices.Sort(want)
		if got := slices.Sorted(set.matching(channel)); !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	})
}

func TestTenThousandPatterns(t *testing.T) {
	for _, form := range []string{"socket.io#/namespace-%d#*", "socket.io#*/namespace-%d#room#"} {
		withBroker(t, func(t *testing.T, b *Broker, _ *network) {
			l := new(listener)
			for i := range 10_000 {
				if err := b.Subscribe(l, Pattern, []string{fmt.Sprintf(form, i)}, ignore); err != nil {
					t.Fatal(err)
				}
			}
			if receivers, _ := b.Admit([]byte("socket.io#/namespace-77#room#")); receivers != 1 {
				t.Errorf("%d patterns of the form %s match", receivers, form)
			}
		})
	}
}
