package roster

import (
	"math/bits"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// maxRecordBytes limits the records of a message. About a hundred records fit, and
	// the next messages have the others.
	maxRecordBytes = 16 << 10

	// recordBytes is the maximum encoded size of a record without its strings.
	recordBytes = 241
	// offerBytes is the same for its core.RedisOffer, if it has one.
	offerBytes = 33

	// minUpdateSends is how often a node sends a new record in the smallest cluster. See
	// updateSends.
	minUpdateSends = 2
)

// AppendRecords appends the records of the given members, as many as fit into a message.
// It starts with a random one, so that each record is sent at some time.
func (r *Roster) AppendRecords(members []core.Member, add []*core.Member) []core.Member {
	size := 0
	for i := range members {
		size += recordSize(&members[i])
	}
	first := 0
	if len(add) > 1 {
		first = r.rng.IntN(len(add))
	}
	for n := range add {
		rec := add[(first+n)%len(add)]
		if rec == &r.Self {
			continue // the message has this node's own record already
		}
		if size += recordSize(rec); size > maxRecordBytes {
			break
		}
		members = append(members, *rec)
	}
	return members
}

// recordSize returns the maximum encoded size of a record.
func recordSize(rec *core.Member) int {
	size := recordBytes + len(rec.ID) + len(rec.Addr) + len(rec.Zone) + len(rec.Datacentre) + len(rec.HomeID) + len(rec.Fill.WaitsFor)
	for _, optional := range []string{rec.CacheLimits, rec.IP} {
		if optional != "" {
			const tagAndLength = 4
			size += tagAndLength + len(optional)
		}
	}
	if hints := rec.Undelivered.Encode(); hints != nil {
		const tagAndLength = 3
		size += tagAndLength + len(hints)
	}
	if rec.RedisDatabase0 != 0 {
		const tagAndNumber = 3
		size += tagAndNumber
	}
	if rec.Redis != (core.RedisOffer{}) {
		size += offerBytes + len(rec.Redis.Addr) + len(rec.Redis.SentinelAddr)
	}
	return size
}

// updateSends returns how often a node sends a new record as an update. Each message to a
// random member roughly doubles the number of members that know the record. So half of
// the logarithm of the cluster's size is enough, and digests find the members that were
// missed.
func updateSends(members int) int { return minUpdateSends + bits.Len(uint(members))/2 }

// AppendForJoiner appends as many records as fit into a message, and first that of the joiner's
// previous instance.
func (r *Roster) AppendForJoiner(members []core.Member, joiner id.Node) []core.Member {
	others := make([]*core.Member, 0, len(r.byHash))
	for _, p := range r.byHash {
		if p.record.ID == joiner {
			members = append(members, *p.record)
		} else {
			others = append(others, p.record)
		}
	}
	return r.AppendRecords(members, others)
}

// queueUpdate adds a peer to the updates, or restarts its count.
func (r *Roster) queueUpdate(p *Peer) {
	if p.sendsLeft == 0 {
		r.updates = append(r.updates, p)
	}
	p.sendsLeft = updateSends(len(r.Peers) + 1)
}

// AppendUpdates appends the records of the updates that fit. It removes those that have
// been sent often enough.
func (r *Roster) AppendUpdates(members []core.Member) []core.Member {
	updates := make([]*core.Member, len(r.updates))
	for i, p := range r.updates {
		updates[i] = &p.Record
	}
	before := len(members)
	members = r.AppendRecords(members, updates)
	for _, rec := range members[before:] {
		if p, ok := r.Peer(rec.ID); ok {
			p.sendsLeft--
		}
	}
	r.updates = slices.DeleteFunc(r.updates, func(p *Peer) bool { return p.sendsLeft == 0 })
	return members
}
