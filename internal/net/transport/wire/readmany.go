package wire

import (
	"cmp"
	"fmt"
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// minElementBytes is the least size with which a repeated element counts, so that no batch exceeds maxElements.
const minElementBytes = MaxBatchBytes / maxElements

func readManySize(m *core.ReadMany) int {
	size := guardBytes + fixedBytes + flagBytes
	for i := range m.Keys {
		size += max(fieldBytes+guardedKeyBytes+len(m.Keys[i].Key.Bytes())+varintBytes+2*flagBytes, minElementBytes)
	}
	return size
}

func readManyReplySize(m *core.ReadManyReply) int {
	size := fixedBytes + varintBytes
	for i := range m.States {
		size += max(2*fieldBytes+flagBytes+4*varintBytes+len(m.States[i].State), minElementBytes)
	}
	return size
}

func encodeReadMany(m *core.ReadMany) *peerpb.ReadMany {
	out := &peerpb.ReadMany{Guard: encodeGuard(m.Guard), Keys: make([]*peerpb.KeyRead, len(m.Keys)), Pause: m.Pause, Resume: m.Resume}
	memory := make([]peerpb.KeyRead, len(m.Keys))
	for i, read := range m.Keys {
		k := &memory[i]
		k.Database, k.Key = uint32(read.Key.Database()), read.Key.Bytes()
		k.Allowance, k.Peeks, k.AtProposer = uint32(read.Allowance), read.Peeks, read.AtProposer
		out.Keys[i] = k
	}
	return out
}

func encodeReadManyReply(m *core.ReadManyReply) *peerpb.ReadManyReply {
	out := &peerpb.ReadManyReply{Disk: m.Disk, Shards: uint32(m.Shards), States: make([]*peerpb.KeyState, len(m.States))}
	memory := make([]peerpb.KeyState, len(m.States))
	for i, state := range m.States {
		s := &memory[i]
		s.Settled, s.Accepted, s.Lived = state.Settled, uint64(state.Accepted), uint64(state.Lived)
		s.State, s.Omitted, s.UnchangedFor = state.State, uint32(state.Omitted), uint64(state.UnchangedFor)
		out.States[i] = s
	}
	return out
}

func readMany(in *peerpb.ReadMany) (core.Message, error) {
	if len(in.Keys) > core.MaxKeyReads {
		return nil, fmt.Errorf("a read has %d keys; the limit is %d", len(in.Keys), core.MaxKeyReads)
	}
	name, guardErr := guard(in.Guard)
	keys, keysErr := each(in.Keys, func(_ int, k *peerpb.KeyRead) (core.KeyRead, error) {
		key, err := kvstore.ParseGuardedKey(uint64(k.Database), k.Key)
		return core.KeyRead{Key: key, Allowance: valueSize(k.Allowance), Peeks: k.Peeks, AtProposer: k.AtProposer}, err
	})
	return &core.ReadMany{Guard: name, Keys: keys, Pause: in.Pause, Resume: in.Resume}, cmp.Or(guardErr, keysErr)
}

func readManyReply(in *peerpb.ReadManyReply) (core.Message, error) {
	if len(in.States) > core.MaxKeyReads {
		return nil, fmt.Errorf("the answer to a read has %d states; the limit is %d", len(in.States), core.MaxKeyReads)
	}
	states, err := each(in.States, func(_ int, s *peerpb.KeyState) (core.KeyState, error) {
		state := core.KeyState{
			Settled: s.Settled, Accepted: core.Ballot(s.Accepted), Lived: nanoseconds(s.Lived), State: bytesOrNil(s.State), Omitted: valueSize(s.Omitted),
			UnchangedFor: nanoseconds(s.UnchangedFor),
		}
		return state, cmp.Or(checkBallots(s.Accepted), checkGuardedState(s.State))
	})
	return &core.ReadManyReply{Disk: in.Disk, Shards: int(min(in.Shards, math.MaxUint16)), States: states}, err
}
