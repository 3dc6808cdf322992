package exec

import (
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

func infoSubcommands() subcommands {
	return subcommands{
		"stream":    {-3, "key [FULL [COUNT count]]", describeStream},
		"groups":    {3, "key", describeGroups},
		"consumers": {4, "key group", describeConsumers},
	}
}

// defaultDetails is the COUNT of XINFO STREAM with FULL.
const defaultDetails = 10

// property is a name in a map, with its value.
type property struct {
	name  string
	value Reply
}

// properties returns a map, or the first of its values that aborts.
func properties(all ...property) Reply {
	r := collectPairs(len(all), func(i int) Reply { return Bulk([]byte(all[i].name)) }, func(i int) Reply { return all[i].value })
	if r.Kind == KindPairs {
		r.Kind = KindMap
	}
	return r
}

// each returns an array with a reply for each item.
func each[T any](items []T, reply func(T) Reply) Reply {
	return collect(len(items), func(i int) Reply { return reply(items[i]) })
}

// knownOrNull returns a count, or null for kinds.Unknown.
func knownOrNull(n int64) Reply {
	if n == kinds.Unknown {
		return Reply{}
	}
	return Integer(n)
}

func describeConsumers(k *key, args [][]byte) Reply {
	return k.withGroupOfKey(args[0], errNoKey, func(s stream, group kinds.Group) Reply {
		pending := s.PendingByConsumer(group.Name)
		return each(slices.Collect(s.Consumers(group.Name)), func(c kinds.Consumer) Reply {
			inactive := int64(kinds.Unknown)
			if c.Active != kinds.Unknown {
				inactive = s.since(c.Active)
			}
			return properties(
				property{"name", excerpt(c.Name)},
				property{"pending", count(len(pending[string(c.Name)]))},
				property{"idle", Integer(s.since(c.Seen))},
				property{"inactive", Integer(inactive)},
			)
		})
	})
}

func describeGroups(k *key, _ [][]byte) Reply {
	if !k.Exists() {
		return Error(errNoKey)
	}
	return k.withStream(func(s stream) Reply {
		return each(slices.Collect(s.Groups()), func(g kinds.Group) Reply {
			return properties(
				property{"name", excerpt(g.Name)},
				property{"consumers", count(len(slices.Collect(s.Consumers(g.Name))))},
				property{"pending", count(s.CountPending(g.Name))},
				property{"last-delivered-id", idReply(g.LastID)},
				property{"entries-read", knownOrNull(g.Read)},
				property{"lag", s.lag(g)},
			)
		})
	})
}

// parseDetails returns how many entries of each kind XINFO STREAM lists with the option FULL, or an error line.
func parseDetails(options [][]byte) (limit int, line string) {
	hasCount := len(options) == 3 && syntax.Is(options[1], "count")
	if !syntax.Is(options[0], "full") || len(options) > 1 && !hasCount {
		return 0, wrongSubcommand("xinfo", "stream")
	}
	n := int64(defaultDetails)
	if hasCount {
		n, line = parseInteger(options[2])
	}
	switch {
	case n < 0:
		return defaultDetails, line
	case n == 0:
		return math.MaxInt32, line
	}
	return int(min(n, math.MaxInt32)), line
}

func describeStream(k *key, options [][]byte) Reply {
	if !k.Exists() {
		return Error(errNoKey)
	}
	return k.withStream(func(s stream) Reply {
		length, groups := s.Len(), slices.Collect(s.Groups())
		head := []property{
			{"length", count(length)},
			{"radix-tree-keys", count(0)}, // clients expect these two, but there is no such tree
			{"radix-tree-nodes", count(0)},
			{"last-generated-id", idReply(s.LastID)},
			{"max-deleted-entry-id", idReply(s.MaxDeleted)},
			{"entries-added", Integer(s.Added)},
			{"recorded-first-entry-id", idReply(s.firstID())},
		}
		if len(options) == 0 {
			var first, last Reply
			if length > 0 {
				first, last = entryReply(s.Entry(0)), entryReply(s.Entry(length-1))
			}
			return properties(append(head, property{"groups", count(len(groups))}, property{"first-entry", first}, property{"last-entry", last})...)
		}
		limit, line := parseDetails(options)
		if line != "" {
			return Error(line)
		}
		details := each(groups, func(g kinds.Group) Reply { return s.describeGroup(g, limit) })
		return properties(append(head, property{"entries", s.entries(0, min(limit, length), ascending)}, property{"groups", details})...)
	})
}

// describeGroup returns a group for the option FULL, with at most limit entries in each list of pending ones.
func (s stream) describeGroup(g kinds.Group, limit int) Reply {
	byConsumer := s.PendingByConsumer(g.Name)
	consumers := each(slices.Collect(s.Consumers(g.Name)), func(c kinds.Consumer) Reply {
		own := byConsumer[string(c.Name)]
		return properties(
			property{"name", excerpt(c.Name)},
			property{"seen-time", Integer(c.Seen)},
			property{"active-time", Integer(c.Active)},
			property{"pel-count", count(len(own))},
			property{"pending", each(own[:min(limit, len(own))], func(p kinds.Pending) Reply {
				return Array(idReply(p.ID), Integer(p.Delivered), Integer(p.Deliveries))
			})},
		)
	})
	first := take(limit, s.PendingFrom(g.Name, kinds.StreamID{}), func(kinds.Pending) bool { return true })
	return properties(
		property{"name", excerpt(g.Name)},
		property{"last-delivered-id", idReply(g.LastID)},
		property{"entries-read", knownOrNull(g.Read)},
		property{"lag", s.lag(g)},
		property{"pel-count", count(s.CountPending(g.Name))},
		property{"pending", each(first, func(p kinds.Pending) Reply {
			return Array(idReply(p.ID), excerpt(p.Consumer), Integer(p.Delivered), Integer(p.Deliveries))
		})},
		property{"consumers", consumers},
	)
}
