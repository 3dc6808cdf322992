package roster

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// bucketMembers is the approximate number of members in a bucket. With more, a
	// difference would list many equal records. With fewer, the hashes would take more
	// bytes per member.
	bucketMembers = 32

	// maxBuckets is the number of buckets in the largest cluster.
	maxBuckets = id.MaxMembers / bucketMembers

	// maxDigestBytes is the approximate size limit of a message's digest. About 300
	// members fit into it. Each message continues with the next bucket, so the messages
	// of one round cover the largest cluster once.
	maxDigestBytes = 1536

	// bucketBytes is the approximate encoded size of a bucket without its heartbeats.
	bucketBytes = 28
	// heartbeatBytes is the encoded size of a heartbeat from the fourth week to the
	// eighth year of a node with one round per second. Younger heartbeats are shorter,
	// but count the same, so that the age of a cluster does not change how fast records
	// spread.
	heartbeatBytes = 4

	// maxVersions limits the versions in a reply. The next round finds the remaining
	// differences.
	maxVersions = 256
)

// hashedMember is a member with the hash of its ID. health is nil for this node.
type hashedMember struct {
	hash   uint64
	record *core.Member
	health *health.Peer
}

// HashID returns the hash by which digests name a member.
func HashID(n id.Node) uint64 { return xxhash.Sum64String(string(n)) }

func (p *Peer) hashed() hashedMember { return hashedMember{HashID(p.Record.ID), &p.Record, p.Health} }

// sortByHash fills byHash with all members.
func (r *Roster) sortByHash() {
	r.byHash = append(r.byHash[:0], hashedMember{hash: HashID(r.Self.ID), record: &r.Self})
	for _, p := range r.Peers {
		r.byHash = append(r.byHash, p.hashed())
	}
	slices.SortStableFunc(r.byHash, func(a, b hashedMember) int { return cmp.Compare(a.hash, b.hash) })
}

// hashIndex returns the index of a hash in byHash, or the index at which to insert it.
func (r *Roster) hashIndex(hash uint64) int {
	i, _ := slices.BinarySearchFunc(r.byHash, hash, func(p hashedMember, hash uint64) int { return cmp.Compare(p.hash, hash) })
	return i
}

// bucketCount returns the number of buckets for a cluster of this size.
func bucketCount(members int) uint32 {
	return min(uint32(1)<<bits.Len32(uint32(members-1)/bucketMembers), maxBuckets)
}

// bucket returns the members of one bucket.
func (r *Roster) bucket(buckets, index uint32) []hashedMember {
	width := 64 - bits.Len32(buckets-1)
	first, end := r.hashIndex(uint64(index)<<width), len(r.byHash)
	if index+1 < buckets {
		end = r.hashIndex(uint64(index+1) << width)
	}
	return r.byHash[first:end]
}

// bucketHashes returns the two hashes of a bucket: of the members' identities and of
// their records. Each is a sum over the members, so that members with equal ID hashes may
// be in any order.
func bucketHashes(members []hashedMember) (who, what uint64) {
	for _, p := range members {
		rec := p.record
		w := mix(mix(p.hash^rec.Start) + rec.Incarnation)
		who += w
		what += mix(w + rec.Changed)
	}
	return who, what
}

// mix is a 64-bit hash function, the finalizer of splitmix64.
func mix(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}

// Digest returns the digest of the next buckets, as many as fit. With whole it returns an
// empty digest unless all buckets fit.
func (r *Roster) Digest(whole bool) core.Digest {
	d := core.Digest{Buckets: bucketCount(len(r.byHash))}
	firstBucket, size := r.nextBucket, 0
	for range d.Buckets {
		b := core.Bucket{Index: r.nextBucket % d.Buckets}
		members := r.bucket(d.Buckets, b.Index)
		size += bucketBytes + len(members)*heartbeatBytes
		if size > maxDigestBytes && len(d.Chunk) > 0 {
			break
		}
		b.Processes, b.Records = bucketHashes(members)
		b.Heartbeats = make([]uint64, len(members))
		for i, p := range members {
			b.Heartbeats[i] = p.record.Heartbeat
		}
		d.Chunk = append(d.Chunk, b)
		r.nextBucket++
	}
	if whole && len(d.Chunk) < int(d.Buckets) {
		r.nextBucket = firstBucket
		return core.Digest{}
	}
	return d
}

// AnswerDigest takes the newer heartbeats of a peer's digest. It returns the heartbeats
// that are newer here, and the versions of the records in buckets that differ.
func (r *Roster) AnswerDigest(now core.Now, theirs *core.Digest) core.Digest {
	if !r.validDigest(theirs) {
		return core.Digest{}
	}
	answer := core.Digest{Buckets: theirs.Buckets}
	for i := range theirs.Chunk {
		b := &theirs.Chunk[i]
		members := r.bucket(theirs.Buckets, b.Index)
		who, what := bucketHashes(members)
		a := core.Bucket{Index: b.Index, Processes: who}
		if who == b.Processes {
			a.Heartbeats = r.mergeHeartbeats(now, members, b.Heartbeats)
		}
		if what != b.Records && len(answer.Versions)+len(members) <= maxVersions {
			a.Records = what | 1 // must not be 0
			for _, p := range members {
				rec := p.record
				answer.Versions = append(answer.Versions, core.RecordVersion{
					Member: p.hash, Incarnation: rec.Incarnation, Changed: rec.Changed, Heartbeat: rec.Heartbeat,
				})
			}
		}
		if a.Records != 0 || len(a.Heartbeats) > 0 {
			answer.Chunk = append(answer.Chunk, a)
		}
	}
	return answer
}

