package wire

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// good returns a valid message with an envelope of each kind, in the order of samples.
// Tests change it to a malformed one.
func good(tb testing.TB) *peerpb.Batch {
	tb.Helper()
	var batch []core.Envelope
	for _, m := range samples(tb) {
		batch = append(batch, sampleEnvelope(tb, m))
	}
	out := new(peerpb.Batch)
	if err := out.UnmarshalVT(encode(0, batch...)); err != nil {
		tb.Fatal(err)
	}
	return out
}

func marshal(tb testing.TB, b *peerpb.Batch) []byte {
	tb.Helper()
	out, err := b.MarshalVT()
	if err != nil {
		tb.Fatal(err)
	}
	return out
}

// only keeps the envelope of one kind.
func only[K any](tb testing.TB, b *peerpb.Batch) (*peerpb.Envelope, K) {
	tb.Helper()
	for _, e := range b.Envelopes {
		if m, ok := e.Message.(K); ok {
			b.Envelopes = []*peerpb.Envelope{e}
			return e, m
		}
	}
	tb.Fatalf("no sample of %T", *new(K))
	panic("unreachable")
}

type (
	applyOf     = *peerpb.Envelope_Apply
	hintOf      = *peerpb.Envelope_Hint
	readOf      = *peerpb.Envelope_Read
	readReplyOf = *peerpb.Envelope_ReadReply
	forwardOf   = *peerpb.Envelope_Forward
	forwardedOf = *peerpb.Envelope_Forwarded
	gossipOf    = *peerpb.Envelope_Gossip
	pullOf      = *peerpb.Envelope_Pull
	pullReplyOf = *peerpb.Envelope_PullReply
	refusedOf   = *peerpb.Envelope_Refused
	confirmOf   = *peerpb.Envelope_Confirm
	confirmedOf = *peerpb.Envelope_Confirmed
	forgetOf    = *peerpb.Envelope_Forget
	forgottenOf = *peerpb.Envelope_Forgotten
)

func longKey() []byte { return bytes.Repeat([]byte("k"), id.MaxKeyBytes+1) }

func largeValue(size int) []byte {
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{Data: make([]byte, size)})
	return set.AppendBinary(nil)
}

// breaks makes one part of a valid message malformed.
type breaks func(t *testing.T, b *peerpb.Batch)

// breakEnvelopes returns functions that make the common fields malformed, by the expected
// error.
func breakEnvelopes() map[string]breaks {
	return map[string]breaks{
		"sender: node ID is empty":            func(_ *testing.T, b *peerpb.Batch) { b.From = "" },
		"receiver: node ID \"a~b\"":           func(_ *testing.T, b *peerpb.Batch) { b.To = "a~b" },
		"the partition is 65536":              func(_ *testing.T, b *peerpb.Batch) { b.Envelopes[0].Partition = id.MaxPartitions },
		"0 ns; it must be":                    func(_ *testing.T, b *peerpb.Batch) { b.Envelopes[0].Remaining = 0 },
		"60000000001 ns; it must be":          func(_ *testing.T, b *peerpb.Batch) { b.Envelopes[0].Remaining = uint64(id.MaxMessageAge) + 1 },
		"18446744073709551615 ns; it must be": func(_ *testing.T, b *peerpb.Batch) { b.Envelopes[0].Remaining = math.MaxUint64 },
	}
}

// breakData returns functions that make keys, sets and refusals malformed, by the expected
// error.
func breakData() map[string]breaks {
	return map[string]breaks{
		"the key has 0 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[readOf](t, b)
			m.Read.Key = nil
		},
		"n1: the key has 2049 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[applyOf](t, b)
			m.Apply.Key = longKey()
		},
		"malformed siblings": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[readReplyOf](t, b)
			m.ReadReply.Set = []byte{1, 2, 3}
		},
		"1 bytes after the sibling set": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[applyOf](t, b)
			m.Apply.Set = append(m.Apply.Set, 0)
		},
		"a value has 16777217 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[applyOf](t, b)
			m.Apply.Set = largeValue(id.MaxValueBytes + 1)
		},
		"the owner of a hint: node ID is empty": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[hintOf](t, b)
			m.Hint.Owner = ""
		},
		"2 fallbacks among 1 replicas": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardedOf](t, b)
			m.Forwarded.Fallbacks = 2
		},
		"Refusal is missing": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[refusedOf](t, b)
			m.Refused.Why = 0
		},
		"the key of a scan: the key has 2049 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[pullOf](t, b)
			m.Pull.After = longKey()
		},
		"item 1 of 1: the key has 0 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[pullReplyOf](t, b)
			m.PullReply.Items[0].Key = nil
		},
		"item 1 of 1: malformed siblings": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[pullReplyOf](t, b)
			m.PullReply.Items[0].Set = []byte{9}
		},
	}
}

