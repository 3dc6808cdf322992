package wire

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

func TestMessagesOfLargeKeys(t *testing.T) {
	// newParts returns what such a message has beside the fields of TestEveryFieldIsEncoded.
	newParts := func(m core.Message) string {
		switch m := m.(type) {
		case *core.Apply:
			return string(m.Summary.AppendBinary(nil))
		case *core.Relay:
			return string(m.Summary.AppendBinary(nil))
		case *core.Read:
			return fmt.Sprint(m.Names, m.Since)
		case *core.ReadReply:
			return fmt.Sprint(m.Excerpt, m.Summary.Size())
		case *core.Forward:
			return fmt.Sprint(m.Update.Transaction.Reads)
		}
		return ""
	}
	for _, m := range largeKeySamples() {
		e := sampleEnvelope(t, m)
		b := encode(0, e)
		if got, _, err := decodeAll(0, b); err != nil || newParts(got[0].Msg) != newParts(m) {
			t.Errorf("%+v arrives as %+v: %v", m, got, err)
		}
		if size := headerBytes + Size(&e); len(b) > size {
			t.Errorf("a %T has %d bytes, more than its Size of %d", m, len(b), size)
		}
	}
}

// largeKeySamples returns the messages for large sets and maps.
func largeKeySamples() []core.Message {
	key, actor := kvstore.NewKey("key"), version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}
	before, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{Data: []byte("old")})
	after, _ := before.Put(before.Clock, actor, version.Write{Data: make([]byte, 1000)})
	summary := version.NewMutable(after).Summary([]*version.Written{version.NewWritten(new(version.ChangeOf(before, after)))})
	transaction := &types.Transaction{Steps: []types.Step{{Kind: types.StepDelete}}, Reads: types.NamesOf("a", "b")}
	found := &types.Snapshot{Type: types.Map, Fields: []types.Field{{Name: []byte("a"), Value: make([]byte, 1000)}}}
	return []core.Message{
		&core.Apply{Key: key, Summary: summary},
		&core.Relay{Key: key, Summary: summary},
		&core.Read{Key: key, Names: make(types.Names, types.MaxNames)},
		&core.Read{Key: key, Since: &after.Clock},
		&core.ReadReply{Summary: summary},
		&core.ReadReply{Set: after, Excerpt: true},
		&core.Forward{Op: clientop.OpUpdate, Key: key, Update: &types.Update{Transaction: transaction}, Options: clientop.Options{WriteID: version.WriteID{1}}},
		&core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Found: found}},
	}
}
