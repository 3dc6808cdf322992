package guarded

import (
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// A request asks the next node if one has not answered within three times the usual time, between these limits. A
	// repeat does no harm, so this is how long callers pause when the first owner of their key fails.
	minPatience = 60 * time.Millisecond
	maxPatience = time.Second

	// tripsPerRequest is the number of round trips that a forwarded write may need.
	tripsPerRequest = 4

	// forgetAfter is the time after which a slow request says nothing about the next one.
	forgetAfter = 5 * time.Second
)

// usualTime is for how long the requests of a shard have run lately.
type usualTime struct {
	mean time.Duration
	at   time.Duration // Mono of the latest request
}

// add counts a request that has ended.
func (u *usualTime) add(now core.Now, took time.Duration) {
	change := min(took, maxPatience) - u.mean
	weight := 1.0 / 16
	if change < 0 {
		// Otherwise a shard with few requests would wait long for a failed proposer minutes after a slow period.
		weight = max(weight, min(float64(now.Mono-u.at)/float64(forgetAfter), 1))
	}
	u.mean += time.Duration(weight * float64(change))
	u.at = now.Mono
}

// patience returns for how long the request waits for a peer.
func (r *request) patience(now core.Now, n id.Node) time.Duration {
	peer, _ := r.m.view.Peer(n)
	limit := maxPatience
	if now.Mono-r.m.usual.at > forgetAfter {
		// The cluster may have become fast since the latest request.
		limit = min(limit, r.m.config.PeerTimeout)
	}
	work := max(minPatience, min(3*r.m.usual.mean, limit)) + peercall.Transfer(r.Size(), 0)
	if now.Mono < r.m.busyUntil {
		// A large value stalls the proposer for a moment. The next owner would be no faster, and their rounds would compete.
		work = max(work, r.m.config.PeerTimeout)
	}
	// Even a proposer in this datacentre waits for distant owners. If the request went on too early, two proposers would compete.
	trips := peer.Trip + tripsPerRequest*r.m.longestTrip(r.partition)
	half := (r.Deadline - now.Mono) / 2
	if work+trips > half && r.m.hasNearMajority(r.partition, n, half/tripsPerRequest) {
		// One distant or cut-off owner must not use up the request's time, if the other owners can decide in the rest of it.
		return max(work, half)
	}
	return work + trips
}

// waitsForNeededOwner reports whether the request still waits for a slow proposer without which the key has no majority, and then
// pings it.
func (r *request) waitsForNeededOwner(now core.Now, out *core.Out) bool {
	m := r.m
	until := r.askedAt + min(m.config.PeerTimeout, (r.Deadline-r.askedAt)/2) // the message may be lost, so time must remain for a repeat
	if len(r.asked) == 0 || now.Mono >= until {
		return false
	}
	proposer := r.asked[len(r.asked)-1]
	if !m.isAlive(proposer) || m.hasNearMajority(r.partition, proposer, core.Never) {
		return false
	}
	// A second proposer would wait for the same slow disks. The two would then outbid each other, and each try needs further syncs.
	m.contact(proposer).ping(now, r.key, out)
	m.wakeAt(&r.ticket, until)
	return true
}

// hasNearMajority reports whether a majority of a partition's owners is within a round trip of this node, not counting one peer.
func (m *Machine) hasNearMajority(p ring.Partition, except id.Node, trip time.Duration) bool {
	owners := m.ownersOf(p)
	near := countFunc(owners, func(n id.Node) bool {
		peer, reached := m.reach(n)
		return n != except && reached && peer.Trip <= trip
	})
	return 2*near > len(owners)
}

// endPatience wakes the requests that wait for a peer which has become silent.
func (m *Machine) endPatience(now core.Now, silent id.Node) {
	for _, task := range slices.Sorted(maps.Keys(m.tasks)) {
		// Without a majority the request would fail, although the peer may still answer.
		if r, ok := m.tasks[task].(*request); ok && r.awaits(silent) && m.reachesMajority(r.partition) {
			m.wakeAt(&r.ticket, now.Mono)
		}
	}
}