// breakForwards returns functions that make forwards and their results malformed, by the
// expected error.
func breakForwards() map[string]breaks {
	return map[string]breaks{
		"the operation of a forward is get": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardOf](t, b)
			m.Forward.Op = peerpb.Op_OP_GET
		},
		"a delete has a value of 5 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardOf](t, b)
			m.Forward.Op = peerpb.Op_OP_DELETE
		},
		"the timeout of a forward is 60000000001 ns": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardOf](t, b)
			m.Forward.Timeout = uint64(id.MaxMessageAge) + 1
		},
		"a value has 16777218 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardOf](t, b)
			m.Forward.Value = make([]byte, id.MaxValueBytes+2)
		},
		"malformed clock": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardOf](t, b)
			m.Forward.Context = []byte{}
		},
		"1 bytes after the clock": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardedOf](t, b)
			m.Forwarded.Result.Context = append(m.Forwarded.Result.Context, 0)
		},
		"the write ID of a forward has 0 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardOf](t, b)
			m.Forward.Options = nil
		},
		"the write ID of a forward is zero": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardOf](t, b)
			m.Forward.Options.WriteId = make([]byte, 16)
		},
		"r is 1025 and w is 3": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardOf](t, b)
			m.Forward.Options.R = 1025
		},
		"1025 of 2 replicas": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardedOf](t, b)
			m.Forwarded.Result.Acknowledged = 1025
		},
		"Code is missing": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forwardedOf](t, b)
			m.Forwarded.Result = nil
		},
	}
}

// breakRemoval returns functions that make the messages about tombstones malformed, by
// the expected error.
func breakRemoval() map[string]breaks {
	return map[string]breaks{
		"the unknown kind 99": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[*peerpb.Envelope_Track](t, b)
			m.Track.Kind = 99
		},
		"filters of 0 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[*peerpb.Envelope_Track](t, b)
			m.Track.FilterBytes = 0
		},
		"a filter has 262145 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[*peerpb.Envelope_Tracked](t, b)
			m.Tracked.Changed = make([]byte, core.MaxFilterBytes+1)
		},
		"a round has 0 keys": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[confirmOf](t, b)
			m.Confirm.Keys = nil
		},
		"a round has 1025 keys": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forgetOf](t, b)
			m.Forget.Keys = slices.Repeat(m.Forget.Keys, core.MaxRemovalKeys+1)
		},
		"key 2 of 2: the key has 0 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[confirmOf](t, b)
			m.Confirm.Keys = append(m.Confirm.Keys, &peerpb.KeyDigest{})
		},
		"the index of a key is 1024": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[confirmedOf](t, b)
			m.Confirmed.Except = []uint32{core.MaxRemovalKeys}
		},
		"the index 3 of a key follows 3": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[forgottenOf](t, b)
			m.Forgotten.Except = []uint32{3, 3}
		},
	}
}

