package exec

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

func groupSubcommands() subcommands {
	return subcommands{
		"create":         {-5, "key group id|$ [MKSTREAM] [ENTRIESREAD count]", createGroup},
		"setid":          {-5, "key group id|$ [ENTRIESREAD count]", setGroupID},
		"destroy":        {4, "key group", destroyGroup},
		"createconsumer": {5, "key group consumer", createConsumer},
		"delconsumer":    {5, "key group consumer", deleteConsumer},
	}
}

const errGroupNeedsKey = "ERR The XGROUP subcommand requires the key to exist. " +
	"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically."

func noSuchGroup(key, group []byte) string {
	return fmt.Sprintf("NOGROUP No such key '%s' or consumer group '%s'", syntax.Shorten(key), syntax.Shorten(group))
}

// take returns the first n items that match.
func take[T any](n int, all iter.Seq[T], matches func(T) bool) (taken []T) {
	for item := range all {
		if len(taken) == n {
			break
		}
		if matches(item) {
			taken = append(taken, item)
		}
	}
	return taken
}

// withGroup calls f with a group of the key's stream.
func (k *key) withGroup(name []byte, f func(stream, kinds.Group) Reply) Reply {
	return k.withStream(func(s stream) Reply {
		group, found := s.Group(name)
		if !found {
			return Error(noSuchGroup(k.name, name))
		}
		return f(s, group)
	})
}

// withGroupOfKey is withGroup with the errors of a subcommand. ifMissing is the line for a missing key.
func (k *key) withGroupOfKey(name []byte, ifMissing string, f func(stream, kinds.Group) Reply) Reply {
	return k.withStream(func(s stream) Reply {
		switch group, found := s.Group(name); {
		case !s.Exists():
			return Error(ifMissing)
		case !found:
			return Error(fmt.Sprintf("NOGROUP No such consumer group '%s' for key name '%s'", syntax.Shorten(name), syntax.Shorten(k.name)))
		default:
			return f(s, group)
		}
	})
}

// consumer returns a consumer, or a new one that is not stored yet.
func (s stream) consumer(group, name []byte) (c kinds.Consumer, isKnown bool) {
	if c, isKnown = s.Consumer(group, name); !isKnown {
		c = kinds.Consumer{Name: name, Seen: s.streamTime(), Active: kinds.Unknown}
	}
	return c, isKnown
}

// since returns the milliseconds since a time of a consumer or pending entry.
func (s stream) since(at int64) int64 { return max(0, s.streamTime()-at) }

// firstID returns the ID of the oldest entry, or the zero ID.
func (s stream) firstID() kinds.StreamID {
	if s.Len() == 0 {
		return kinds.StreamID{}
	}
	return s.Entry(0).ID
}

// hasGapsFrom reports whether XDEL may have removed an entry from an ID on.
func (s stream) hasGapsFrom(id kinds.StreamID) bool {
	return !s.MaxDeleted.IsZero() && s.Len() > 0 && !s.MaxDeleted.Before(id) && !s.MaxDeleted.Before(s.firstID())
}

// addedUpTo returns how many entries were ever added up to an ID. That is kinds.Unknown except at the ends of the stream.
func (s stream) addedUpTo(id kinds.StreamID) int64 {
	first, trimmed := s.firstID(), s.Added-int64(s.Len())
	switch {
	case s.Added == 0:
		return 0
	case id == s.LastID, s.Len() == 0 && id.Before(s.LastID):
		return s.Added
	case s.LastID.Before(id), s.hasGapsFrom(first):
	case id.Before(first):
		return trimmed
	case id == first:
		return trimmed + 1
	}
	return kinds.Unknown
}

// advance notes that a group has got its next entry.
func (s stream) advance(g *kinds.Group, id kinds.StreamID) {
	if g.Read != kinds.Unknown && !g.LastID.Before(s.firstID()) && !s.hasGapsFrom(g.LastID) {
		g.Read++
	} else if s.Added > 0 {
		g.Read = s.addedUpTo(id)
	}
	g.LastID = id
}

// lag returns the number of entries that a group has not got, or null if that is not known.
func (s stream) lag(g kinds.Group) Reply {
	if first := s.firstID(); s.Len() == 0 || g.LastID.Before(first) && s.MaxDeleted.Before(first) {
		return count(s.Len())
	}
	read := g.Read
	if read == kinds.Unknown || s.hasGapsFrom(g.LastID) {
		read = s.addedUpTo(g.LastID)
	}
	if read == kinds.Unknown {
		return Reply{}
	}
	return Integer(s.Added - read)
}

// parseGroupOptions returns the options of XGROUP CREATE or SETID, or an error line.
func parseGroupOptions(subcommand string, options [][]byte) (createsStream bool, read int64, line string) {
	read = kinds.Unknown
	for i := 0; i < len(options) && line == ""; i++ {
		switch {
		case subcommand == "create" && syntax.Is(options[i], "mkstream"):
			createsStream = true
		case i+1 < len(options) && syntax.Is(options[i], "entriesread"):
			i++
			if read, line = parseInteger(options[i]); read < kinds.Unknown {
				line = "ERR value for ENTRIESREAD must be positive or -1"
			}
		default:
			line = wrongSubcommand("xgroup", subcommand)
		}
	}
	return createsStream, read, line
}

