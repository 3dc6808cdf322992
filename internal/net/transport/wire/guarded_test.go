package wire

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

func genGuardedKey(t *rapid.T) kvstore.GuardedKey {
	return kvstore.NewGuardedKey(kvstore.Database(rapid.Uint8Range(1, kvstore.MaxDatabase).Draw(t, "database")), genKey(t))
}

// genGuardedAfter draws a guarded key, or none.
func genGuardedAfter(t *rapid.T) kvstore.GuardedKey {
	if rapid.Bool().Draw(t, "from the start") {
		return kvstore.GuardedKey{}
	}
	return genGuardedKey(t)
}

func genGuardedBallot(t *rapid.T) core.Ballot {
	return core.Ballot(rapid.Uint64Max(math.MaxInt64).Draw(t, "ballot"))
}

func genGuardedValue(t *rapid.T) clientop.GuardedValue {
	return clientop.GuardedValue{
		Type: types.Type(rapid.Uint8Max(uint8(types.Map)).Draw(t, "type")), Data: genBytes(t, "data"),
		Expires: rapid.Int64Min(0).Draw(t, "expires"), Version: uint64(genGuardedBallot(t)),
	}
}

func genPropose(t *rapid.T) *core.Propose {
	m := &core.Propose{Key: genGuardedKey(t), Serial: rapid.Uint64().Draw(t, "serial"), Open: rapid.Uint64().Draw(t, "open")}
	if rapid.Bool().Draw(t, "writes") {
		m.Write = &clientop.GuardedWrite{
			If: clientop.Condition(rapid.Uint8Max(uint8(clientop.IfVersion)).Draw(t, "condition")), Version: rapid.Uint64().Draw(t, "version"),
			Value: genGuardedValue(t), Losses: rapid.Uint32().Draw(t, "losses"), Above: rapid.Uint64Max(clientop.MaxRestoredVersion).Draw(t, "above"),
		}
	}
	return m
}

// genGuarded draws a message about guarded keys.
func genGuarded(t *rapid.T) core.Message {
	guard := ring.Name{Number: rapid.Uint64Max(decision.MaxGuardNumber).Draw(t, "guard"), Digest: rapid.Uint64().Draw(t, "digest")}
	disk, yes := rapid.Uint64().Draw(t, "disk"), rapid.Bool().Draw(t, "granted or done")
	a, b := genGuardedBallot(t), genGuardedBallot(t)
	switch rapid.IntRange(0, 13).Draw(t, "guarded kind") {
	case 0:
		return genPropose(t)
	case 1:
		return &core.Proposed{Code: contract.Code(rapid.IntRange(1, contract.Codes-1).Draw(t, "code")), Value: genGuardedValue(t)}
	case 2:
		return &core.Prepare{Guard: guard, Key: genGuardedKey(t), First: min(a, b), Last: max(a, b)}
	case 3:
		age := time.Duration(rapid.Int64Min(0).Draw(t, "age"))
		return &core.Prepared{Disk: disk, Granted: yes, Promised: a, Accepted: b, State: genBytes(t, "state"), Age: age, Full: yes}
	case 4:
		return &core.Accept{Guard: guard, Key: genGuardedKey(t), Ballot: a, State: genBytes(t, "state"), UsesReserve: yes}
	case 5:
		return &core.Accepted{Disk: disk, Granted: yes, Promised: a}
	case 6:
		return &core.Erase{Guard: guard, Key: genGuardedKey(t), Ballot: a}
	case 7:
		return &core.Postponed{Bytes: rapid.IntRange(0, core.MaxGuardedStateBytes).Draw(t, "bytes")}
	case 10:
		return &core.ReadMany{Guard: guard, Keys: []core.KeyRead{{Key: genGuardedKey(t), Peeks: yes}, {Key: genGuardedKey(t)}}, Pause: disk}
	case 11:
		return &core.ReadManyReply{Disk: disk, States: []core.KeyState{{Settled: yes, Accepted: a, State: genBytes(t, "state")}, {}}}
	case 12:
		return &core.Listen{Key: genGuardedKey(t), Version: uint64(a), Exists: yes, Rivals: disk}
	case 13:
		return &core.ListenReply{Ahead: rapid.IntRange(0, math.MaxUint16).Draw(t, "ahead")}
	case 8:
		database := kvstore.Database(rapid.Uint8Max(kvstore.MaxDatabase).Draw(t, "database"))
		m := &core.Scan{Guard: guard, After: genGuardedAfter(t), Database: database, ListOptions: genList(t).ListOptions}
		if yes {
			m.Spans, m.Parts = []core.TreeSpan{{First: uint32(a), Last: math.MaxUint32}}, core.MaxSpanParts
		}
		return m
	}
	m := &core.Scanned{Disk: disk, Through: genGuardedAfter(t), Done: yes}
	if yes {
		m.Depth, m.Cells = 1, []core.TreeCell{{Sum: uint64(a), Weighted: disk}}
	}
	for range rapid.IntRange(0, 3).Draw(t, "states") {
		m.States = append(m.States, core.AcceptedState{Key: genGuardedKey(t), Ballot: genGuardedBallot(t), State: genBytes(t, "state"), Pending: yes})
	}
	return m
}