// breakGossip returns functions that make gossip malformed, by the expected error.
func breakGossip() map[string]breaks {
	return map[string]breaks{
		"3 live layouts": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Layouts = append(m.Gossip.State.Layouts, m.Gossip.State.Layouts[0])
		},
		"does not follow": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Layouts[1] = m.Gossip.State.Layouts[0]
		},
		"invalid layout": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Layouts[0][5] ^= 1
		},
		"node ID \"n 1\"": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Members[0].Id = "n 1"
		},
		"the address has 0 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Members[0].Addr = ""
		},
		"the zone has 65 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Members[0].Zone = strings.Repeat("z", ring.MaxZoneBytes+1)
		},
		"the datacentre \"\\xff\"": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Members[0].Datacentre = "\xff"
		},
		"the weight is 0": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Members[0].Weight = 0
		},
		"1025 buckets, 1 of them in this message": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Buckets = 1025
		},
		"and 1025 versions": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Versions = make([]*peerpb.RecordVersion, id.MaxMembers+1)
		},
		"a bucket has more than 1024 heartbeats": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Chunk[0].Heartbeats = make([]byte, id.MaxMembers+1)
		},
		"a digest has more than 1024 heartbeats": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Chunk = slices.Repeat(m.Gossip.State.Chunk, id.MaxMembers/3+1)
		},
		"the heartbeats of a bucket are malformed": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Chunk[0].Heartbeats = []byte{1, 0x80}
		},
		"1025 records are requested": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Wants = make([]uint64, id.MaxMembers+1)
		},
		"State is missing": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[gossipOf](t, b)
			m.Gossip.State.Members[0].State = 0
		},
	}
}

func TestMalformedIsRefused(t *testing.T) {
	for _, group := range []map[string]breaks{breakEnvelopes(), breakData(), breakForwards(), breakRemoval(), breakGossip(), breakTrees(), breakGuarded()} {
		for want, breaks := range group {
			t.Run(want, func(t *testing.T) {
				b := good(t)
				breaks(t, b)
				got, r, err := decodeAll(0, marshal(t, b))
				if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
					t.Errorf("the error %v does not contain %q", err, want)
				}
				if len(got) > 0 || r.Delivered > 0 {
					t.Errorf("%d envelopes were delivered, but the first one is malformed", len(got))
				}
			})
		}
	}
}

// The envelopes before a malformed one are delivered, and those after it are not.
func TestMalformedEndsTheMessage(t *testing.T) {
	b := good(t)
	b.Envelopes[2].Remaining = 0
	got, r, err := decodeAll(0, marshal(t, b))
	if len(got) != 2 || r.Delivered != 2 || !errors.Is(err, ErrInvalid) {
		t.Errorf("%d envelopes, %+v and the error %v; want the two before the malformed one", len(got), r, err)
	}
	if want := fmt.Sprintf("envelope 3 of %d from n1", len(b.Envelopes)); !strings.Contains(err.Error(), want) {
		t.Errorf("the error does not name the envelope: %v", err)
	}
}

// Unknown fields and messages may come from a newer node.
func TestUnknownIsSkipped(t *testing.T) {
	for name, changes := range map[string]func(t *testing.T, b *peerpb.Batch){
		"no message that is known": func(_ *testing.T, b *peerpb.Batch) { b.Envelopes[3].Message = nil },
		"phase":                    func(_ *testing.T, b *peerpb.Batch) { b.Envelopes[3].Phase = 4 },
		"refusal": func(_ *testing.T, b *peerpb.Batch) {
			b.Envelopes[3].Message = &peerpb.Envelope_Refused{Refused: &peerpb.Refused{Why: 99}}
		},
		"negative refusal": func(_ *testing.T, b *peerpb.Batch) {
			b.Envelopes[3].Message = &peerpb.Envelope_Refused{Refused: &peerpb.Refused{Why: -1}}
		},
		"code": func(_ *testing.T, b *peerpb.Batch) {
			b.Envelopes[3].Message = &peerpb.Envelope_Forwarded{
				Forwarded: &peerpb.Forwarded{Result: &peerpb.Result{Code: 99}},
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := good(t)
			changes(t, b)
			got, r, err := decodeAll(0, marshal(t, b))
			known := len(b.Envelopes) - 1
			if want := (Result{Delivered: known, Unknown: 1}); r != want || err != nil || len(got) != known {
				t.Errorf("%d envelopes, %+v, %v; want %+v", len(got), r, err, want)
			}
		})
	}
}

