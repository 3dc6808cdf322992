package audit

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// story is a log of one key. A single node executes its operations on set.
type story struct {
	t   *testing.T
	log *Log
	set version.Siblings
}

func newStory(t *testing.T) *story { return &story{t: t, log: NewLog(3, 7)} }

func (s *story) put(from *Op) *Op    { return s.log.Put("k", from, 2, true, 10) }
func (s *story) remove(from *Op) *Op { return s.log.Delete("k", from, 2, true) }

// mint executes a write. node selects the actor.
func (s *story) mint(o *Op, node byte) version.Clock {
	s.t.Helper()
	sent, _ := o.SentContext()
	a := version.Actor{Node: "n1", Epoch: version.Epoch{Start: uint64(node), Seq: 1}}
	set, dot := s.set.Put(sent, a, version.Write{ID: o.ID, Data: o.Value, Tombstone: o.Delete})
	s.set = set
	return sent.With(dot)
}

// written executes and acknowledges a write.
func (s *story) written(o *Op) *Op {
	s.t.Helper()
	s.log.WriteDone(o, s.mint(o, 1))
	return o
}

// read returns the whole set to the client.
func (s *story) read() *Op {
	o := s.log.Read("k", 2, true)
	var values [][]byte
	for _, v := range s.set.Live() {
		values = append(values, v.Data)
	}
	s.log.ReadDone(o, values, s.set.Clock)
	return o
}

// expect checks the log with these replicas, and fails unless exactly the promises in broken
// are broken.
func (s *story) expect(replicas []version.Siblings, broken ...string) {
	s.t.Helper()
	var got []string
	problems := s.log.Check(func(string) (out []Replica) {
		for i, set := range replicas {
			out = append(out, Replica{Node: string(rune('a' + i)), Set: set})
		}
		return out
	})
	for _, p := range problems {
		got = append(got, p.Promise)
	}
	slices.Sort(got)
	slices.Sort(broken)
	if !slices.Equal(slices.Compact(got), broken) {
		s.t.Errorf("broken are %q, want %q: %v", got, broken, problems)
	}
}

// three returns three equal replicas.
func three(set version.Siblings) []version.Siblings { return []version.Siblings{set, set, set} }

func TestCorrectHistoryPasses(t *testing.T) {
	s := newStory(t)
	first := s.written(s.put(nil))
	s.written(s.put(nil))      // a sibling of the first one
	s.written(s.put(first))    // replaces the first one only
	s.written(s.put(s.read())) // replaces both
	unknown := s.put(s.read())
	s.mint(unknown, 1)
	s.log.Failed(unknown, Unknown)
	s.written(s.remove(s.read()))
	s.read()
	s.written(s.put(s.read())) // after a tombstone, which reads do not return
	s.read()
	refused := s.put(nil)
	s.log.Failed(refused, NotWritten)
	s.put(nil) // without an answer
	s.log.Failed(s.log.Read("k", 2, true), Unknown)
	s.expect(three(s.set))
	want := Tally{Reads: 6, Puts: 5, Deletes: 1, FailedReads: 1, NotWritten: 1, Unknown: 2, WithContext: 5, Siblings: 1, StrictReads: 6}
	if got := s.log.Tally(); got != want {
		t.Errorf("tally %+v, want %+v", got, want)
	}
	history := s.log.History("k")
	for _, line := range []string{
		"1-2: put 0 W=2 strict is done, context {n1~0000000000000001.1:1}\n",
		" with the context of 0 is done", "read 3 R=2 strict is done, returns 1 2, context ", "not written\n",
	} {
		if !strings.Contains(history, line) {
			t.Errorf("the history has no %q:\n%s", line, history)
		}
	}
	if missing := want.Missing(); missing != "" {
		t.Errorf("the tally lacks %s", missing)
	}
	if keys := s.log.Keys(); !slices.Equal(keys, []string{"k"}) {
		t.Errorf("keys %q", keys)
	}
}

// TestWriteMintedTwice has a write that two nodes execute, because the first answer is lost. A
// context that covers one of its dots does not replace the other version.
func TestWriteMintedTwice(t *testing.T) {
	s := newStory(t)
	twice := s.put(nil)
	s.mint(twice, 1)
	s.log.WriteDone(twice, s.mint(twice, 2))
	s.written(s.put(twice))
	s.read()
	s.expect(three(s.set))

	s = newStory(t)
	twice = s.put(nil)
	s.mint(twice, 1)
	s.read() // returns the version that is not acknowledged
	s.log.WriteDone(twice, s.mint(twice, 2))
	s.written(s.put(s.read()))
	s.expect(three(s.set))

	s = newStory(t)
	twice = s.put(nil)
	s.log.WriteDone(twice, s.mint(twice, 1).Join(s.mint(twice, 2))) // a repeat has found both
	s.read()
	s.written(s.put(twice))
	s.expect(three(s.set))
}

