package antientropy

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// difference is a key whose sibling sets differ.
type difference struct {
	key     kvstore.Key
	push    bool // send this node's set; otherwise read the peer's set first
	missing bool // this node does not have the key
}

// keyExchange is the exchange of one key's sibling sets.
type keyExchange struct {
	request
	key      kvstore.Key
	pushing  bool // the request sends this node's set; otherwise it reads the peer's
	repaired bool // the set has changed at one of the nodes
}

// startKeys starts to exchange the next keys, as far as the window and the background slot
// allow.
func (a *AntiEntropy) startKeys(now core.Now, out *core.Out) {
	x := a.exchange
	for i := range x.keys {
		for !x.keys[i].Pending() {
			from := a.nextKeys()
			if from == nil || out.Failed != nil || !a.mayContinue(now) {
				return
			}
			d := (*from)[0]
			*from = (*from)[1:]
			a.pool.ChargeRemote(now.Mono, &a.slot, admission.MessageCost)
			x.keys[i] = keyExchange{key: d.key}
			switch {
			case d.push:
				a.push(now, i, out)
			case d.missing && !a.local.HasSpace(): // this node could not store it
				a.notFetched()
			default:
				a.send(now, firstKeySlot+i, x.walk.partition, &core.Read{Key: d.key}, out)
			}
		}
	}
}

// nextKeys returns the list from which the next key is taken, or nil if no key can start now. A
// large set is sent only if no other one is being sent.
func (a *AntiEntropy) nextKeys() *[]difference {
	x := a.exchange
	fetches := 0
	for i := range x.keys {
		if x.keys[i].Pending() && !x.keys[i].pushing {
			fetches++
		}
	}
	switch {
	case len(x.large) > 0 && !a.sendsLarge():
		return &x.large
	case len(x.queue) > 0 && (x.queue[0].push || fetches < x.maxFetches):
		return &x.queue
	}
	return nil
}

// sendsLarge reports whether a large set is being sent to the peer.
func (a *AntiEntropy) sendsLarge() bool {
	return slices.ContainsFunc(a.requests, func(r *request) bool { return r.size > id.LargeBytes && r.Pending() })
}

// push sends this node's set, unless the key was removed meanwhile. The set need not be durable
// here, because the peer merges it. A peer with a full disk gets only tombstones, because they
// may free space.
func (a *AntiEntropy) push(now core.Now, n int, out *core.Out) {
	it := &a.exchange.keys[n]
	set, _ := a.local.Read(it.key, out)
	switch {
	case set.IsEmpty():
	case a.exchange.peerFull && len(set.Live()) > 0:
		a.notSent()
	case set.Size() > id.LargeBytes && a.sendsLarge():
		a.exchange.large = append(a.exchange.large, difference{key: it.key, push: true})
	default:
		a.pool.ChargeRemote(now.Mono, &a.slot, set.Size())
		it.pushing = true
		a.send(now, firstKeySlot+n, a.exchange.walk.partition, &core.Apply{Key: it.key, Set: set}, out)
		return
	}
	a.endKey(now, n)
}

// fetched merges the peer's set into this node's replica, and sends the result if the peer
// lacks a part of it.
func (a *AntiEntropy) fetched(now core.Now, n int, m *core.ReadReply, out *core.Out) {
	it := &a.exchange.keys[n]
	a.pool.ChargeRemote(now.Mono, &a.slot, m.Set.Size())
	a.exchange.maxFetches = min(a.exchange.maxFetches+1, windowKeys)
	if m.Set.Size() > id.LargeBytes {
		a.exchange.maxFetches = minFetches
	}
	set, _ := a.local.Read(it.key, out)
	peerHasMore := !set.Covers(m.Set)
	if peerHasMore {
		// An exchange repairs both sides. If this node only sent, it would go on lacking the writes that only the peer has.
		switch _, why := a.local.Apply(it.key, m.Set, out); why {
		case 0:
			it.repaired = true
			set, _ = a.local.Read(it.key, out)
		case core.RefusedStorageFull: // the peer may still lack something
			a.notFetched()
		default: // the sets have different data for one dot, so the peer cannot merge them either; Apply has counted the conflict
			a.notSent()
			a.endKey(now, n)
			return
		}
	}
	if m.Set.Covers(set) {
		a.endKey(now, n)
		return
	}
	a.push(now, n, out)
}

// endKey ends the exchange of one key.
func (a *AntiEntropy) endKey(now core.Now, n int) {
	it := &a.exchange.keys[n]
	if it.repaired {
		a.totals.Repaired++
		a.changed = true
		a.exchange.progressed(now)
	}
	*it = keyExchange{}
}