// Repeated elements need a hundred times as much memory as they have bytes in a message.
func TestRepetitionIsBounded(t *testing.T) {
	items := func(n int) *peerpb.Envelope {
		return &peerpb.Envelope{Message: &peerpb.Envelope_PullReply{
			PullReply: &peerpb.PullReply{Items: make([]*peerpb.Item, n)},
		}}
	}
	keys := func(n int) *peerpb.Envelope {
		return &peerpb.Envelope{Message: &peerpb.Envelope_Confirm{
			Confirm: &peerpb.Confirm{Keys: make([]*peerpb.KeyDigest, n)},
		}}
	}
	gossip := func(members, layouts int) *peerpb.Envelope {
		return &peerpb.Envelope{Message: &peerpb.Envelope_GossipReply{
			GossipReply: &peerpb.GossipReply{State: &peerpb.GossipState{
				Members: make([]*peerpb.Member, members), Layouts: make([][]byte, layouts),
			}},
		}}
	}
	many := make([]*peerpb.Envelope, MaxBatchEnvelopes+1)
	for name, c := range map[string]struct {
		envelopes []*peerpb.Envelope
		want      string
	}{
		"envelopes":      {many, "more than 1024 envelopes"},
		"items":          {[]*peerpb.Envelope{items(maxElements + 1)}, "more than 32768 items"},
		"items in all":   {[]*peerpb.Envelope{items(maxElements), items(1)}, "more than 32768 items"},
		"members":        {[]*peerpb.Envelope{gossip(maxElements+1, 0)}, "more than 32768 items"},
		"members in all": {[]*peerpb.Envelope{items(maxElements), gossip(1, 0)}, "more than 32768 items"},
		"versions": {[]*peerpb.Envelope{{Message: &peerpb.Envelope_Gossip{Gossip: &peerpb.Gossip{State: &peerpb.GossipState{
			Chunk: make([]*peerpb.Bucket, 1000), Versions: make([]*peerpb.RecordVersion, maxElements-999),
		}}}}}, "more than 32768 items"},
		"layouts":           {[]*peerpb.Envelope{gossip(0, maxElements+1)}, "more than 32768 items"},
		"keys":              {[]*peerpb.Envelope{keys(maxElements + 1)}, "more than 32768 items"},
		"as many as may be": {many[:MaxBatchEnvelopes], "0 ns; it must be"},
	} {
		t.Run(name, func(t *testing.T) {
			b := marshal(t, &peerpb.Batch{From: "n1", Envelopes: c.envelopes})
			_, _, err := decodeAll(0, b)
			if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("the error %v does not say %q", err, c.want)
			}
		})
	}
}

// Each list in a message has a limit, also one that is added later.
func TestEachRepetitionIsBounded(t *testing.T) {
	var lists int
	var visit func(d protoreflect.MessageDescriptor, way []protoreflect.FieldDescriptor)
	visit = func(d protoreflect.MessageDescriptor, way []protoreflect.FieldDescriptor) {
		for i := range d.Fields().Len() {
			f := d.Fields().Get(i)
			to := append(slices.Clip(way), f)
			if f.IsList() && (f.Message() != nil || f.Kind() == protoreflect.BytesKind || f.Kind() == protoreflect.StringKind) {
				lists++
				b := marshal(t, &peerpb.Batch{From: "n1", Envelopes: []*peerpb.Envelope{withList(to)}})
				if _, _, err := decodeAll(0, b); err == nil || !strings.Contains(err.Error(), "the message has more than") && !strings.Contains(err.Error(), "a hash tree has") {
					t.Errorf("%s can have more than %d elements: %v", f.FullName(), maxElements, err)
				}
			}
			if f.Message() != nil {
				visit(f.Message(), to)
			}
		}
	}
	visit((&peerpb.Envelope{}).ProtoReflect().Descriptor(), nil)
	if lists < 10 {
		t.Errorf("only %d lists were found", lists)
	}
}

// withList returns an envelope with too many empty elements in the last field of a way to it.
func withList(way []protoreflect.FieldDescriptor) *peerpb.Envelope {
	e := &peerpb.Envelope{}
	m := e.ProtoReflect()
	for _, f := range way[:len(way)-1] {
		if f.IsList() {
			m = m.Mutable(f).List().AppendMutable().Message()
		} else {
			m = m.Mutable(f).Message()
		}
	}
	list := m.Mutable(way[len(way)-1]).List()
	for range maxElements + 1 {
		list.Append(list.NewElement())
	}
	return e
}

