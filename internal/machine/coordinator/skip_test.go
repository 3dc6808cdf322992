package coordinator

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// deleteIfExists submits a DEL of Redis, and lets the first peer answer its read. It returns the writes that follow.
func (b *bench) deleteIfExists(repeat clientop.Repeat, found version.Siblings) (writes int) {
	r := b.put(true)
	r.Op, r.Value, r.Options.Overwrite, r.Options.IfExists, r.Options.Repeat = clientop.OpDelete, nil, true, true, repeat
	b.submit(r)
	b.answer(b.take(b.sent[0].To), &core.ReadReply{Set: found})
	return len(b.sent)
}

func TestDeleteOfAMissingKeyWritesNothing(t *testing.T) {
	for name, found := range map[string]version.Siblings{"missing": {}, "deleted": versionOf("b", 1, version.Clock{}, true)} {
		b := newBench(t, "a", 3)
		b.keep(found)
		writes := b.deleteIfExists(clientop.NoRepeat, found) + len(b.out.Writes)
		if r := b.result(); writes > 0 || r.Code != contract.CodeNotFound || r.Outcome != clientop.NotWritten || !r.Context.Equal(found.Clock) {
			t.Errorf("%s: %d writes and %+v", name, writes, r)
		}
	}
}

// deleteMissed is the scenario delete-missed: only the other owners have the value.
func deleteMissed(t *testing.T) string {
	if newBench(t, "a", 3).deleteIfExists(clientop.NoRepeat, versionOf("b", 1, version.Clock{}, false)) == 0 {
		return "the value is not deleted"
	}
	return ""
}

// deleteRepeated is the scenario delete-repeated: another owner has executed the delete, and the read finds nothing.
func deleteRepeated(t *testing.T) string {
	if newBench(t, "a", 3).deleteIfExists(clientop.RepeatUnanswered, version.Siblings{}) == 0 {
		return "the client is told that nothing was written, and one node has a tombstone"
	}
	return ""
}

// The first owner answers late that the key is missing. The second one has the write as a repeated one, so its answer decides.
func TestLateNotFoundDoesNotEndARepeatedWrite(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Op, r.Value, r.Options.Overwrite, r.Options.IfExists = clientop.OpDelete, nil, true, true
	b.submit(r)
	first := b.take(b.sent[0].To)
	b.pass(300 * ms)
	second := b.take(b.sent[0].To)
	b.answer(first, &core.Forwarded{Result: clientop.NotExecuted(contract.CodeNotFound)})
	b.pass(300 * ms) // the third owner is asked
	b.answer(second, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Acknowledged: 2, Required: 2}})
	b.pass(300 * ms) // it may begin the write until then
	if got := b.result(); got.Code != contract.CodeOK {
		t.Errorf("%+v", got)
	}
}
