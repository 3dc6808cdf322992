package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// maxAnsweredBytes limits the states that an owner loads for one ReadMany. The further keys fail the test, and their reads wait for memory.
const maxAnsweredBytes = 1 << 20

// answerMany answers a ReadMany. It waits for no disk, so that one key that is being written does not delay the others.
func (m *Machine) answerMany(now core.Now, e *core.Envelope, q *core.ReadMany, out *core.Out) {
	if q.Resume {
		m.resume(now, q.Pause, out)
		return
	}
	if why := m.compareGuard(e, q.Guard, out); why != 0 {
		m.reply(now, e, &core.Refused{Why: why}, 0, out)
		return
	}
	answer := &core.ReadManyReply{Disk: m.view.Acceptor, Shards: m.config.Shards, States: make([]core.KeyState, len(q.Keys))}
	loaded := 0
	for i := 0; i < len(q.Keys) && loaded < maxAnsweredBytes; i++ {
		if !m.isInShard(q.Keys[i].Key) {
			continue // another shard has its latest votes
		}
		s, size := m.answerKey(now, &q.Keys[i], q.Pause, out)
		if loaded += size; len(s.State) <= m.config.SmallBytes {
			answer.States[i] = s
		}
	}
	m.reply(now, e, answer, 0, out)
}

func (m *Machine) isInShard(key kvstore.GuardedKey) bool {
	return int(m.partitionOf(key))%m.config.Shards == m.config.Shard
}

// answerKey returns this node's answer for one key, and the size of its state. pause is as in ReadMany.
func (m *Machine) answerKey(now core.Now, read *core.KeyRead, pause uint64, out *core.Out) (s core.KeyState, size int) {
	if pause != 0 {
		m.pauseKey(now, pause, read.Key)
	}
	if read.AtProposer && (m.isBusy(now, read.Key) || pause == 0 && m.pauseOf(read.Key) != nil) {
		return s, 0
	}
	v, votes := m.load(read.Key, out)
	// After a power loss, only a minority might have a state that is not durable.
	isDurable := v.batch == 0
	// A write that has failed could still replace the state, unless a round outbids it.
	isQuiet := m.promiseForReads(now, read.Key, &v.Record) <= v.Accepted && v.Accepted >= v.tenure.lost
	if !votes || !isDurable || !isQuiet {
		return s, len(v.State)
	}
	if !read.Peeks {
		m.noteCacheRead(now, read.Key, v.State)
	}
	s = core.KeyState{Settled: true, Accepted: v.Accepted, Lived: m.lived(now, &v.Record), UnchangedFor: m.records.unchangedFor(now, read.Key.Data())}
	if read.Allowance > 0 {
		s.State, s.Omitted = stateWithin(v.State, read.Allowance)
	}
	return s, len(v.State)
}

// isBusy reports whether this node runs a round for a key, or makes the reads of transactions wait there.
func (m *Machine) isBusy(now core.Now, key kvstore.GuardedKey) bool {
	r, t, b := m.rounds[string(key.Data())], m.turns[string(key.Data())], m.blocked[string(key.Data())]
	return r != nil && r.step != reading || t != nil && now.Mono < t.until || b != nil && b.isContended(now)
}