func TestMessageSizeIsBounded(t *testing.T) {
	_, _, err := decodeAll(0, make([]byte, id.MaxMessageBytes+1))
	if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "83886081 bytes") {
		t.Errorf("a message above the limit: %v", err)
	}
}

// A reused Decoder does not change the envelopes that it has delivered, and no data of one
// envelope appears in the next.
func TestDecoderIsReused(t *testing.T) {
	var batches [][]byte
	for _, m := range samples(t) {
		batches = append(batches, encode(0, sampleEnvelope(t, m)))
		empty := reflect.New(reflect.TypeOf(m).Elem()).Interface().(core.Message)
		if r, ok := empty.(*core.Read); ok {
			r.Key = kvstore.NewKey("k")
		}
		e := sampleEnvelope(t, empty)
		e.Trace = nil
		if b := encode(0, e); isValid(b) {
			batches = append(batches, b)
		}
	}
	var d Decoder
	var got [][]core.Envelope
	for range 2 {
		for _, b := range batches {
			var all []core.Envelope
			if _, err := d.Decode(0, b, func(e *core.Envelope) { all = append(all, *e) }); err != nil {
				t.Fatal(err)
			}
			got = append(got, all)
		}
	}
	for i := range got {
		want, _, err := decodeAll(0, batches[i%len(batches)])
		if err != nil {
			t.Fatal(err)
		}
		if d := diff(want, got[i]); d != "" {
			t.Errorf("decoded by a new Decoder -, by a reused one +:\n%s", d)
		}
	}
}

func isValid(b []byte) bool {
	_, _, err := decodeAll(0, b)
	return err == nil
}

func FuzzDecode(f *testing.F) {
	f.Add(encode(0, sampleEnvelope(f, &core.Applied{})))
	f.Fuzz(func(t *testing.T, b []byte) {
		const now = time.Hour
		got, _, err := decodeAll(now, b)
		if err != nil && !errors.Is(err, ErrInvalid) {
			t.Fatalf("the error does not wrap ErrInvalid: %v", err)
		}
		for i := range got {
			requireValid(t, &got[i], now)
		}
		if len(got) == 0 {
			return
		}
		again, _, err := decodeAll(now, encode(now, got...))
		if err != nil {
			t.Fatalf("a decoded envelope is refused after it was encoded again: %v", err)
		}
		if d := diff(got, again); d != "" {
			t.Fatalf("decoded -, encoded and decoded again +:\n%s", d)
		}
	})
}

// requireValid checks the invariants of the model without using the decoder.
func requireValid(t *testing.T, e *core.Envelope, now time.Duration) {
	t.Helper()
	if left := e.Deadline - now; left < 1 || left > id.MaxMessageAge {
		t.Errorf("%v remain", left)
	}
	if e.Reply != isReply(t, e.Msg) {
		t.Errorf("%T is a reply: %v", e.Msg, e.Reply)
	}
	if e.Trace != nil && (e.Trace.ID == [16]byte{} || e.Trace.Span == clientop.SpanID{}) {
		t.Errorf("an invalid trace: %+v", e.Trace)
	}
	var sets []version.Siblings
	switch m := e.Msg.(type) {
	case *core.Apply:
		sets = append(sets, m.Set)
	case *core.Hint:
		sets = append(sets, m.Set)
	case *core.ReadReply:
		sets = append(sets, m.Set)
	case *core.Forwarded:
		sets = append(sets, m.Result.Set)
	case *core.PullReply:
		for _, item := range m.Items {
			sets = append(sets, item.Set)
		}
	}
	for _, s := range sets {
		if err := s.Validate(); err != nil {
			t.Errorf("a set of a %T: %v", e.Msg, err)
		}
	}
}

func TestFuzzCorpusIsCommitted(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("testdata", "fuzz", "FuzzDecode", "*"))
	if err != nil || len(files) < len(samples(t)) {
		t.Fatalf("%d seeds, want one for each kind of message at least: %v", len(files), err)
	}
	for _, f := range files {
		if b, err := os.ReadFile(f); err != nil || !bytes.HasPrefix(b, []byte("go test fuzz v1\n")) {
			t.Errorf("%s is not a seed: %v", f, err)
		}
	}
}