// sampleGuard returns a guard with two live groups.
func sampleGuard(tb rapid.TB, disks []decision.Disk) *decision.Guard {
	tb.Helper()
	live := liveLayouts(tb, 2, 3)
	return decision.NewGuard(2, true, decision.NewGroup(live[:1], disks), decision.NewGroup(live[1:], disks))
}

// guardedSamples is samples for the messages about guarded keys.
func guardedSamples() []core.Message {
	guard, key, state := ring.Name{Number: 3, Digest: 4}, kvstore.NewGuardedKey(2, kvstore.NewKey("key")), []byte("state")
	value := clientop.GuardedValue{Type: types.Set, Data: []byte("value"), Expires: 5, Version: 6, TTL: 7, Left: 8, Stamp: 9, Removed: 11, Time: 10}
	value.FromRedis = true
	step := &clientop.GuardedStep{
		Kind: clientop.HoldStep, ID: 1, Losses: 2, Stamp: 3, Writes: true, Last: kvstore.NewKey("last"), LastStamp: 4, Held: []kvstore.Key{kvstore.NewKey("held")},
		Large: true, AnySize: true, Patience: time.Second, Passive: true, Verifies: true, Installs: true,
	}
	return []core.Message{
		&core.Propose{
			Key: key, Step: step, Write: &clientop.GuardedWrite{If: clientop.IfVersion, Version: 1, Value: value, Losses: 2, Above: 3},
			Serial: 8, Open: 7, Start: 9, BeginBy: 10, Peeks: true, Allowance: 5,
		},
		&core.Proposed{Code: contract.CodeConditionFailed, Value: value.Within(1), Again: true, Start: 1, Clock: 2, Delay: 3, AcceptedWithin: 4},
		&core.Postponed{Bytes: 1},
		&core.Listen{Key: key, Version: 1, Exists: true, Rivals: 2, Waited: 3},
		&core.ListenReply{Ahead: 1},
		&core.ReadMany{Guard: guard, Keys: []core.KeyRead{{Key: key, Allowance: 1, Peeks: true, AtProposer: true}}, Pause: 2, Resume: true},
		&core.ReadManyReply{Disk: 1, Shards: 2, States: []core.KeyState{{Settled: true, Accepted: 3, Lived: 4, State: state, Omitted: 5, UnchangedFor: 6}}},
		&core.Prepare{Guard: guard, Key: key, First: 1, Last: 2, Cleans: true, Peeks: true, Known: 3, OnlyUse: true, Allowance: 4},
		&core.Prepared{
			Disk: 1, Granted: true, Promised: 3, Accepted: 2, State: state, Omitted: 7,
			Age: time.Hour, Lived: 4, Full: true, LostPromise: true, Sealed: 1, Start: 5, Clock: 6,
		},
		&core.Accept{
			Guard: guard, Key: key, Ballot: 1, State: state, Lived: 2, UsesReserve: true, First: 1, Base: 3, Expired: true, DataOf: 4, DataStart: 5,
			Start: 6, AcceptBy: 7, KeepsData: true, DataVersion: 8, KeepsHeldData: true,
		},
		&core.Accepted{Disk: 1, Granted: true, Promised: 2, Lived: 3, Start: 4, Clock: 5},
		&core.Erase{Guard: guard, Key: key, Ballot: 1},
		&core.Scan{
			Guard: guard, After: key, Database: 3, Prefix: []byte("k"), Limit: kvstore.Limit{Keys: 5, Bytes: 6}, Data: true,
			Spans: []core.TreeSpan{{First: 1, Last: 2}}, Parts: 2, Outbids: 7, Seals: true, Counts: true,
		},
		&core.Scanned{
			Disk: 1, States: []core.AcceptedState{{Key: key, Ballot: 2, State: state, Lived: 3, Pending: true}}, Through: key, Done: true,
			Cells: []core.TreeCell{{Sum: 1, Weighted: 2}}, Depth: 1, LostPromise: 7, Sealed: 6, Start: 4, Clock: 5,
			Count: &core.KeyCount{Keys: 8, Hash: core.TreeHash{9, 10}},
		},
	}
}

// breaking returns a function that keeps the message of one kind and changes it.
func breaking[K any](change func(K)) breaks {
	return func(t *testing.T, b *peerpb.Batch) {
		_, m := only[K](t, b)
		change(m)
	}
}

