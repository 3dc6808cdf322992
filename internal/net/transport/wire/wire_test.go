package wire

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

func TestRoundTripChangesNothing(t *testing.T) {
	var c Encoder // one for all batches, to check that no data of one batch appears in the next
	rapid.Check(t, func(t *rapid.T) {
		now := time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "sender's now"))
		later := time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "receiver's now"))
		batch := genBatch(t, now)
		b := c.Encode(now, batch, alloc)
		size := headerBytes
		for i := range batch {
			size += Size(&batch[i])
		}
		if len(b) > size {
			t.Fatalf("the message has %d bytes, more than its Size of %d", len(b), size)
		}
		got, r, err := decodeAll(later, b)
		if err != nil || r != (Result{Delivered: len(batch)}) {
			t.Fatalf("decoded %+v of %d envelopes: %v", r, len(batch), err)
		}
		for i := range batch {
			batch[i].Deadline += later - now
		}
		if d := diff(batch, got); d != "" {
			t.Fatalf("sent -, received +:\n%s", d)
		}
		if again := c.Encode(later, got, alloc); string(again) != string(b) {
			t.Fatal("the received envelopes have another encoding")
		}
	})
}

// Each sample has all fields, and each field must survive encoding and decoding. This
// detects a new field that the encoder or decoder omits.
func TestEveryFieldIsEncoded(t *testing.T) {
	for _, m := range samples(t) {
		e := sampleEnvelope(t, m)
		requireNoZero(t, reflect.ValueOf(e), "Envelope", "Envelope.Addr", "Envelope.CanWait", "Envelope.Reply",
			"Envelope.Msg.Options.Repair", // an option of reads, which are not forwarded
			"Envelope.Msg.Options.ForWrite", "Envelope.Msg.Result.Unconfirmed", "Envelope.Msg.Result.UnconfirmedItems",
			"Envelope.Msg.Result.Attempts", "Envelope.Msg.Result.Abandoned", // the forwarding node sets them
			"Envelope.Msg.Write.Value.Omitted", // it excludes Step.Installs; see TestWriteWithoutData
			"Envelope.Msg.Options.Partial",     // of lists, which are not forwarded, like the next one
			"Envelope.Msg.Result.Incomplete",
			"Envelope.Msg.Result.Counts",     // of gets, which are not forwarded
			"Envelope.Msg.Result.WindowLeft", // the first node computes it
			"Envelope.Msg.Result.Measured",   // the first node measures it
			"Envelope.Msg.Options.Typed",
			"Envelope.Msg.Options.Latest",
			"Envelope.Msg.Options.OnlyExpiry", // only the first node uses it
			"Envelope.Msg.Update",             // in place of the value, like the next one; see TestForwardedArguments
			"Envelope.Msg.Restore",
			"Envelope.Msg.Summary", "Envelope.Msg.Names", "Envelope.Msg.Since", "Envelope.Msg.Excerpt", // see TestMessagesOfLargeKeys
			"Envelope.Msg.Options.ByClock",
			"Envelope.Msg.Options.FirstOwner",
			"Envelope.Msg.Result.Hint", // only used within a node, like the next one
			"Envelope.Msg.Result.Page",
			"Envelope.Msg.Result.Events",
			"Envelope.Msg.ListOptions.Rows", // see TestRows, like the next one
			"Envelope.Msg.ListOptions.Collections",
			"Envelope.Msg.ListOptions.Limit.Only", "Envelope.Msg.ListOptions.Limit.Borrows", // the receiver derives them
			"Envelope.Msg.Result.Unfilled", // of reads, which are not forwarded
			"Envelope.Msg.Result.Guarded",  // guarded requests are not forwarded, but proposed
			"Envelope.Msg.Result.Contended",
			"Envelope.Msg.Result.Unsettled",
			"Envelope.Msg.Result.Stalled",      // a forwarded write names a time, and has no origin
			"Envelope.Msg.Result.UnchangedFor", // guarded reads are not forwarded
			"Envelope.Msg.Result.GuardedPage")
		got, _, err := decodeAll(0, encode(0, e))
		if err != nil {
			t.Errorf("%T: %v", m, err)
			continue
		}
		if d := diff([]core.Envelope{e}, got); d != "" {
			t.Errorf("%T: sent -, received +:\n%s", m, d)
		}
	}
}

