package wire

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// MaxBatchEnvelopes limits the envelopes of one message. More envelopes would hardly
	// reduce the cost of each one, and increase the latency.
	MaxBatchEnvelopes = 1024

	// MaxBatchBytes limits a message with several envelopes. 1 MiB takes some milliseconds
	// even on a slow link, so small envelopes do not wait long for the rest of their batch.
	MaxBatchBytes = 1 << 20

	// MaxUnsplitBytes limits the Size of an envelope that is sent in a batch. A larger one is
	// split into parts, so that it does not delay others.
	MaxUnsplitBytes = 256 << 10

	// MaxEnvelopeBytes limits the Size of an envelope. It is enough for the largest sibling
	// set, which merges create if the largest number of owners were separated and each
	// accepted as much as clients may write. It has space for one more such set, for
	// fallbacks or the rest of a chunk.
	MaxEnvelopeBytes = (ring.MaxReplicas + 1) * id.MaxSetBytes

	// MaxSplitBytes limits the message with such an envelope, which is sent in parts.
	MaxSplitBytes = MaxEnvelopeBytes + headerBytes

	// MaxAddrBytes limits an address: a host name of 253 bytes, brackets, a colon and a
	// port.
	MaxAddrBytes = 253 + 2 + 1 + 5

	// maxElements limits the items and member records of one message. The shortest ones
	// need a few bytes in a message and hundreds in memory. MaxBatchBytes has no space for
	// more valid ones.
	maxElements = 1 << 15

	// maxReplicas limits the numbers of replicas in a request or a reply.
	maxReplicas = id.MaxMembers
)

// Upper bounds for encoded lengths, in bytes. A field has a tag of at most 2 bytes. A
// string or a message also has a length of at most 5 bytes.
const (
	fieldBytes    = 2 + 5
	varintBytes   = 2 + 10
	fixedBytes    = 2 + 8
	headerBytes   = 2*(fieldBytes+id.MaxNodeBytes) + 2*fixedBytes
	envelopeBytes = fieldBytes + 2*fixedBytes + 4*varintBytes + fixedBytes + fieldBytes + fieldBytes + traceBytes + flagBytes
	memberBytes   = fieldBytes + 4*fieldBytes + 7*fixedBytes + 11*varintBytes + flagBytes
	ballotBytes   = fieldBytes + varintBytes + fixedBytes
	resultBytes   = fieldBytes + 5*varintBytes + 2*fieldBytes + fixedBytes
	forwardBytes  = 2*fixedBytes + 5*varintBytes + 3*fieldBytes + fieldBytes + 5*varintBytes + 2*flagBytes + fixedBytes + fieldBytes + len(version.WriteID{})

	// clockEntryBytes is the bound for an entry of a clock or a single dot, whose actor has
	// the longest node ID.
	clockEntryBytes = 1 + id.MaxNodeBytes + 8 + 10 + 10
	clockBytes      = 1 + 2*10
	layoutBytes     = fieldBytes + 1 + 1 + 4*10 + 8 + 10 + 8
	ringMemberBytes = 3 * 10
	ownerBytes      = 2
	flagBytes       = 2 // for a bool or a small enum
	indexBytes      = 2 // for an index below core.MaxRemovalKeys
)

// Size returns a close upper bound for the size of e in a message. Outboxes count this
// size.
func Size(e *core.Envelope) int {
	return envelopeBytes + messageSize(e.Msg) + rowBitsSize(e.Msg)
}

