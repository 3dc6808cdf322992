package version

import (
	"fmt"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The model is a simple implementation of a replica. It stores each write that it has received, with
// all dots that the write's context covered, and never removes one.

// modelWrite is a write in the model.
type modelWrite struct {
	version  Version
	replaces dotSet // the dots that the context covered
}

// modelReplica has the writes that a replica has received.
type modelReplica map[Dot]modelWrite

// dots returns the dots of all received writes, and of all writes that they replace.
func (r modelReplica) dots() dotSet {
	s := dotSet{}
	for d, e := range r {
		s[d] = true
		s.add(e.replaces)
	}
	return s
}

// present returns the versions that no other write replaces.
func (r modelReplica) present() map[Dot]Version {
	out := map[Dot]Version{}
	for d, e := range r {
		out[d] = e.version
	}
	for _, e := range r {
		for d := range e.replaces {
			delete(out, d)
		}
	}
	return out
}

// modelState is the state of a replica, and the same state in the model.
type modelState struct {
	set   Siblings
	model modelReplica
}

// modelContext is the context of a client, and the same context in the model.
type modelContext struct {
	clock Clock
	dots  dotSet
}

// modelWorld has several replicas of a key.
type modelWorld struct {
	replicas []modelState
	epochs   []Epoch        // of each replica's actor
	past     []modelState   // older states; they may still arrive as messages, or return as old disks
	contexts []modelContext // all contexts that clients have got
	writes   int
}

func newModelWorld(n int) *modelWorld {
	w := &modelWorld{contexts: []modelContext{{dots: dotSet{}}}} // the first one is empty
	for i := range n {
		w.replicas = append(w.replicas, modelState{model: modelReplica{}})
		w.epochs = append(w.epochs, Epoch{Start: uint64(i), Seq: 1})
	}
	return w
}

func (w *modelWorld) replica(t *rapid.T) int {
	return rapid.IntRange(0, len(w.replicas)-1).Draw(t, "replica")
}

func (w *modelWorld) context(t *rapid.T) modelContext {
	return rapid.SampledFrom(w.contexts).Draw(t, "context")
}

// put writes to replica r, and stores the resulting context.
func (w *modelWorld) put(t *rapid.T, r int, ctx modelContext, tombstone bool) {
	w.writes++
	write := Write{ID: WriteID{byte(w.writes), byte(w.writes >> 8)}, Timestamp: int64(-w.writes), Tombstone: tombstone}
	if !tombstone {
		write.Data = fmt.Appendf(nil, "write %d", w.writes)
	}
	state := &w.replicas[r]
	a := Actor{Node: id.Node(fmt.Sprintf("n%d", r)), Epoch: w.epochs[r]}
	want := Dot{a, max(state.model.dots().max(a), ctx.dots.max(a)) + 1}

	set, got := state.set.Put(ctx.clock, a, write)
	if got != want {
		t.Fatalf("minted %s, want %s", got, want)
	}
	state.set = set
	state.model = maps.Clone(state.model)
	state.model[want] = modelWrite{
		version:  Version{Dot: want, WriteID: write.ID, Timestamp: write.Timestamp, Tombstone: tombstone, Data: write.Data},
		replaces: ctx.dots,
	}
	dots := maps.Clone(ctx.dots)
	dots[want] = true
	w.contexts = append(w.contexts, modelContext{ctx.clock.With(want), dots})
}

// deliver merges a state into replica r.
func (w *modelWorld) deliver(t *rapid.T, r int, from modelState) {
	state := &w.replicas[r]
	set, err := Merge(state.set, from.set)
	if err != nil {
		t.Fatal(err)
	}
	model := maps.Clone(state.model)
	maps.Copy(model, from.model)
	*state = modelState{set, model}
}

// newEpoch gives replica r a new actor.
func (w *modelWorld) newEpoch(r int) {
	w.writes++
	w.epochs[r].Start += 10
}

func (w *modelWorld) actions() map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){
		"put":    func(t *rapid.T) { w.put(t, w.replica(t), w.context(t), false) },
		"delete": func(t *rapid.T) { w.put(t, w.replica(t), w.context(t), true) },
		"blind":  func(t *rapid.T) { w.put(t, w.replica(t), w.contexts[0], false) },
		"overwrite": func(t *rapid.T) {
			r := w.replica(t)
			w.put(t, r, w.replicas[r].context(), false)
		},
		"read": func(t *rapid.T) { w.contexts = append(w.contexts, w.replicas[w.replica(t)].context()) },
		"join contexts": func(t *rapid.T) {
			a, b := w.context(t), w.context(t)
			dots := maps.Clone(a.dots)
			dots.add(b.dots)
			w.contexts = append(w.contexts, modelContext{a.clock.Join(b.clock), dots})
		},
		"merge": func(t *rapid.T) { w.deliver(t, w.replica(t), w.replicas[w.replica(t)]) },
		"store or receive": func(t *rapid.T) {
			state := &w.replicas[w.replica(t)]
			state.set = withSource(t, state.set)
		},
		"send": func(t *rapid.T) { w.past = append(w.past, w.replicas[w.replica(t)]) },
		"late message": func(t *rapid.T) {
			if len(w.past) > 0 {
				w.deliver(t, w.replica(t), rapid.SampledFrom(w.past).Draw(t, "message"))
			}
		},
		"restart": func(t *rapid.T) { w.newEpoch(w.replica(t)) },
		"old disk": func(t *rapid.T) {
			if len(w.past) > 0 {
				r := w.replica(t)
				w.replicas[r] = rapid.SampledFrom(w.past).Draw(t, "disk")
				w.newEpoch(r)
			}
		},
		"wiped disk": func(t *rapid.T) {
			r := w.replica(t)
			w.replicas[r] = modelState{model: modelReplica{}}
			w.newEpoch(r)
		},
		"": w.check,
	}
}

// context returns the context of a read from this replica.
func (s modelState) context() modelContext { return modelContext{s.set.Clock, s.model.dots()} }

// check compares each replica with the model.
func (w *modelWorld) check(t *rapid.T) {
	for r, state := range w.replicas {
		if err := state.set.Validate(); err != nil {
			t.Fatalf("replica %d: %v", r, err)
		}
		if got, want := dotsOf(state.set.Clock), state.model.dots(); !maps.Equal(got, want) {
			t.Fatalf("replica %d: the clock covers %v, want %v", r, got, want)
		}
		want := state.model.present()
		if len(state.set.Versions) != len(want) {
			t.Fatalf("replica %d: %d versions, want %d", r, len(state.set.Versions), len(want))
		}
		for _, v := range state.set.Versions {
			if o, ok := want[v.Dot]; !ok || !v.sameWrite(&o) {
				t.Fatalf("replica %d: version %v, want %v", r, v, o)
			}
		}
		requireRoundTrip(t, state.set)
	}
}

// TestModel compares replicas with the model after random writes, merges, late messages and lost
// disks.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newModelWorld(rapid.IntRange(1, 3).Draw(t, "replicas"))
		t.Repeat(w.actions())

		for i := range w.replicas { // replicas that have received everything must be equal
			for j := range w.replicas {
				w.deliver(t, i, w.replicas[j])
			}
		}
		w.check(t)
		for i := range w.replicas {
			w.deliver(t, i, w.replicas[len(w.replicas)-1])
			if !w.replicas[i].set.Equal(w.replicas[0].set) {
				t.Fatalf("replica %d: %v, replica 0: %v", i, w.replicas[i].set, w.replicas[0].set)
			}
		}
	})
}
