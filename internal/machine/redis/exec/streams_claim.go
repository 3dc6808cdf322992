package exec

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

const (
	// defaultClaims is the COUNT of XAUTOCLAIM. For each claim it looks at up to entriesPerClaim pending entries.
	defaultClaims   = 100
	entriesPerClaim = 10

	// maxClaims is the highest COUNT that Redis accepts.
	maxClaims = math.MaxInt64 / 16
)

// claim gives pending entries of a group to one consumer.
type claim struct {
	stream
	group, consumerName []byte

	minIdle    int64
	delivered  int64 // the new time of the entries
	deliveries int64 // their new count; negative: it grows by one, unless onlyIDs is set
	onlyIDs    bool

	changed map[kinds.StreamID]kinds.Pending // these are not stored yet
	deleted []kinds.StreamID                 // pending entries that are no longer in the stream
	replies []Reply                          // for the claimed entries
	size    int                              // of these replies
}

func newClaim(k *key, args [][]byte) *claim {
	return &claim{group: args[0], consumerName: args[1], delivered: k.streamTime(), deliveries: -1, changed: map[kinds.StreamID]kinds.Pending{}}
}

// parseClaimNumber returns an integer, or an error line that names it.
func parseClaimNumber(arg []byte, what, command string) (int64, string) {
	return parseAtLeast(arg, math.MinInt64, "ERR Invalid "+what+" argument for "+command)
}

// try claims a pending entry if it is idle, or drops it if its entry is gone. It reports whether it did either.
func (c *claim) try(p kinds.Pending, isNew bool) bool {
	rank, exists := c.Search(p.ID)
	switch {
	case !exists:
		c.deleted = append(c.deleted, p.ID)
		return true
	case !isNew && c.since(p.Delivered) < c.minIdle:
		if p.Delivered > c.streamTime()+id.MaxClockError.Milliseconds() {
			// A clock was far ahead at the delivery. The entry would not become idle until the others have reached that time.
			p.Delivered = c.streamTime()
			c.changed[p.ID] = p
		}
		return false
	case c.deliveries >= 0:
		p.Deliveries = c.deliveries
	case !c.onlyIDs:
		p.Deliveries++
	}
	p.Consumer, p.Delivered = c.consumerName, c.delivered
	c.changed[p.ID] = p

	reply := idReply(p.ID)
	if !c.onlyIDs && c.size <= MaxReplyBytes {
		reply = entryReply(c.Entry(rank))
	}
	c.replies = append(c.replies, reply)
	c.size += reply.Size()
	return true
}

// finish stores the changes, and returns the reply.
func (c *claim) finish(hasChangedGroup bool, reply Reply) Reply {
	if c.size > MaxReplyBytes {
		return TooLargeReply()
	}
	consumer, isKnown := c.consumer(c.group, c.consumerName)
	isSeenAgain := c.since(consumer.Seen) >= seenResolution
	consumer.Seen = c.streamTime()
	if len(c.replies) > 0 {
		consumer.Active = consumer.Seen
	}
	c.PutConsumers(c.group, consumer)
	byID := func(a, b kinds.Pending) int { return a.ID.Compare(b.ID) }
	c.PutPending(c.group, slices.SortedFunc(maps.Values(c.changed), byID)...)
	c.RemovePending(c.group, c.deleted...)
	return c.saveIf(hasChangedGroup || !isKnown || isSeenAgain || len(c.changed)+len(c.deleted) > 0, reply)
}