// validDigest reports whether the numbers in a digest fit together. The decoder does not
// check this. The result is false for an empty digest.
func (r *Roster) validDigest(d *core.Digest) bool {
	ok := bits.OnesCount32(d.Buckets) <= 1 && d.Buckets <= maxBuckets && len(d.Chunk) <= int(d.Buckets)
	for i := range d.Chunk {
		ok = ok && d.Chunk[i].Index < d.Buckets
	}
	if !ok {
		r.counters.Invalid++
	}
	return ok && d.Buckets > 0
}

// mergeHeartbeats takes the newer heartbeats of a bucket that has the same members here.
// It returns the heartbeats that are newer here, with 0 for all others, or nil.
func (r *Roster) mergeHeartbeats(now core.Now, members []hashedMember, theirs []uint64) []uint64 {
	if len(members) != len(theirs) {
		return nil
	}
	var newer []uint64
	for i, p := range members {
		mine := p.record.Heartbeat
		switch {
		case mine > theirs[i]:
			if newer == nil {
				newer = make([]uint64, len(members))
			}
			newer[i] = mine
		case mine < theirs[i]:
			r.setHeartbeat(now, p, theirs[i])
		}
	}
	return newer
}

// setHeartbeat takes a newer heartbeat of a member whose record has not changed. If peers
// know a newer heartbeat of this node itself, the machine was reset to an earlier
// snapshot. The node continues above that heartbeat, or peers would ignore its own.
func (r *Roster) setHeartbeat(now core.Now, p hashedMember, heartbeat uint64) {
	rec := p.record
	if topology.TooFarAhead(heartbeat, rec.Heartbeat) {
		r.counters.Invalid++
		return
	}
	rec.Heartbeat = heartbeat
	if p.health != nil {
		r.health.Heartbeat(now, p.health)
	}
}

// HandleDigestAnswer handles the answer to a digest. It returns the records that are newer
// here, and the ID hashes of those that are newer there.
func (r *Roster) HandleDigestAnswer(now core.Now, theirs *core.Digest) (toSend []*core.Member, toRequest []uint64) {
	if theirs.Buckets == 0 || !r.validDigest(theirs) {
		return nil, nil
	}
	versions := slices.SortedFunc(slices.Values(theirs.Versions), func(a, b core.RecordVersion) int { return cmp.Compare(a.Member, b.Member) })
	for i := range theirs.Chunk {
		b := &theirs.Chunk[i]
		members := r.bucket(theirs.Buckets, b.Index)
		if who, _ := bucketHashes(members); who == b.Processes {
			r.mergeHeartbeats(now, members, b.Heartbeats)
		}
		if b.Records == 0 {
			continue
		}
		for _, p := range members {
			if v, ok := versionOf(versions, p.hash); !ok || p.record.Newer(core.Member{Incarnation: v.Incarnation, Changed: v.Changed}) {
				toSend = append(toSend, p.record)
			}
		}
	}
	return toSend, r.olderRecords(now, versions)
}

func versionOf(versions []core.RecordVersion, hash uint64) (core.RecordVersion, bool) {
	i, ok := slices.BinarySearchFunc(versions, hash, func(v core.RecordVersion, hash uint64) int { return cmp.Compare(v.Member, hash) })
	if !ok {
		return core.RecordVersion{}, false
	}
	return versions[i], true
}

// olderRecords returns the ID hashes of the members whose records are older here than the
// given versions, or unknown. It takes the heartbeats of the other members.
func (r *Roster) olderRecords(now core.Now, versions []core.RecordVersion) []uint64 {
	var older []uint64
	for _, v := range versions[:min(len(versions), maxVersions)] {
		theirs := core.Member{Incarnation: v.Incarnation, Changed: v.Changed}
		i := r.hashIndex(v.Member)
		if i == len(r.byHash) || r.byHash[i].hash != v.Member {
			older = append(older, v.Member)
			continue
		}
		p := r.byHash[i]
		switch rec := p.record; {
		case p.health == nil && r.Duplicate != nil && v.Incarnation == r.Duplicate.Incarnation:
			if v.Heartbeat > r.Duplicate.Heartbeat {
				r.Duplicate.Heartbeat, r.duplicateSeen = v.Heartbeat, now.Mono
			}
		case theirs.Newer(*rec):
			older = append(older, v.Member)
		case v.Incarnation == rec.Incarnation && v.Changed == rec.Changed && v.Heartbeat > rec.Heartbeat:
			r.setHeartbeat(now, p, v.Heartbeat)
		}
	}
	return older
}

// Requested returns the members that a peer has requested by their ID hashes.
func (r *Roster) Requested(hashes []uint64) []*core.Member {
	var found []*core.Member
	for _, hash := range hashes[:min(len(hashes), maxVersions)] {
		for i := r.hashIndex(hash); i < len(r.byHash) && r.byHash[i].hash == hash; i++ {
			found = append(found, r.byHash[i].record)
		}
	}
	return found
}
