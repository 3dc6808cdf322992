package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// rackKey is a key that is written once, and perhaps deleted.
type rackKey struct {
	name            string
	guarded, strict bool
	deleted         bool
	// withValue and withTombstone have the instances of the disks that stored the key when noteHolders last looked.
	withValue, withTombstone []uint64
}

func (k *rackKey) String() string {
	if k.guarded {
		return "the guarded key " + k.name
	}
	return "the key " + k.name
}

func (k *rackKey) value() []byte { return []byte("value of " + k.name) }

// request returns a get, put or delete of the key.
func (k *rackKey) request(op clientop.Op) *clientop.Request {
	q := &clientop.Request{Op: op, Key: kvstore.NewKey(k.name)}
	if k.guarded {
		q.Op, q.Guarded = clientop.OpGuardedWrite, &clientop.Guarded{Database: 1, Write: clientop.GuardedWrite{If: clientop.Always}}
	} else if k.strict || op == clientop.OpGet {
		q.Options.Quorum = clientop.QuorumStrict
	}
	switch {
	case k.guarded && op == clientop.OpGet:
		q.Op = clientop.OpGuardedGet
	case k.guarded && op == clientop.OpPut:
		q.Guarded.Write.Value = clientop.GuardedValue{Type: types.Value, Data: k.value()}
	case op == clientop.OpPut:
		q.Value = k.value()
	case op == clientop.OpDelete:
		q.Options.Overwrite = !k.guarded
	}
	return q
}

// isShownBy reports whether the result of a get has the key's value.
func (k *rackKey) isShownBy(result *clientop.Result) bool {
	if k.guarded {
		return result.Guarded != nil && bytes.Equal(result.Guarded.Data, k.value())
	}
	return slices.ContainsFunc(result.Set.Live(), func(v version.Version) bool { return bytes.Equal(v.Data, k.value()) })
}

// keysOfAllPartitions returns an ordinary and a guarded key for each partition.
func (r *rack) keysOfAllPartitions(prefix string) (keys []rackKey) {
	var covered [rackPartitions]bool
	for i := 0; slices.Contains(covered[:], false); i++ {
		name := fmt.Sprintf("%s-%d", prefix, i)
		if p := r.w.partitionOf(kvstore.NewKey(name).Position()); !covered[p] {
			covered[p] = true
			keys = append(keys, rackKey{name: name}, rackKey{name: name, guarded: true})
		}
	}
	return keys
}

// sendAll sends a request for each key, through the running machines in turn, and waits for the replies.
func (r *rack) sendAll(op clientop.Op, keys []rackKey) (replies []*rackReply) {
	running := r.running()
	for i := range keys {
		replies = append(replies, r.send(running[i/2%len(running)], keys[i].request(op)))
	}
	r.await(replies...)
	return replies
}

// write puts or deletes keys, and returns those whose write was acknowledged.
func (r *rack) write(op clientop.Op, keys []rackKey) (acknowledged []rackKey) {
	for i, reply := range r.sendAll(op, keys) {
		if k := keys[i]; reply.Result.Code == contract.CodeOK {
			k.deleted = op == clientop.OpDelete
			acknowledged = append(acknowledged, k)
		}
	}
	return acknowledged
}

// noteHolders notes which disks store some keys.
func (r *rack) noteHolders(keys []rackKey) {
	for i := range keys {
		k := &keys[i]
		k.withValue, k.withTombstone = nil, nil
		for _, p := range r.w.nodes {
			switch record, hint := k.recordsAt(p); {
			case bytes.Contains(record, k.value()) || bytes.Contains(hint, k.value()):
				k.withValue = append(k.withValue, p.instance)
			case record != nil:
				k.withTombstone = append(k.withTombstone, p.instance)
			}
		}
	}
}

// recordsAt returns what a machine's disk has of the key, even if the machine is off.
func (k *rackKey) recordsAt(p *process) (record, hint []byte) {
	get := func(storeKey []byte) []byte {
		if i, ok := p.disk.data.find(storeKey); ok {
			return p.disk.data[i].value
		}
		return nil
	}
	key := kvstore.NewKey(k.name)
	if k.guarded {
		return get(kvstore.NewGuardedKey(1, key).Data()), nil
	}
	return get(key.Data()), get(key.Hint())
}

// useKeys is the traffic of clients. They write new keys of each kind, and read all keys, which repairs replicas.
func (r *rack) useKeys(prefix string) {
	keys := r.keysOfAllPartitions(prefix)
	for i := range keys {
		keys[i].strict = i%3 == 0
	}
	keys = r.write(clientop.OpPut, keys)
	r.noteHolders(keys)
	r.keys = append(r.keys, keys...)
	running := r.running()
	for i := range r.keys {
		q := r.keys[i].request(clientop.OpGet)
		q.Options = clientop.Options{}
		r.send(running[r.w.rng.IntN(len(running))], q)
	}
}

// checkKeys reads all keys, and compares them with what the surviving disks had. anyMember says that one of these disks belonged to a
// member before the restart.
func (r *rack) checkKeys(survivors []uint64, anyMember bool) {
	survives := func(disks []uint64) bool {
		return slices.ContainsFunc(disks, func(d uint64) bool { return slices.Contains(survivors, d) })
	}
	for i, reply := range r.sendAll(clientop.OpGet, r.keys) {
		k, result := &r.keys[i], &reply.Result
		deleteIsLost := !anyMember || survives(k.withValue) && !survives(k.withTombstone)
		switch {
		case result.Code != contract.CodeOK && result.Code != contract.CodeNotFound:
			r.failf("[serving] a read of %v ends with %v", k, result.Code)
		case k.deleted && k.isShownBy(result) && !deleteIsLost:
			r.failf("[resurrection] %v is back", k)
		case !k.deleted && !k.isShownBy(result) && survives(k.withValue):
			r.failf("[lost write] %v is missing", k)
		}
	}
	keys := r.keysOfAllPartitions("last")
	for i := range keys {
		keys[i].strict = true
	}
	if written := r.write(clientop.OpPut, keys); len(written) < len(keys) {
		r.failf("[serving] only %d of %d writes succeed", len(written), len(keys))
	}
}
