package decision

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

func genDisk(t *rapid.T) Disk {
	return Disk{id.Node(rapid.StringMatching(`[a-z]{1,3}`).Draw(t, "node")), rapid.Uint64().Draw(t, "instance")}
}

func genState(t *rapid.T) State {
	s := State{Number: rapid.Uint64Min(1).Draw(t, "number"), Replicas: rapid.IntRange(1, ring.MaxReplicas).Draw(t, "replicas")}
	s = s.WithVoters(rapid.SliceOfN(rapid.Custom(genDisk), 1, 5).Draw(t, "voters"))
	for range rapid.IntRange(0, 3).Draw(t, "leaving") {
		s = s.WithLeaving(Leaving{genDisk(t), genDisk(t).Node})
	}
	for range rapid.IntRange(0, 3).Draw(t, "removed") {
		s = s.WithRemoved(Removal{genDisk(t), rapid.Bool().Draw(t, "forced"), rapid.Uint64().Draw(t, "until")})
	}
	s.Quorums = ring.Majority(s.Replicas)
	s.Moved, s.Cancelled = ring.Name{Number: 7, Digest: 1 << 63}, ring.Name{Number: 6, Digest: 2}
	s.Stop = Stop{"n1", rapid.Uint64().Draw(t, "start"), 1 << 60}
	s.Format = uint32(rapid.IntRange(0, 100).Draw(t, "format"))
	if s.Format != 0 && rapid.Bool().Draw(t, "divided") {
		s.Home = "eu"
		for _, name := range rapid.SliceOfDistinct(rapid.SampledFrom([]string{"ap", "sa", "us"}), rapid.ID).Draw(t, "sites") {
			dc := Datacentre{Name: name, Replicas: 3, Quorums: ring.Majority(3)}
			if rapid.Bool().Draw(t, "founded") {
				dc.Founders, dc.Layout = []Disk{genDisk(t)}, s.Moved
			}
			s = s.WithDatacentre(dc)
		}
		for _, name := range rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"", "0a", "0b"}), 0, 3, rapid.ID).Draw(t, "removed datacentres") {
			s = s.WithRemovedDatacentre(RemovedDatacentre{name, "eu"})
		}
	}
	if len(s.Voters) == 0 {
		s.Voters = nil
	}
	return s
}

func TestEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := genState(t)
		got, err := DecodeState(s.AppendBinary(nil))
		if err != nil || !reflect.DeepEqual(got, s) || !got.Equal(&s) {
			t.Fatalf("encoded %+v, decoded %+v: %v", s, got, err)
		}
		v := Votes{Number: s.Number, Promised: Ballot{9, 2}, Accepted: Ballot{8, 1}, Value: s}
		b := v.AppendBinary(nil)
		if got, err := DecodeVotes(b); err != nil || !reflect.DeepEqual(got, v) {
			t.Fatalf("encoded %+v, decoded %+v: %v", v, got, err)
		}
		complete := map[int]bool{} // the states without the last parts
		if s.Format != 0 {
			known := s
			known.RemovedDatacentres = nil
			complete[len(b)-len(s.AppendBinary(nil))+len(known.AppendBinary(nil))] = true
			known.Home, known.Datacentres = "", nil
			complete[len(b)-len(s.AppendBinary(nil))+len(known.AppendBinary(nil))] = true
			known.Format = 0
			complete[len(b)-len(s.AppendBinary(nil))+len(known.AppendBinary(nil))] = true
		}
		for i := range b {
			if complete[i] {
				continue
			}
			if got, err := DecodeVotes(b[:i]); !errors.Is(err, ErrInvalid) {
				t.Fatalf("the first %d of %d bytes are decoded as %+v: %v", i, len(b), got, err)
			}
		}
	})
}

// A state without a Format has the bytes that nodes read which do not know it.
func TestEncodingWithoutFormat(t *testing.T) {
	s := State{Number: 1, Voters: []Disk{{"a", 300}}, Moved: ring.Name{Number: 2, Digest: 3}}
	known := []byte{1, 1, 1, 1, 'a', 0xac, 2, 0, 0, 0, 0, 0, 2, 3, 0, 0, 0, 0, 0}
	if b := s.AppendBinary(nil); !bytes.Equal(b, known) {
		t.Errorf("encoded as %v; want %v", b, known)
	}
	s.Format = 4
	if b := s.AppendBinary(nil); !bytes.Equal(b, append(known, 4)) {
		t.Errorf("with a format encoded as %v; want %v", b, append(known, 4))
	}
	if got, err := DecodeState(append(known, 0)); !errors.Is(err, ErrInvalid) {
		t.Errorf("the format 0 is decoded as %+v, %v", got, err)
	}
}