// TestDeleteOfUnknownOutcome has a delete that may have removed what a client has read.
func TestDeleteOfUnknownOutcome(t *testing.T) {
	s := newStory(t)
	unknown := s.put(nil)
	s.mint(unknown, 1)
	s.log.Failed(unknown, Unknown)
	tombstone := s.remove(s.read())
	s.mint(tombstone, 1)
	s.log.Failed(tombstone, Unknown)
	s.written(s.put(s.read()))
	s.expect(three(s.set))
}

// TestDeleteMintedTwice has a delete with two dots. Only one of them is known, because reads do
// not return tombstones.
func TestDeleteMintedTwice(t *testing.T) {
	s := newStory(t)
	s.written(s.put(nil))
	both := s.set
	tombstone := s.remove(s.read())
	s.mint(tombstone, 1)
	s.log.Failed(tombstone, Unknown)
	s.written(s.put(s.read())) // has seen the first tombstone
	first := s.set
	s.set = both
	s.mint(tombstone, 2)
	merged, err := version.Merge(first, s.set)
	if err != nil {
		t.Fatal(err)
	}
	s.set = merged
	s.expect(three(s.set))
}

func TestBrokenPromises(t *testing.T) {
	tests := map[string]struct {
		play   func(s *story) []version.Siblings
		broken []string
	}{
		"a lost write": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			return nil
		}, []string{"no lost write"}},
		"a version that was read is lost": {func(s *story) []version.Siblings {
			unknown := s.put(nil)
			s.mint(unknown, 1)
			s.log.Failed(unknown, Unknown)
			s.read()
			return nil
		}, []string{"no lost write"}},
		"an acknowledged delete is lost": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			before := s.set
			s.written(s.remove(s.read()))
			return three(before)
		}, []string{"no lost write", "no resurrection"}},
		"a replaced value remains": {func(s *story) []version.Siblings {
			first := s.put(nil)
			s.written(first)
			old := s.set
			s.written(s.put(first))
			return three(version.Siblings{Clock: s.set.Clock, Versions: append(old.Versions, s.set.Versions...)})
		}, []string{"no false siblings"}},
		"a value that nobody wrote": {func(s *story) []version.Siblings {
			s.read()
			s.mint(&Op{ID: version.WriteID{1}, Value: []byte("x")}, 1)
			return three(s.set)
		}, []string{"no phantom"}},
		"a read returns a value that nobody wrote": {func(s *story) []version.Siblings {
			s.log.ReadDone(s.log.Read("k", 1, false), [][]byte{[]byte("x")}, version.Clock{})
			return nil
		}, []string{"no phantom"}},
		"a refused write appears": {func(s *story) []version.Siblings {
			o := s.put(nil)
			s.mint(o, 1)
			s.log.Failed(o, NotWritten)
			s.read()
			return three(s.set)
		}, []string{"no phantom"}},
		"a read returns a later write": {func(s *story) []version.Siblings {
			early := s.log.Read("k", 2, true)
			s.log.ReadDone(early, [][]byte{NewValue(1, []byte("k"), 10)}, version.Clock{})
			s.written(s.put(nil))
			return three(s.set)
		}, []string{"no phantom"}},
		"a context covers a version that was not returned": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			s.log.ReadDone(s.log.Read("k", 1, false), nil, s.set.Clock)
			return three(s.set)
		}, []string{"contexts"}},
		"the context of a put without context covers its sibling": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			o := s.put(nil)
			s.mint(o, 1)
			s.log.WriteDone(o, s.set.Clock)
			return three(s.set)
		}, []string{"contexts", "no lost write"}},
		"the context of a put covers its sibling from another node": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			o := s.put(nil)
			s.mint(o, 2)
			s.log.WriteDone(o, s.set.Clock)
			return three(s.set)
		}, []string{"contexts", "no lost write"}},
		"the context of a put does not cover it": {func(s *story) []version.Siblings {
			o := s.put(nil)
			s.mint(o, 1)
			s.log.WriteDone(o, version.Clock{})
			return three(s.set)
		}, []string{"contexts"}},
		"a clock covers a version that is neither present nor replaced": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			return three(version.Siblings{Clock: s.set.Clock})
		}, []string{"contexts", "no lost write"}},
		"a strict read misses a write": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			s.log.ReadDone(s.log.Read("k", 2, true), nil, version.Clock{})
			return three(s.set)
		}, []string{"strict quorum"}},
		"owners differ": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			before := s.set
			s.written(s.put(nil))
			return []version.Siblings{s.set, before, s.set}
		}, []string{"convergence"}},
		"an owner has no replica": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			return three(s.set)[:2]
		}, []string{"convergence"}},
		"a dot has different data at one owner": {func(s *story) []version.Siblings {
			s.written(s.put(nil))
			other := version.Siblings{Clock: s.set.Clock, Versions: slices.Clone(s.set.Versions)}
			other.Versions[0].Timestamp++
			return []version.Siblings{s.set, other, s.set}
		}, []string{"convergence"}},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.expect(test.play(s), test.broken...)
		})
	}
}