// requireNoZero fails if a field is zero at any depth, except in types with an encoding of
// their own.
func requireNoZero(t *testing.T, v reflect.Value, path string, except ...string) {
	t.Helper()
	if slices.Contains(except, path) {
		return
	}
	switch v.Interface().(type) {
	case kvstore.Key, kvstore.Collection, kvstore.GuardedKey, *decision.Guard, version.Siblings, version.Clock, *ring.Layout, *core.Applied, *core.Hinted, *core.Relayed:
		return
	}
	if v.IsZero() {
		t.Errorf("%s is zero in its sample", path)
		return
	}
	if v.Kind() == reflect.Interface || v.Kind() == reflect.Pointer {
		requireNoZero(t, v.Elem(), path, except...)
	}
	if v.Kind() == reflect.Struct {
		for i := range v.NumField() {
			requireNoZero(t, v.Field(i), path+"."+v.Type().Field(i).Name, except...)
		}
	}
	if v.Kind() == reflect.Slice && v.Index(0).Kind() == reflect.Struct {
		requireNoZero(t, v.Index(0), path+"[0]", except...)
	}
}

// The enum values of the protocol must not change. Those of the model may.
func TestEnumsAgreeWithCore(t *testing.T) {
	pairs := map[fmt.Stringer]int{
		peerpb.Phase_PHASE_UNSPECIFIED:      int(core.PhaseNone),
		peerpb.Phase_PHASE_COPY:             int(core.PhaseCopy),
		peerpb.Phase_PHASE_MOVED:            int(core.PhaseMoved),
		peerpb.Phase_PHASE_DONE:             int(core.PhaseDone),
		peerpb.State_STATE_JOINING:          int(core.Joining),
		peerpb.State_STATE_ACTIVE:           int(core.Active),
		peerpb.State_STATE_LEAVING:          int(core.Leaving),
		peerpb.State_STATE_LEFT:             int(core.Left),
		peerpb.Op_OP_GET:                    int(clientop.OpGet),
		peerpb.Op_OP_PUT:                    int(clientop.OpPut),
		peerpb.Op_OP_DELETE:                 int(clientop.OpDelete),
		peerpb.Quorum_QUORUM_UNSPECIFIED:    int(clientop.QuorumDefault),
		peerpb.Quorum_QUORUM_SLOPPY:         int(clientop.QuorumSloppy),
		peerpb.Quorum_QUORUM_STRICT:         int(clientop.QuorumStrict),
		peerpb.Code_CODE_OK:                 int(contract.CodeOK),
		peerpb.Code_CODE_NOT_FOUND:          int(contract.CodeNotFound),
		peerpb.Code_CODE_QUORUM:             int(contract.CodeQuorum),
		peerpb.Code_CODE_TIMEOUT:            int(contract.CodeTimeout),
		peerpb.Code_CODE_OVERLOADED:         int(contract.CodeOverloaded),
		peerpb.Code_CODE_TOO_MANY_SIBLINGS:  int(contract.CodeTooManySiblings),
		peerpb.Code_CODE_SET_TOO_LARGE:      int(contract.CodeSetTooLarge),
		peerpb.Code_CODE_CLOCK_TOO_LONG:     int(contract.CodeClockTooLong),
		peerpb.Code_CODE_NOT_READY:          int(contract.CodeNotReady),
		peerpb.Code_CODE_STOPPED:            int(contract.CodeStopped),
		peerpb.Code_CODE_REFUSED:            int(contract.CodeRefused),
		peerpb.Code_CODE_STORAGE_FULL:       int(contract.CodeStorageFull),
		peerpb.Code_CODE_CONDITION_FAILED:   int(contract.CodeConditionFailed),
		peerpb.Code_CODE_NO_MAJORITY:        int(contract.CodeNoMajority),
		peerpb.WriteIf_WRITE_IF_UNSPECIFIED: int(clientop.Always),
		peerpb.WriteIf_WRITE_IF_MISSING:     int(clientop.IfMissing),
		peerpb.WriteIf_WRITE_IF_EXISTS:      int(clientop.IfExists),
		peerpb.WriteIf_WRITE_IF_VERSION:     int(clientop.IfVersion),
		peerpb.Outcome_OUTCOME_NOT_WRITTEN:  int(clientop.NotWritten),
		peerpb.Outcome_OUTCOME_WRITTEN:      int(clientop.Written),
		peerpb.Outcome_OUTCOME_UNKNOWN:      int(clientop.Unknown),
		peerpb.Refusal_REFUSAL_STALE:        int(core.RefusedStale),
		peerpb.Refusal_REFUSAL_BEHIND:       int(core.RefusedBehind),
		peerpb.Refusal_REFUSAL_START:        int(core.RefusedStart),
		peerpb.Refusal_REFUSAL_EXPIRED:      int(core.RefusedExpired),
		peerpb.Refusal_REFUSAL_OVERLOADED:   int(core.RefusedOverloaded),
		peerpb.Refusal_REFUSAL_INVALID:      int(core.RefusedInvalid),
		peerpb.Refusal_REFUSAL_NOT_OWNER:    int(core.RefusedNotOwner),
		peerpb.Refusal_REFUSAL_HINTS_FULL:   int(core.RefusedHintsFull),
		peerpb.Refusal_REFUSAL_STORAGE_FULL: int(core.RefusedStorageFull),
		peerpb.Refusal_REFUSAL_LATE:         int(core.RefusedLate),
		peerpb.Repeat_REPEAT_UNANSWERED:     int(clientop.RepeatUnanswered),
		peerpb.Repeat_REPEAT_NAMED:          int(clientop.RepeatNamed),
	}
	for wire, want := range pairs {
		if got := int(reflect.ValueOf(wire).Int()); got != want {
			t.Errorf("%s is %d on the wire and %d in the model", wire, got, want)
		}
	}
}

