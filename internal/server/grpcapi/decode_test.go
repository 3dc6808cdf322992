package grpcapi

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// full returns requests with all fields of all operations.
func full() *dynamov1.Requests {
	return &dynamov1.Requests{Authorization: "Bearer ann:secret", Requests: []*dynamov1.Request{
		{Id: 1 << 63, Timeout: 5, Traceparent: "tp", RequestId: "name", Op: &dynamov1.Request_Get{Get: &dynamov1.GetRequest{
			Key: []byte("g"), R: 2, Quorum: dynamov1.QuorumKind_QUORUM_KIND_STRICT, BlockingRepair: true, Seen: []byte("seen"),
		}}},
		{Id: 2, Op: &dynamov1.Request_Put{Put: &dynamov1.PutRequest{
			Key: []byte("p"), Value: []byte("value"), Context: []byte("context"), Overwrite: true, W: 3,
			Quorum: dynamov1.QuorumKind_QUORUM_KIND_SLOPPY, WriteId: []byte("0123456789abcdef"), Ttl: 7, Expires: -8,
		}}},
		{Id: 3, Op: &dynamov1.Request_Delete{Delete: &dynamov1.DeleteRequest{
			Key: []byte("d"), Context: []byte("context"), Overwrite: true, W: 1,
			Quorum: dynamov1.QuorumKind_QUORUM_KIND_STRICT, WriteId: []byte("fedcba9876543210"),
		}}},
		{Id: 4, Op: &dynamov1.Request_Keys{Keys: &dynamov1.KeysRequest{
			Prefix: []byte("k"), Limit: 9, Cursor: []byte("cursor"), R: 1, Quorum: dynamov1.QuorumKind_QUORUM_KIND_STRICT,
		}}},
		{Id: 5, Op: &dynamov1.Request_EndingPut{EndingPut: &dynamov1.PutRequest{Key: []byte("e"), Value: []byte("value"), Ttl: 1 << 62}}},
		{Id: 6, Op: &dynamov1.Request_Fields{Fields: &dynamov1.FieldsRequest{
			Key: []byte("f"), R: 2, Quorum: dynamov1.QuorumKind_QUORUM_KIND_STRICT, Names: [][]byte{[]byte("a"), []byte("b")},
		}}},
		{Id: 7, Op: &dynamov1.Request_Update{Update: &dynamov1.UpdateRequest{
			Key: []byte("u"), Type: dynamov1.KeyType_KEY_TYPE_MAP, W: 2, Quorum: dynamov1.QuorumKind_QUORUM_KIND_STRICT,
			WriteId: []byte("0123456789abcdef"), Changes: []*dynamov1.Change{
				{Action: dynamov1.Action_ACTION_PUT, Field: []byte("name"), Value: []byte("Ada")},
				{Action: dynamov1.Action_ACTION_ADD, Field: []byte("visits"), Number: -5},
			},
		}}},
		{},
	}}
}

