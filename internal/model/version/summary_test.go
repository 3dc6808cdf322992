package version_test

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// summarizer is an owner of a large key. It keeps the whole set beside the Mutable, as a twin.
type summarizer struct {
	actor   version.Actor
	set     version.Siblings
	mutable *version.Mutable
	history version.History
	inbox   [3][]summarized // by sender
}

// summarized is an encoded summary, and the set that it stands for.
type summarized struct {
	summary []byte
	set     version.Siblings
}

func newSummarizers() (all [3]*summarizer) {
	for i, n := range []id.Node{"n1", "n2", "n3"} {
		all[i] = &summarizer{actor: version.Actor{Node: n, Epoch: version.Epoch{Start: 1, Seq: 1}}, mutable: version.NewMutable(version.Siblings{})}
	}
	return all
}

// write replaces up to two versions with one or two, and returns the summary. With silently, the summary lacks the write.
func (s *summarizer) write(rng *rand.Rand, silently bool) *version.Summary {
	var replaced []version.Dot
	for range min(len(s.set.Versions), rng.IntN(3)+len(s.set.Versions)/20) {
		replaced = append(replaced, s.set.Versions[rng.IntN(len(s.set.Versions))].Dot)
	}
	writes := []version.Write{{Data: []byte{byte(rng.Uint32())}}, {Tombstone: true}}[:1+rng.IntN(2)]
	after, _ := s.set.PutAll(version.ClockOfDots(replaced), s.actor, writes)
	if silently && rng.IntN(2) == 0 { // as a removal round does
		after = s.set.WithoutVersions(version.ClockOfDots(replaced))
	}
	change := version.ChangeOf(s.set, after)
	s.mutable.Apply(&change, after.Clock)
	s.set = after
	if !silently {
		s.history.Add(version.NewWritten(&change))
	}
	return s.mutable.Summary(s.history.TakeUnsent())
}

// receive merges a summary, or else the whole set. It reports whether the summary was enough.
func (s *summarizer) receive(t *testing.T, m summarized) bool {
	t.Helper()
	summary, err := version.DecodeSummary(m.summary)
	if err != nil || summary.Size() != len(m.summary) {
		t.Fatalf("a summary of %d bytes has the size %d: %v", len(m.summary), summary.Size(), err)
	}
	for _, w := range summary.Writes {
		s.history.Add(w)
	}
	s.set, _ = version.Merge(s.set, m.set)
	change, ok := s.history.Merge(s.mutable, summary)
	if ok {
		s.mutable.Apply(&change, s.set.Clock)
	} else {
		s.mutable = version.NewMutable(s.set)
	}
	if got := s.mutable.Siblings(); !got.Equal(s.set) || s.mutable.Unused() != s.set.Unused() {
		t.Fatalf("the merge of a summary is %v, want %v", got, s.set)
	}
	if !bytes.Equal(s.mutable.AppendIdentity(nil), s.set.AppendIdentity(nil)) {
		t.Fatalf("the identity of %v is wrong", s.set)
	}
	return ok
}

// exchangeSummaries lets three owners write concurrently. It has faults in the first steps, and returns the last step at which an
// owner has needed a whole set, or -1.
func exchangeSummaries(t *testing.T, rng *rand.Rand, steps, withFaults int) (lastRefusal int) {
	t.Helper()
	owners := newSummarizers()
	lastRefusal = -1
	for step := range steps {
		fails := func() bool { return step < withFaults && rng.IntN(20) == 0 }
		from, to := rng.IntN(len(owners)), owners[rng.IntN(len(owners))]
		if rng.IntN(6) == 0 {
			summary := owners[from].write(rng, fails())
			for i, o := range owners {
				if i != from && !fails() {
					o.inbox[from] = append(o.inbox[from], summarized{summary.For(o.actor.Node).AppendBinary(nil), owners[from].set})
				}
			}
		} else if inbox := to.inbox[from]; len(inbox) > 0 {
			if fails() {
				rng.Shuffle(len(inbox), func(i, j int) { inbox[i], inbox[j] = inbox[j], inbox[i] })
				to.history.Shrink(100)
				to.actor.Epoch.Seq++
			}
			if !to.receive(t, inbox[0]) {
				lastRefusal = step
			}
			to.inbox[from] = inbox[1:]
			to.history.Shrink(16 << 10)
		}
	}
	return lastRefusal
}

// A summary gives the merge of the whole sets, or is refused. That happens only because of faults, and ends soon after them.
func TestSummariesMergeLikeWholeSets(t *testing.T) {
	for seed := range long.Or[uint64](20, 4) {
		rng := rand.New(rand.NewPCG(seed, 0))
		if last := exchangeSummaries(t, rng, 3000, 0); last >= 0 {
			t.Errorf("seed %d: a summary is refused at step %d, without any fault", seed, last)
		}
		if last := exchangeSummaries(t, rng, 3000, 2000); last < 0 || last > 2500 {
			t.Errorf("seed %d: the faults end at step 2000, and the refusals at step %d", seed, last)
		}
	}
}

func FuzzDecodeSummary(f *testing.F) {
	sender, rng := newSummarizers()[0], rand.New(rand.NewPCG(1, 0))
	sender.write(rng, false)
	first := sender.set
	for range 5 {
		f.Add(sender.write(rng, false).AppendBinary(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := version.DecodeSummary(b)
		if err != nil {
			return
		}
		if again := s.AppendBinary(nil); !bytes.Equal(again, b) {
			t.Fatalf("%x is encoded as %x", b, again)
		}
		var h version.History
		for _, w := range s.Writes {
			h.Add(w)
		}
		m := version.NewMutable(first)
		if change, _ := h.Merge(m, s); !m.Fits(&change, first.Clock.Join(s.Clock)) {
			t.Fatalf("the change %v does not fit", change)
		}
		h.Shrink(0)
	})
}