func createGroup(k *key, args [][]byte) Reply {
	createsStream, read, line := parseGroupOptions("create", args[2:])
	if line != "" {
		return Error(line)
	}
	return k.withStream(func(s stream) Reply {
		id := s.LastID
		if string(args[1]) != "$" {
			id, line = parseID(args[1])
		}
		switch _, exists := s.Group(args[0]); {
		case !s.Exists() && !createsStream:
			return Error(errGroupNeedsKey)
		case line != "":
			return Error(line)
		case exists:
			return Error("BUSYGROUP Consumer Group name already exists")
		}
		s.PutGroup(kinds.Group{Name: args[0], LastID: id, Read: read})
		return s.save(ok())
	})
}

func setGroupID(k *key, args [][]byte) Reply {
	_, read, line := parseGroupOptions("setid", args[2:])
	if line != "" {
		return Error(line)
	}
	return k.withGroupOfKey(args[0], errGroupNeedsKey, func(s stream, group kinds.Group) Reply {
		switch string(args[1]) {
		case "$":
			group.LastID = s.LastID
		case "-", "+":
			group.LastID, _ = parseIDBound(args[1], ascending)
		default:
			if group.LastID, line = parseID(args[1]); line != "" {
				return Error(line)
			}
		}
		group.Read = read
		s.PutGroup(group)
		return s.save(ok())
	})
}

func destroyGroup(k *key, args [][]byte) Reply {
	if !k.Exists() {
		return Error(errGroupNeedsKey)
	}
	return k.withStream(func(s stream) Reply {
		existed := s.RemoveGroup(args[0])
		return s.saveIf(existed, truth(existed))
	})
}

func createConsumer(k *key, args [][]byte) Reply {
	return k.withGroupOfKey(args[0], errGroupNeedsKey, func(s stream, group kinds.Group) Reply {
		consumer, isKnown := s.consumer(group.Name, args[1])
		s.PutConsumers(group.Name, consumer)
		return s.saveIf(!isKnown, truth(!isKnown))
	})
}

// deleteConsumer replies with the number of the consumer's pending entries, which end with it.
func deleteConsumer(k *key, args [][]byte) Reply {
	return k.withGroupOfKey(args[0], errGroupNeedsKey, func(s stream, group kinds.Group) Reply {
		_, isKnown := s.Consumer(group.Name, args[1])
		var ids []kinds.StreamID
		for _, p := range s.PendingByConsumer(group.Name)[string(args[1])] {
			ids = append(ids, p.ID)
		}
		s.RemoveConsumer(group.Name, args[1])
		return s.saveIf(isKnown, count(s.RemovePending(group.Name, ids...)))
	})
}

func xack(k *key, args [][]byte) Reply {
	return k.withStream(func(s stream) Reply {
		ids, line := parseIDs(args[1:])
		if _, hasGroup := s.Group(args[0]); hasGroup && line != "" {
			return Error(line)
		}
		removed := s.RemovePending(args[0], ids...)
		return s.saveIf(removed > 0, count(removed))
	})
}

// pendingQuery has the arguments of XPENDING behind the group.
type pendingQuery struct {
	minIdle     int64
	first, last kinds.StreamID
	limit       int64
	consumer    [][]byte // none or one
}

func parsePendingQuery(args [][]byte) (q pendingQuery, line string) {
	if len(args) < 3 || len(args) > 6 {
		return q, syntax.ErrSyntax
	}
	if syntax.Is(args[0], "idle") {
		if q.minIdle, line = parseInteger(args[1]); line != "" || len(args) < 5 {
			return q, cmp.Or(line, syntax.ErrSyntax)
		}
		args = args[2:]
	}
	var countLine string
	q.limit, countLine = parseInteger(args[2])
	q.first, q.last, line = parseIDBounds(args[0], args[1])
	q.consumer = args[3:min(4, len(args))]
	return q, cmp.Or(countLine, line)
}

func xpending(k *key, args [][]byte) Reply {
	if len(args) == 1 {
		return k.withGroup(args[0], summarizePending)
	}
	q, line := parsePendingQuery(args[1:])
	if line != "" {
		return Error(line)
	}
	return k.withGroup(args[0], func(s stream, group kinds.Group) Reply {
		found := take(int(min(max(q.limit, 0), math.MaxInt32)), s.PendingFrom(group.Name, q.first), func(p kinds.Pending) bool {
			isOfConsumer := len(q.consumer) == 0 || slices.Equal(p.Consumer, q.consumer[0])
			return isOfConsumer && !q.last.Before(p.ID) && s.since(p.Delivered) >= q.minIdle
		})
		return collect(len(found), func(i int) Reply {
			p := found[i]
			return Array(idReply(p.ID), excerpt(p.Consumer), Integer(s.since(p.Delivered)), Integer(p.Deliveries))
		})
	})
}

// summarizePending is XPENDING without a range.
func summarizePending(s stream, group kinds.Group) Reply {
	all := slices.Collect(s.PendingFrom(group.Name, kinds.StreamID{}))
	if len(all) == 0 {
		return Array(count(0), Reply{}, Reply{}, Reply{Kind: KindNullArray})
	}
	byConsumer := map[string]int{}
	for _, p := range all {
		byConsumer[string(p.Consumer)]++
	}
	counts := Array()
	for _, name := range slices.Sorted(maps.Keys(byConsumer)) {
		counts.Items = append(counts.Items, Array(Bulk([]byte(name)), Bulk([]byte(strconv.Itoa(byConsumer[name])))))
	}
	return Array(count(len(all)), idReply(all[0].ID), idReply(all[len(all)-1].ID), counts)
}