// TestReadsThatMayMissAWrite has reads that ask too few nodes, accept fallbacks, or began
// before the write.
func TestReadsThatMayMissAWrite(t *testing.T) {
	s := newStory(t)
	s.written(s.put(nil))
	s.log.ReadDone(s.log.Read("k", 1, true), nil, version.Clock{})
	s.log.ReadDone(s.log.Read("k", 2, false), nil, version.Clock{})
	early := s.log.Read("k", 2, true)
	s.written(s.put(s.read()))
	s.log.ReadDone(early, [][]byte{s.log.ops[0].Value}, s.log.ops[0].clock)
	s.expect(three(s.set))
}

func TestConverged(t *testing.T) {
	s := newStory(t)
	s.written(s.put(nil))
	before := s.set
	s.written(s.put(nil))
	for name, test := range map[string]struct {
		sets []version.Siblings
		want bool
	}{
		"equal":            {three(s.set), true},
		"none":             {three(version.Siblings{}), true},
		"too few":          {three(s.set)[:2], false},
		"one is behind":    {[]version.Siblings{s.set, before, s.set}, false},
		"others have none": {append(three(s.set), version.Siblings{}), true},
	} {
		var replicas []Replica
		for _, set := range test.sets {
			replicas = append(replicas, Replica{Set: set})
		}
		if got := Converged(replicas, 3); got != test.want {
			t.Errorf("%s: converged is %v", name, got)
		}
	}
}

// TestRandomOp checks that all kinds of operations are drawn, and that Missing names one that
// the log lacks.
func TestRandomOp(t *testing.T) {
	s := newStory(t)
	rng := rand.New(rand.NewPCG(1, 2))
	var last *Op
	for range 300 {
		o := s.log.RandomOp(rng, "k", last, 2)
		if o.Write {
			last = s.written(o)
			continue
		}
		var values [][]byte
		for _, v := range s.set.Live() {
			values = append(values, v.Data)
		}
		s.log.ReadDone(o, values, s.set.Clock)
		if rng.IntN(2) == 0 {
			last = o
		}
	}
	if missing := s.log.Tally().Missing(); missing != "no strict reads that had to find a write" { // before Check
		t.Errorf("the log lacks %q", missing)
	}
	s.expect(three(s.set))
	if missing := s.log.Tally().Missing(); missing != "" {
		t.Errorf("the log lacks %s", missing)
	}
}

func TestReadMissesWhatItsClientHasSeen(t *testing.T) {
	for _, reads := range []bool{false, true} {
		s := newStory(t)
		seen := s.written(s.put(nil))
		o := s.log.ReadSeen("k", seen, 1, false)
		if reads {
			s.log.ReadDone(o, [][]byte{seen.Value}, s.set.Clock)
			s.expect(three(s.set))
			continue
		}
		s.log.ReadDone(o, nil, version.Clock{})
		s.expect(three(s.set), "sessions")
	}
}

func TestReducedQuorumsMayMissWrites(t *testing.T) {
	for _, reduced := range []bool{false, true} {
		s := newStory(t)
		s.written(s.put(nil))
		o := s.log.Read("k", 2, true)
		s.log.ReadDone(o, nil, version.Clock{})
		if o.Reduced = reduced; reduced {
			s.expect(three(s.set))
		} else {
			s.expect(three(s.set), "strict quorum")
		}
	}
	s := newStory(t)
	s.written(s.put(nil)).Reduced = true
	s.log.ReadDone(s.log.Read("k", 2, true), nil, version.Clock{})
	s.expect(three(s.set))
}