// breakGuarded returns functions that make the messages about guarded keys malformed, by the expected error.
func breakGuarded() map[string]breaks {
	return map[string]breaks{
		"the database is 0":                breaking(func(m *peerpb.Envelope_Propose) { m.Propose.Database = 0 }),
		"the database is 257":              breaking(func(m *peerpb.Envelope_Erase) { m.Erase.Database = 257 }),
		"the database of a scan is 17":     breaking(func(m *peerpb.Envelope_Scan) { m.Scan.Database = 17 }),
		"a list is limited to 0 keys":      breaking(func(m *peerpb.Envelope_Scan) { m.Scan.Keys = 0 }),
		"the key of a scan: the key has 0": breaking(func(m *peerpb.Envelope_Scan) { m.Scan.After = nil }),
		"a hold names no last key":         breaking(func(m *peerpb.Envelope_Propose) { m.Propose.Step.Last = nil }),
		"only holds and commits":           breaking(func(m *peerpb.Envelope_Propose) { m.Propose.Write = nil }),
		"a commit has 20000 held keys":     breaking(func(m *peerpb.Envelope_Propose) { m.Propose.Step.Held = slices.Repeat(m.Propose.Step.Held, 20000) }),
		"a restored version is":            breaking(func(m *peerpb.Envelope_Propose) { m.Propose.Write.Above = clientop.MaxRestoredVersion + 1 }),
		"an answer is postponed for":       breaking(func(m *peerpb.Envelope_Postponed) { m.Postponed.Bytes = core.MaxGuardedStateBytes + 1 }),
		"a guarded value has 16777217":     breaking(func(m *peerpb.Envelope_Proposed) { m.Proposed.Value.Data = make([]byte, clientop.MaxGuardedBytes+1) }),
		"the end of a guarded value is -1": breaking(func(m *peerpb.Envelope_Propose) { m.Propose.Write.Value.Expires = -1 }),
		"the first ballot of a round is 3": breaking(func(m *peerpb.Envelope_Prepare) { m.Prepare.First = 3 }),
		"the number of a guard is 1048576": breaking(func(m *peerpb.Envelope_Accept) { m.Accept.Guard.Number = decision.MaxGuardNumber + 1 }),
		"a ballot or version is":           breaking(func(m *peerpb.Envelope_Accepted) { m.Accepted.Promised = 1 << 63 }),
		"the state of a guarded key has":   breaking(func(m *peerpb.Envelope_Prepared) { m.Prepared.State = make([]byte, core.MaxGuardedStateBytes+1) }),
		"state 1 of 1: the key has 2049":   breaking(func(m *peerpb.Envelope_Scanned) { m.Scanned.States[0].Key = longKey() }),
		"a scan has 513 states": breaking(func(m *peerpb.Envelope_Scanned) {
			m.Scanned.States = slices.Repeat(m.Scanned.States, clientop.MaxListKeys+1)
		}),
	}
}

func TestWriteWithoutData(t *testing.T) {
	value := clientop.GuardedValue{Type: types.Value, Data: []byte("v"), Omitted: 99}
	for name, c := range map[string]struct {
		condition clientop.Condition
		step      *clientop.GuardedStep
		valid     bool
	}{
		"with a version":    {clientop.IfVersion, nil, true},
		"without a version": {clientop.IfExists, nil, false},
		"with a stamp":      {clientop.Always, &clientop.GuardedStep{Kind: clientop.CommitStep, Writes: true, Stamp: 1}, true},
		"without a stamp":   {clientop.IfVersion, &clientop.GuardedStep{Kind: clientop.CommitStep, Writes: true}, false},
	} {
		write := &clientop.GuardedWrite{If: c.condition, Version: 1, Value: value}
		sent := sampleEnvelope(t, &core.Propose{Key: kvstore.NewGuardedKey(2, kvstore.NewKey("key")), Write: write, Step: c.step})
		got, _, err := decodeAll(0, new(Encoder).Encode(0, []core.Envelope{sent}, alloc))
		if (err == nil) != c.valid || c.valid && got[0].Msg.(*core.Propose).Write.Value.Omitted != value.Omitted {
			t.Errorf("%s: the write arrives as %+v, with the error %v", name, got, err)
		}
	}
}

func TestGuardedWriteIsEncodedWithoutAllocations(t *testing.T) {
	key := kvstore.NewGuardedKey(2, kvstore.NewKey("key"))
	write := &clientop.GuardedWrite{Value: clientop.GuardedValue{Type: types.Value, Data: []byte("value")}}
	var batch []core.Envelope
	for _, m := range []core.Message{&core.Propose{Key: key, Write: write}, &core.Accept{Key: key}, &core.Accepted{}, &core.Proposed{}} {
		batch = append(batch, sampleEnvelope(t, m))
	}
	var c Encoder
	memory := make([]byte, 1<<10)
	into := func(size int) []byte { return memory[:size] }
	if n := testing.AllocsPerRun(10, func() { c.Encode(0, batch, into) }); n != 0 {
		t.Errorf("the messages of a write take %v allocations", n)
	}
}