func encoded(t testing.TB, m *dynamov1.Requests) []byte {
	t.Helper()
	b, err := m.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestDecode checks that a new and a reused decoder give the same result as the generated
// code.
func TestDecode(t *testing.T) {
	var d decoder
	empty := &dynamov1.Requests{Requests: []*dynamov1.Request{
		{Op: &dynamov1.Request_Delete{Delete: &dynamov1.DeleteRequest{}}},
		{Op: &dynamov1.Request_Get{Get: &dynamov1.GetRequest{}}},
		{Op: &dynamov1.Request_Put{Put: &dynamov1.PutRequest{}}},
		{Op: &dynamov1.Request_EndingPut{EndingPut: &dynamov1.PutRequest{}}},
		{Op: &dynamov1.Request_Keys{Keys: &dynamov1.KeysRequest{}}},
		{Op: &dynamov1.Request_Fields{Fields: &dynamov1.FieldsRequest{}}},
		{Op: &dynamov1.Request_Update{Update: &dynamov1.UpdateRequest{}}},
		{},
	}}
	shifted := full()
	shifted.Requests = append(shifted.Requests[1:], shifted.Requests[0])
	for _, m := range []*dynamov1.Requests{full(), empty, {}, shifted, empty, full()} {
		got, err := d.decode(encoded(t, m))
		if err != nil || !proto.Equal(&dynamov1.Requests{Requests: got, Authorization: d.authorization, Cancel: d.cancelled}, m) {
			t.Errorf("%v, %v; want %v", got, err, m)
		}
		d.clear()
	}
}

// TestDecodeRefuses checks that malformed messages and messages with too many requests are
// refused.
func TestDecodeRefuses(t *testing.T) {
	message := encoded(t, full())
	var d decoder
	for n := range message[:len(message)-2] { // the last two bytes are a complete request
		cut := message[:n]
		var m dynamov1.Requests
		_, err := d.decode(cut)
		d.clear()
		if (err == nil) != (m.UnmarshalVT(cut) == nil) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
	wrong := protowire.AppendTag(nil, 1, protowire.VarintType)
	if _, err := d.decode(protowire.AppendVarint(wrong, 7)); err == nil {
		t.Error("a varint is accepted as a request")
	}
	d.clear()
	most := []byte(strings.Repeat("\x0a\x00", maxRequests))
	if got, err := d.decode(most); err != nil || len(got) != maxRequests {
		t.Errorf("%d requests, %v", len(got), err)
	}
	d.clear()
	if len(d.slots) != keepDecoded {
		t.Errorf("a decoder keeps the memory of %d requests; want %d", len(d.slots), keepDecoded)
	}
	update := &dynamov1.UpdateRequest{Changes: slices.Repeat([]*dynamov1.Change{{}}, maxEntries/2+1)}
	one := &dynamov1.Request{Op: &dynamov1.Request_Update{Update: update}}
	if _, err := d.decode(encoded(t, &dynamov1.Requests{Requests: []*dynamov1.Request{one}})); err != nil {
		t.Errorf("a message with many changes: %v", err)
	}
	d.clear()
	if _, err := d.decode(encoded(t, &dynamov1.Requests{Requests: []*dynamov1.Request{one, one}})); err == nil {
		t.Error("a message with too many changes is accepted")
	}
	d.clear()
	if _, err := d.decode(append(most, most...)); err == nil || len(d.slots) > maxRequests {
		t.Errorf("a message with too many requests used %d slots: %v", len(d.slots), err)
	}
}

// TestRequestsOutliveTheirMessage checks that started requests and log lines do not refer
// to the memory of the message or of the decoder, which are reused.
func TestRequestsOutliveTheirMessage(t *testing.T) {
	f := &fake{holds: true}
	s := New(Options{Backend: f, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)})
	session := unsent(s)
	seen := version.NewContext([]byte("k"), dotted("a").Clock)
	large := strings.Repeat("v", 8<<10)
	one, refused := put(1, "value"), put(2, "value")
	one.GetPut().Context, one.GetPut().WriteId = seen.AppendBinary(nil), []byte("0123456789abcdef")
	refused.GetPut().Quorum = 99
	message := encoded(t, &dynamov1.Requests{Requests: []*dynamov1.Request{one, refused, get(3, "key"), put(4, large)}})
	var d decoder
	if err := session.acceptAll(t.Context(), &d, message); err != nil {
		t.Fatal(err)
	}
	for i := range message {
		message[i] = 0xff
	}
	next := put(5, "other")
	next.GetPut().Key, next.GetPut().Context, next.GetPut().WriteId = []byte("x"), make([]byte, 64), make([]byte, 16)
	if _, err := d.decode(encoded(t, &dynamov1.Requests{Requests: []*dynamov1.Request{next, next, get(6, "xxx"), next}})); err != nil {
		t.Fatal(err)
	}
	if len(f.asked) != 3 {
		t.Fatalf("%d requests were started; want 3", len(f.asked))
	}
	q := f.asked[0]
	if q.Key.String() != "k" || string(q.Value) != "value" || q.Context.Compare(seen.Clock) != version.Equal || string(q.Options.WriteID[:]) != "0123456789abcdef" {
		t.Errorf("a put has become %+v", q)
	}
	if f.asked[1].Key.String() != "key" {
		t.Errorf("a get has become %+v", f.asked[1])
	}
	if f.asked[2].Key.String() != "k" || string(f.asked[2].Value) != large {
		t.Errorf("a large put has become %.100v", f.asked[2])
	}
	if refused := session.finished; len(refused) != 1 || refused[0].request.Key.String() != "k" {
		t.Errorf("%d requests were refused; want 1", len(refused))
	}
}

// FuzzDecode checks that the decoder and the generated code give the same requests.
func FuzzDecode(f *testing.F) {
	f.Fuzz(func(t *testing.T, message []byte) {
		var generated dynamov1.Requests
		known := generated.UnmarshalVT(message) == nil
		forget(&generated)
		var d decoder
		got, err := d.decode(message)
		forget(&dynamov1.Requests{Requests: got})
		if err == nil && (!known || !proto.Equal(&dynamov1.Requests{Requests: got, Authorization: d.authorization, Cancel: d.cancelled}, &generated)) {
			t.Fatalf("%v; want %v", got, &generated)
		}
		d.clear()
		if !known || max(len(generated.Requests), len(generated.Cancel)) > maxRequests {
			return
		}
		got, err = d.decode(encoded(t, &generated))
		if err != nil || !proto.Equal(&dynamov1.Requests{Requests: got, Authorization: d.authorization, Cancel: d.cancelled}, &generated) {
			t.Fatalf("%v, %v; want %v", got, err, &generated)
		}
	})
}

// forget removes unknown fields.
func forget(m *dynamov1.Requests) {
	m.ProtoReflect().SetUnknown(nil)
	for _, r := range m.Requests {
		r.ProtoReflect().SetUnknown(nil)
		switch op := r.Op.(type) {
		case *dynamov1.Request_Get:
			op.Get.ProtoReflect().SetUnknown(nil)
		case *dynamov1.Request_Put:
			op.Put.ProtoReflect().SetUnknown(nil)
		case *dynamov1.Request_Delete:
			op.Delete.ProtoReflect().SetUnknown(nil)
		case *dynamov1.Request_EndingPut:
			op.EndingPut.ProtoReflect().SetUnknown(nil)
		case *dynamov1.Request_Keys:
			op.Keys.ProtoReflect().SetUnknown(nil)
		case *dynamov1.Request_Fields:
			op.Fields.ProtoReflect().SetUnknown(nil)
		case *dynamov1.Request_Update:
			op.Update.ProtoReflect().SetUnknown(nil)
			for _, c := range op.Update.Changes {
				c.ProtoReflect().SetUnknown(nil)
			}
		}
	}
}

// TestDecodeMerges checks that the last of several operations counts, and that the fields of one that
// occurs several times are merged, as in the generated code.
func TestDecodeMerges(t *testing.T) {
	all := full().Requests
	for i, first := range all {
		for j, second := range all {
			for k, third := range all {
				var request []byte
				for _, part := range []*dynamov1.Request{first, second, third} {
					b, err := part.MarshalVT()
					if err != nil {
						t.Fatal(err)
					}
					request = append(request, b...)
				}
				var want dynamov1.Request
				if err := want.UnmarshalVT(request); err != nil {
					t.Fatal(err)
				}
				var d decoder
				got, err := d.decode(protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), request))
				if err != nil || !proto.Equal(got[0], &want) {
					t.Errorf("requests %d, %d and %d: %v, %v; want %v", i, j, k, got, err, &want)
				}
			}
		}
	}
}

func TestDecodeCorpus(t *testing.T) {
	seeds, err := os.ReadDir(filepath.Join("testdata", "fuzz", "FuzzDecode"))
	if err != nil || len(seeds) == 0 {
		t.Errorf("FuzzDecode has no corpus: %v", err)
	}
}
