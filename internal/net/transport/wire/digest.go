package wire

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// Upper bounds for the sizes of the parts of a digest, in bytes.
const (
	bucketBytes  = fieldBytes + varintBytes + 2*fixedBytes + fieldBytes
	versionBytes = fieldBytes + fixedBytes + 3*varintBytes
	wantBytes    = 8
	sourceBytes  = 8
)

// maxBuckets limits the buckets of a digest. More buckets than members are never useful.
const maxBuckets = id.MaxMembers

// digest encodes a digest into a message.
func digest(out *peerpb.GossipState, d *core.Digest) {
	out.Buckets = d.Buckets
	for i := range d.Chunk {
		b := &d.Chunk[i]
		out.Chunk = append(out.Chunk, &peerpb.Bucket{Index: b.Index, Who: b.Processes, What: b.Records, Heartbeats: varints(b.Heartbeats)})
	}
	for _, v := range d.Versions {
		out.Versions = append(out.Versions, &peerpb.RecordVersion{
			Member: v.Member, Incarnation: v.Incarnation, Changed: v.Changed, Heartbeat: v.Heartbeat,
		})
	}
}

// varints encodes a list of numbers. It returns an empty slice for an empty list.
func varints(numbers []uint64) []byte {
	if len(numbers) == 0 {
		return nil
	}
	b := make([]byte, 0, 4*len(numbers))
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// numbers is the reverse of varints. It limits the numbers, because one byte in a message
// becomes eight in memory.
func numbers(b []byte) ([]uint64, error) {
	var out []uint64
	for len(b) > 0 {
		if len(out) == id.MaxMembers {
			return nil, fmt.Errorf("a bucket has more than %d heartbeats", id.MaxMembers)
		}
		v, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, errors.New("the heartbeats of a bucket are malformed")
		}
		out = append(out, v)
		b = b[n:]
	}
	return out, nil
}

// digestOf decodes the digest of a message.
func digestOf(in *peerpb.GossipState) (core.Digest, error) {
	out := core.Digest{Buckets: in.GetBuckets()}
	if out.Buckets > maxBuckets || len(in.GetChunk()) > maxBuckets || len(in.GetVersions()) > id.MaxMembers {
		return core.Digest{}, fmt.Errorf("a digest has %d buckets, %d of them in this message, and %d versions; the limit for each is %d",
			out.Buckets, len(in.GetChunk()), len(in.GetVersions()), id.MaxMembers)
	}
	beats := 0
	for _, b := range in.GetChunk() {
		heartbeats, err := numbers(b.Heartbeats)
		if err != nil {
			return core.Digest{}, err
		}
		if beats += len(heartbeats); beats > id.MaxMembers {
			return core.Digest{}, fmt.Errorf("a digest has more than %d heartbeats", id.MaxMembers)
		}
		out.Chunk = append(out.Chunk, core.Bucket{Index: b.Index, Processes: b.Who, Records: b.What, Heartbeats: heartbeats})
	}
	for _, v := range in.GetVersions() {
		out.Versions = append(out.Versions, core.RecordVersion{
			Member: v.Member, Incarnation: v.Incarnation, Changed: v.Changed, Heartbeat: v.Heartbeat,
		})
	}
	return out, nil
}

// wants decodes the list of requested records.
func wants(in *peerpb.GossipState) ([]uint64, error) {
	n := len(in.GetWants())
	if n > id.MaxMembers {
		return nil, fmt.Errorf("%d records are requested; the limit is %d", n, id.MaxMembers)
	}
	if n == 0 {
		return nil, nil
	}
	return in.GetWants(), nil
}

// digestSize returns an upper bound for the size of a digest.
func digestSize(d *core.Digest) int {
	size := varintBytes + len(d.Versions)*versionBytes
	for i := range d.Chunk {
		size += bucketBytes + len(d.Chunk[i].Heartbeats)*binary.MaxVarintLen64
	}
	return size
}