func TestInvalidEncodings(t *testing.T) {
	valid := State{Number: 1, Voters: []Disk{{"a", 1}, {"b", 2}}}
	for name, change := range map[string]func(*State){
		"voters out of order":      func(s *State) { s.Voters = []Disk{{"b", 1}, {"a", 1}} },
		"a voter without a node":   func(s *State) { s.Voters = []Disk{{"", 1}} },
		"an invalid node":          func(s *State) { s.Voters = []Disk{{"a b", 1}} },
		"leaving nodes not sorted": func(s *State) { s.Leaving = []Leaving{{Disk{"b", 1}, ""}, {Disk{"a", 1}, ""}} },
		"too many replicas":        func(s *State) { s.Replicas = ring.MaxReplicas + 1 },
		"more answers than copies": func(s *State) { s.Replicas, s.Quorums = 3, ring.Quorums{R: 4, W: 1} },
		"too many removed disks":   func(s *State) { s.Removed = make([]Removal, MaxRemoved+1) },
		"too many removed datacentres": func(s *State) {
			s.Format, s.Home, s.RemovedDatacentres = 5, "eu", make([]RemovedDatacentre, MaxDatacentres+1)
		},
	} {
		s := valid
		change(&s)
		if got, err := DecodeState(s.AppendBinary(nil)); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: decoded %+v, %v", name, got, err)
		}
	}
	if _, err := DecodeState(append([]byte{2}, valid.AppendBinary(nil)[1:]...)); !errors.Is(err, ErrInvalid) {
		t.Errorf("a later version is decoded: %v", err)
	}
}

// The oldest removed disks are forgotten when there are too many.
func TestRemovedDisksAreLimited(t *testing.T) {
	var s State
	for i := range uint64(MaxRemoved + 2) {
		s = s.WithRemoved(Removal{Disk: Disk{"n1", i}})
	}
	if n := len(s.Removed); n != MaxRemoved || s.Removed[0].Instance != 2 {
		t.Errorf("%d disks are remembered, the oldest is %d", n, s.Removed[0].Instance)
	}
}

// FuzzDecode checks that decisions of another node are refused, or stay the same when they are sent on.
func FuzzDecode(f *testing.F) {
	s := State{
		Number: 1, Voters: []Disk{{"a", 1}, {"b", 2}}, Replicas: 3, Quorums: ring.Majority(3),
		Leaving: []Leaving{{Disk{"a", 1}, "c"}}, Removed: []Removal{{Disk{"d", 4}, true, 5}}, Stop: Stop{"a", 6, 7},
	}
	f.Add(s.AppendBinary(nil))
	s.Format, s.Home = 5, "eu"
	s = s.WithDatacentre(Datacentre{Name: "us", Replicas: 3, Quorums: ring.Majority(3), Founders: []Disk{{"b", 2}}})
	s = s.WithRemovedDatacentre(RemovedDatacentre{"0a", "ap"})
	f.Add(s.AppendBinary(nil))
	f.Add((&Votes{Number: 1, Promised: Ballot{9, 2}, Value: s}).AppendBinary(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := DecodeState(b); err == nil {
			if again, err := DecodeState(s.AppendBinary(nil)); err != nil || !reflect.DeepEqual(again, s) {
				t.Errorf("%+v is sent on as %+v, %v", s, again, err)
			}
		} else if !errors.Is(err, ErrInvalid) {
			t.Error(err)
		}
		if v, err := DecodeVotes(b); err == nil {
			if again, err := DecodeVotes(v.AppendBinary(nil)); err != nil || !reflect.DeepEqual(again, v) {
				t.Errorf("%+v is read again as %+v, %v", v, again, err)
			}
		} else if !errors.Is(err, ErrInvalid) {
			t.Error(err)
		}
	})
}