func messageSize(m core.Message) int {
	switch m := m.(type) {
	case *core.Apply:
		return 2*fieldBytes + m.Key.Len() + m.Set.Size() + m.Summary.Size() + flagBytes + fixedBytes
	case *core.Relay:
		return 2*fieldBytes + m.Key.Len() + m.Set.Size() + m.Summary.Size() + fixedBytes
	case *core.Hint:
		return 3*fieldBytes + m.Key.Len() + m.Set.Size() + len(m.Owner)
	case *core.Read:
		return 3*fieldBytes + m.Key.Len() + 2*flagBytes + len(m.Write) + 2*varintBytes + 8*len(m.Names) + optionalClockSize(m.Since)
	case *core.ReadReply:
		return fieldBytes + m.Set.Size() + m.Summary.Size() + 2*flagBytes + 3*varintBytes + optionalClockSize(m.Replaced)
	case *core.Applied:
		return flagBytes + varintBytes
	case *core.Forward:
		return forwardBytes + m.Key.Len() + m.Size() + clockSize(m.Context) + fieldBytes + len(m.Counts)
	case *core.Forwarded:
		return resultSize(&m.Result) + varintBytes
	case *core.Pull:
		return varintBytes + fixedBytes + 4*fieldBytes + m.After.Len() + m.Until.Len() + 8*len(m.Known) + flagBytes + treeHashBytes
	case *core.PullReply:
		return 3*varintBytes + fieldBytes + m.Through.Len() + itemsSize(m.Items)
	case *core.Slice:
		return itemsSize(m.Items)
	case *core.List:
		return 3*fieldBytes + 4*varintBytes + flagBytes + m.After.Len() + len(m.Prefix) + treeHashBytes + rowRangeSize(m.Rows)
	case *core.Listed:
		return 3*varintBytes + fieldBytes + m.Through.Len() + itemsSize(m.Items)
	case *core.Gossip:
		return stateSize(m.State)
	case *core.GossipReply:
		return stateSize(m.State)
	case *core.Track:
		return 2*fixedBytes + 2*flagBytes + varintBytes + silentSize(m.Silent)
	case *core.Poll:
		return fixedBytes + silentSize(m.Silent) + keyDigestsSize(m.Keys)
	case *core.Polled:
		return 2*varintBytes + itemsSize(m.Copies) + exceptSize(m.Except)
	case *core.Trim:
		return fixedBytes + keyDigestsSize(m.Keys)
	case *core.Tracked:
		return fixedBytes + 2*varintBytes + flagBytes + fieldBytes + len(m.Changed)
	case *core.Confirm:
		return 2*varintBytes + fixedBytes + keyDigestsSize(m.Keys)
	case *core.Forget:
		return varintBytes + fixedBytes + keyDigestsSize(m.Keys)
	case *core.Confirmed:
		return exceptSize(m.Except)
	case *core.Forgotten:
		return exceptSize(m.Except)
	case *core.Refused:
		return 3 * varintBytes
	case *core.Published:
		return 3*varintBytes + flagBytes + fieldBytes + m.Size()
	case *core.Vote:
		return ballotBytes + decisionsSize(&m.Question.Base) + decisionsSize(&m.Question.Value)
	case *core.Voted:
		return 3*ballotBytes + 2*varintBytes + decisionsSize(&m.Answer.Value) + decisionsSize(&m.Answer.Decided)
	}
	return treeSize(m) + guardedSize(m) + watchSize(m) + barrierSize(m) + scriptSize(m) + redisClientsSize(m)
}

func optionalClockSize(c *version.Clock) int {
	if c == nil {
		return 0
	}
	return fieldBytes + clockSize(*c)
}

func resultSize(r *clientop.Result) int {
	size := resultBytes + r.Set.Size() + clockSize(r.Context)
	if r.Found != nil {
		const longerLengths = 1 + 3 // of a name and a value; Snapshot.Size counts one byte for each
		size += fieldBytes + varintBytes + r.Found.Size() + longerLengths*len(r.Found.Fields)
	}
	return size
}

func clockSize(c version.Clock) int { return clockBytes + c.Len()*clockEntryBytes + c.CutsSize() }

func itemsSize(items []clientop.Item) int {
	size := 0
	for i := range items {
		size += 3*fieldBytes + items[i].Key.Len() + items[i].Set.Size()
	}
	return size
}

func keyDigestsSize(keys []core.KeyDigest) int {
	size := 0
	for i := range keys {
		size += 3*fieldBytes + fixedBytes + keys[i].Key.Len() + clockSize(keys[i].Clock)
	}
	return size
}

func silentSize(silent []id.Node) int {
	size := 0
	for _, n := range silent {
		size += fieldBytes + len(n)
	}
	return size
}

// exceptSize returns the bound for a packed list of indexes below core.MaxRemovalKeys.
func exceptSize(except []uint32) int { return fieldBytes + indexBytes*len(except) }

func stateSize(s core.GossipState) int {
	size := 3*fieldBytes + 3*fixedBytes + 4*varintBytes + decisionsSize(&s.Decisions) + len(s.Refusal)
	size += fieldBytes + len(s.DatacentreID) + lineSize(s.Line)
	for i := range s.Datacentres {
		size += 3*fieldBytes + fixedBytes + 2*varintBytes + len(s.Datacentres[i].ID) + lineSize(s.Datacentres[i].Line)
	}
	for i := range s.Members {
		m := &s.Members[i]
		size += memberBytes + len(m.ID) + len(m.Addr) + len(m.Zone) + len(m.Datacentre) + fieldBytes + len(m.HomeID)
		size += fieldBytes + len(m.Fill.WaitsFor)
		if m.CacheLimits != "" {
			size += fieldBytes + len(m.CacheLimits)
		}
		if m.RedisDatabase0 != 0 {
			size += varintBytes
		}
		if m.Undelivered.Known {
			size += fieldBytes + core.MaxUndeliveredBytes
		}
		if m.IP != "" {
			size += fieldBytes + len(m.IP)
		}
		if m.Redis != (core.RedisOffer{}) {
			size += 2*fieldBytes + len(m.Redis.Addr) + len(m.Redis.SentinelAddr) + 4*varintBytes
		}
	}
	for _, l := range s.Layouts.Live {
		size += layoutSize(l)
	}
	return size + digestSize(&s.Digest) + 2*fieldBytes + len(s.Wants)*wantBytes + len(s.Sources)*sourceBytes
}

func layoutSize(l *ring.Layout) int {
	size := layoutBytes + l.Partitions()*l.OwnerCount()*ownerBytes
	for _, m := range l.Members() {
		size += ringMemberBytes + len(m.ID) + len(m.Zone)
	}
	return size
}