func TestHello(t *testing.T) {
	got, err := DecodeHello(EncodeHello("n1"), nil)
	if got != (Hello{Node: "n1", Format: core.FormatNewest}) || err != nil {
		t.Errorf("the hello of n1 is that of %+v: %v", got, err)
	}
	released := []byte("\n\x02n1") // without a format
	if got, err := DecodeHello(released, nil); got != (Hello{Node: "n1"}) || err != nil {
		t.Errorf("the hello of release 0.1 is that of %+v: %v", got, err)
	}
	if _, err := DecodeHello(nil, nil); err == nil {
		t.Error("a hello without a name is accepted")
	}
}

func TestDeadlines(t *testing.T) {
	for _, c := range []struct {
		name      string
		remaining time.Duration
		want      time.Duration // remaining time at the receiver
	}{
		{"the shortest", 1, 1},
		{"M", id.MaxMessageAge, id.MaxMessageAge},
		{"longer than M is reduced to M", id.MaxMessageAge + 1, id.MaxMessageAge},
		{"never", core.Never - time.Hour, id.MaxMessageAge},
	} {
		e := sampleEnvelope(t, &core.Applied{})
		e.Deadline = time.Hour + c.remaining
		got, _, err := decodeAll(time.Minute, encode(time.Hour, e))
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if left := got[0].Deadline - time.Minute; left != c.want {
			t.Errorf("%s: %v remain, want %v", c.name, left, c.want)
		}
	}
}

