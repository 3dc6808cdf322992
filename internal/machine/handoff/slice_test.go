package handoff

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// streaming is a cluster in which a has a new disk and an engine that ingests. b and c have keys for five chunks.
type streaming struct {
	*cluster
	a      *bench
	layout *ring.Layout
	keys   [][]byte
	set    version.Siblings // of each key
}

func newStreaming(t *testing.T, sliceBytes int) *streaming {
	t.Helper()
	s := &streaming{cluster: newCluster(t, "a", "b", "c"), layout: onePartition(t, 3, "a", "b", "c")}
	s.a, s.keys, s.set = s.nodes["a"], keysIn(s.layout, 0, 40), setOf("b", strings.Repeat("x", chunkBytes/8))
	s.a.config.SliceBytes = sliceBytes
	s.withNewDisks("a")
	s.crash()
	for _, key := range s.keys {
		s.apply(key, s.set, "b", "c")
	}
	return s
}

// crash starts a again, without its ingest.
func (s *streaming) crash() {
	a := s.a
	a.replica = replica.New(replica.Config{Self: "a", Start: uint64(a.now.Mono), Shards: 1, MaxHintBytes: 4 << 20, JournalBytes: 1 << 10}, a.store)
	a.Handoff, a.sent, a.ingest = New(a.config, a.replica, new(admission.SlotPool)), nil, nil
	s.view(core.PhaseDone, "", s.layout)
}

// nextIngest runs until a begins an ingest, and reports whether it does.
func (s *streaming) nextIngest() bool {
	for i := 0; i < 100 && s.a.ingest == nil; i++ {
		s.runFor(100 * time.Millisecond)
	}
	return s.a.ingest != nil
}

// finish completes all ingests, and returns the number of keys in each.
func (s *streaming) finish() (sizes []int) {
	for a := s.a; s.nextIngest(); a.collect() {
		sizes = append(sizes, len(a.ingest))
		a.endIngest()
	}
	return sizes
}

// whyIncomplete returns what a lacks, or "".
func (s *streaming) whyIncomplete() string {
	own, _ := s.a.replica.Content(0)
	other, _ := s.nodes["b"].replica.Content(0)
	if !s.a.replica.IsFilled(0) || s.a.countKeys() != len(s.keys) || own != other {
		return fmt.Sprintf("a has %d of %d keys; filled: %t; same tree: %t", s.a.countKeys(), len(s.keys), s.a.replica.IsFilled(0), own == other)
	}
	return ""
}

func TestChunksAreIngestedInSlices(t *testing.T) {
	s := newStreaming(t, 2*chunkBytes)
	if sizes := fmt.Sprint(s.finish()); sizes != "[16 16 8]" {
		t.Errorf("the ingests have %s keys; want [16 16 8]", sizes)
	}
	if s.crash(); s.a.replica.Trees().Loaded != 1 {
		t.Error("a has not saved its tree")
	}
	if bad := s.whyIncomplete(); bad != "" {
		t.Error(bad)
	}
}

func TestSliceOfASilentSourceIsStored(t *testing.T) {
	s := newStreaming(t, 1<<20)
	s.untilSliceIsOpen()
	s.down = []id.Node{s.a.puller.pulls[0].sources[0].node}
	if sizes := fmt.Sprint(s.finish()); sizes != "[8 32]" {
		t.Errorf("the ingests have %s keys; want [8 32]", sizes)
	}
}

// untilSliceIsOpen runs until a has the first chunk, and has asked for the second one.
func (s *streaming) untilSliceIsOpen() {
	for s.a.puller.pulls[0].slice == nil && s.deliver() {
	}
}

// crashInIngest: a crash loses the ingest of a, but not the batches after it.
func crashInIngest(t *testing.T) string {
	t.Helper()
	s := newStreaming(t, 2*chunkBytes)
	s.nextIngest()
	s.down = []id.Node{s.a.puller.pulls[0].sources[1].node}
	s.crash()
	s.finish()
	return unless(s.a.countKeys() == len(s.keys), "a has %d of the %d keys of its source", s.a.countKeys(), len(s.keys))
}

// treeOfLostIngest: a crashes during its ingest. A saved tree with these keys would tell the sources that a has them.
func treeOfLostIngest(t *testing.T) string {
	t.Helper()
	s := newStreaming(t, 1<<20)
	s.nextIngest()
	s.crash()
	s.finish()
	return s.whyIncomplete()
}

// writeBesideSlice: all keys are deleted after the source has sent some of them.
func writeBesideSlice(t *testing.T) string {
	t.Helper()
	s := newStreaming(t, 1<<20)
	s.untilSliceIsOpen()
	deleted, _ := s.set.Put(s.set.Clock, version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: 1}}, version.Write{Tombstone: true})
	for _, key := range s.keys {
		s.apply(key, deleted, "a")
	}
	s.finish()
	for _, key := range s.keys {
		if len(s.read("a", key).Live()) > 0 {
			return fmt.Sprintf("%s is back at a", key)
		}
	}
	return ""
}

// pausedWithSlice: a has a chunk in its slice, and stands still while the keys are deleted and their tombstones are removed.
func pausedWithSlice(t *testing.T) string {
	t.Helper()
	s := newStreaming(t, 1<<20)
	s.untilSliceIsOpen()
	s.a.sent = nil
	for _, n := range []id.Node{"b", "c"} {
		b := s.nodes[n]
		for _, key := range s.keys {
			b.replica.Remove(newKey(key), s.set, &b.out)
		}
		b.collect()
	}
	s.a.tick(10 * time.Minute)
	s.finish()
	return unless(s.a.countKeys() == 0 && s.a.replica.IsFilled(0), "%d keys are back at a; filled: %t", s.a.countKeys(), s.a.replica.IsFilled(0))
}

func unless(good bool, format string, args ...any) string {
	if good {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

func TestSlicesOfAllShardsFitTheNode(t *testing.T) {
	for shards := 1; shards <= 96; shards++ {
		c := Config{Self: "a", Shards: shards, SliceBytes: 4 << 20}
		pulls := shards * New(c, nil, new(admission.SlotPool)).puller.mostPulls()
		if bytes, limit := pulls*c.pullShare(c.SliceBytes), nodePulls*c.SliceBytes; bytes > limit || bytes < limit/2 {
			t.Errorf("%d shards have %d slices with %d bytes; want %d to %d bytes", shards, pulls, bytes, limit/2, limit)
		}
	}
}