// parseOptions reads the options of XCLAIM. It returns the values of FORCE and LASTID, or an error line.
func (c *claim) parseOptions(options [][]byte) (isForced bool, lastID kinds.StreamID, line string) {
	for len(options) > 0 && line == "" {
		option := options[0]
		options = options[1:]
		takes := func(name string) bool { return len(options) > 0 && syntax.Is(option, name) }
		switch {
		case syntax.Is(option, "force"):
			isForced = true
			continue
		case syntax.Is(option, "justid"):
			c.onlyIDs = true
			continue
		case takes("idle"):
			c.delivered, line = parseClaimNumber(options[0], "IDLE option", "XCLAIM")
			c.delivered = c.streamTime() - c.delivered
		case takes("time"):
			c.delivered, line = parseClaimNumber(options[0], "TIME option", "XCLAIM")
		case takes("retrycount"):
			c.deliveries, line = parseClaimNumber(options[0], "RETRYCOUNT option", "XCLAIM")
		case takes("lastid"):
			lastID, line = parseID(options[0])
		default:
			return false, lastID, fmt.Sprintf("ERR Unrecognized XCLAIM option '%s'", syntax.Shorten(option))
		}
		options = options[1:]
	}
	if c.delivered < 0 || c.delivered > c.streamTime() { // the client has another clock
		c.delivered = c.streamTime()
	}
	return isForced, lastID, line
}

func xclaim(k *key, args [][]byte) Reply {
	return k.withGroup(args[0], func(s stream, group kinds.Group) Reply {
		c := newClaim(k, args)
		c.stream = s
		var line string
		if c.minIdle, line = parseClaimNumber(args[2], "min-idle-time", "XCLAIM"); line != "" {
			return Error(line)
		}
		ids, _ := parseIDs(args[3:]) // the options follow them
		isForced, lastID, line := c.parseOptions(args[3+len(ids):])
		if line != "" {
			return Error(line)
		}
		for _, id := range ids {
			p, isPending := c.changed[id] // the command may name it twice
			if !isPending {
				p, isPending = s.Pending(c.group, id)
			}
			if _, exists := s.Search(id); !isPending && exists && isForced {
				c.try(kinds.Pending{ID: id, Deliveries: 1}, true)
			} else if isPending {
				c.try(p, false)
			}
		}
		advances := group.LastID.Before(lastID)
		if advances {
			group.LastID = lastID
			s.PutGroup(group)
		}
		return c.finish(advances, Array(c.replies...))
	})
}

// parseAutoOptions reads the arguments of XAUTOCLAIM behind the consumer. It returns the first ID and the count, or an error line.
func (c *claim) parseAutoOptions(args [][]byte) (first kinds.StreamID, n int64, line string) {
	const errCount = "ERR COUNT must be > 0"
	if c.minIdle, line = parseClaimNumber(args[0], "min-idle-time", "XAUTOCLAIM"); line != "" {
		return first, 0, line
	}
	first, line = parseIDBound(args[1], ascending)
	n = defaultClaims
	for i := 2; i < len(args) && line == ""; i++ {
		switch {
		case i+1 < len(args) && syntax.Is(args[i], "count"):
			i++
			if n, line = parseAtLeast(args[i], 1, errCount); n > maxClaims {
				line = errCount
			}
		case syntax.Is(args[i], "justid"):
			c.onlyIDs = true
		default:
			line = syntax.ErrSyntax
		}
	}
	return first, n, line
}

// xautoclaim replies with the ID at which the next call goes on, the claimed entries, and the IDs of those that were gone.
func xautoclaim(k *key, args [][]byte) Reply {
	c := newClaim(k, args)
	first, left, line := c.parseAutoOptions(args[2:])
	if line != "" {
		return Error(line)
	}
	return k.withGroup(args[0], func(s stream, _ kinds.Group) Reply {
		c.stream = s
		var next kinds.StreamID
		looks := left * entriesPerClaim
		for p := range s.PendingFrom(c.group, first) {
			if left == 0 || looks == 0 {
				next = p.ID
				break
			}
			looks--
			if c.try(p, false) {
				left--
			}
		}
		deleted := collect(len(c.deleted), func(i int) Reply { return idReply(c.deleted[i]) })
		return c.finish(false, Array(idReply(next), Array(c.replies...), deleted))
	})
}