// Encoding the messages of puts and gets needs no allocations.
func TestEncodeAllocatesNothing(t *testing.T) {
	var batch []core.Envelope
	for _, m := range samples(t)[:4] {
		batch = append(batch, sampleEnvelope(t, m))
	}
	var c Encoder
	buf := make([]byte, 4096)
	into := func(size int) []byte { return buf[:size] }
	if n := testing.AllocsPerRun(100, func() { c.Encode(0, batch, into) }); n > 0 {
		t.Errorf("%v allocations for a batch", n)
	}
}

// Delivered envelopes do not change when the buffer of their message is reused.
func TestDecodeKeepsNothing(t *testing.T) {
	for _, m := range samples(t) {
		e := sampleEnvelope(t, m)
		b := encode(0, e)
		got, _, err := decodeAll(0, b)
		if err != nil {
			t.Fatalf("%T: %v", m, err)
		}
		clear(b)
		if d := diff([]core.Envelope{e}, got); d != "" {
			t.Errorf("%T changed with its buffer:\n%s", m, d)
		}
	}
}

// Updates and restored siblings travel in the value of a forward, and arrive decoded.
func TestForwardedArguments(t *testing.T) {
	write := version.Write{ID: version.WriteID{1}, Data: []byte("v")}
	set, _ := version.Siblings{}.Put(version.Clock{}, clientop.NotMinted(), write)
	restore, err := clientop.NewRestore(set)
	if err != nil {
		t.Fatal(err)
	}
	update := &types.Update{Type: types.Map, Changes: []types.Change{{Action: types.Put, Field: []byte("f"), Value: []byte("v")}}}
	for _, m := range []*core.Forward{{Op: clientop.OpUpdate, Update: update}, {Op: clientop.OpRestore, Restore: restore}} {
		m.Key, m.Options.WriteID = kvstore.NewKey("k"), write.ID
		e, _, err := decodeAll(0, encode(0, sampleEnvelope(t, m)))
		if err != nil {
			t.Fatal(err)
		}
		if got := e[0].Msg.(*core.Forward); got.Value != nil || !reflect.DeepEqual(got.Update, m.Update) || !reflect.DeepEqual(got.Restore, m.Restore) {
			t.Errorf("%+v arrives as %+v", m, got)
		}
	}
}

// TestRows replaces every second key of each sample by a row. No row may arrive as an ordinary key, or the reverse.
func TestRows(t *testing.T) {
	c := kvstore.NewCollection(16, "inbox")
	for first := range 2 {
		ranged := &core.List{Rows: &kvstore.RowRange{Collection: c, From: []byte("a"), To: []byte("b"), Reverse: true}, Limit: kvstore.Limit{Keys: 5, Bytes: 6}}
		collections := &core.List{After: kvstore.NewKey("key"), Collections: true, Limit: ranged.Limit}
		for _, m := range append(samples(t), ranged, collections) {
			n := first
			var replace func(v reflect.Value)
			replace = func(v reflect.Value) {
				switch {
				case v.Type() == reflect.TypeFor[kvstore.Key]() && v.CanSet() && !v.IsZero():
					if n++; n%2 == 0 {
						v.Set(reflect.ValueOf(c.Row(v.Interface().(kvstore.Key).Bytes())))
					}
				case v.Kind() == reflect.Struct:
					for _, field := range v.Fields() {
						replace(field)
					}
				case v.Kind() == reflect.Slice:
					for i := range v.Len() {
						replace(v.Index(i))
					}
				}
			}
			if _, onlyRows := m.(*core.Followed); !onlyRows {
				replace(reflect.ValueOf(m).Elem())
			}
			e := sampleEnvelope(t, m)
			got, _, err := decodeAll(0, encode(0, e))
			if d := diff([]core.Envelope{e}, got); err != nil || d != "" {
				t.Errorf("%T: %v; sent -, received +:\n%s", m, err, d)
			}
		}
	}
}
