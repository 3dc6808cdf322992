package exec

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

// seenResolution is the age in milliseconds from which a read that finds nothing stores a new seen time of its consumer. Each such write
// stores the whole stream.
const seenResolution = 1000

// streamRead has the arguments of XREAD or XREADGROUP.
type streamRead struct {
	command         string
	group, consumer []byte // nil without the option GROUP
	limit           int    // of the entries of each stream
	timeout         *time.Duration
	noAck           bool
	keys, ids       [][]byte
}

// parseStreamRead returns the arguments after the name of a command, or an error line.
func parseStreamRead(command string, args [][]byte) (r streamRead, line string) {
	r = streamRead{command: command, limit: math.MaxInt32}
	for len(args) > 0 && r.keys == nil && line == "" {
		args, line = r.parseOption(args[0], args[1:])
	}
	switch {
	case line != "":
	case r.keys == nil:
		line = syntax.ErrSyntax
	case r.isForGroup() && r.group == nil:
		line = "ERR Missing GROUP option for XREADGROUP"
	}
	return r, line
}

func (r *streamRead) isForGroup() bool { return r.command == "xreadgroup" }

// parseOption reads an option, and returns the arguments behind its values or an error line.
func (r *streamRead) parseOption(option []byte, values [][]byte) (rest [][]byte, line string) {
	is := func(name string, least int) bool { return syntax.Is(option, name) && len(values) >= least }
	onlyForGroups := func(name string) string {
		if r.isForGroup() {
			return ""
		}
		return "ERR The " + name + " option is only supported by XREADGROUP. You called XREAD instead."
	}
	switch {
	case is("block", 1):
		r.timeout = new(time.Duration)
		*r.timeout, line = parseMilliseconds(values[0])
		return values[1:], line
	case is("count", 1):
		n, line := parseInteger(values[0])
		if r.limit = math.MaxInt32; n > 0 {
			r.limit = int(min(n, math.MaxInt32))
		}
		return values[1:], line
	case is("group", 2):
		r.group, r.consumer = append([]byte{}, values[0]...), values[1]
		return values[2:], onlyForGroups("GROUP")
	case is("noack", 0):
		r.noAck = true
		return values, onlyForGroups("NOACK")
	case !is("streams", 1):
		return nil, syntax.ErrSyntax
	case len(values)%2 == 0:
		r.keys, r.ids = values[:len(values)/2], values[len(values)/2:]
		return nil, ""
	}
	newest := "$"
	if r.isForGroup() {
		newest = ">"
	}
	return nil, fmt.Sprintf("ERR Unbalanced '%s' list of streams: for each stream key an ID or '%s' must be specified.", r.command, newest)
}

func waitForEntries(command string) waitParser {
	return func(args [][]byte) *Wait {
		r, line := parseStreamRead(command, args)
		if line != "" || r.timeout == nil {
			return nil
		}
		w := &Wait{Keys: Distinct(r.keys), Timeout: *r.timeout}
		if r.isForGroup() {
			w.Rivals = "group " + string(r.group)
		}
		return w
	}
}

// readStreams returns the handler of XREAD or XREADGROUP.
func readStreams(command string) atomicHandler {
	return func(vs *Values, args [][]byte, env Env) Reply {
		r, line := parseStreamRead(command, args)
		if line != "" {
			return Error(line)
		}
		after, failure := r.findStarts(vs, env)
		if after == nil {
			return failure
		}
		undo := vs.markKeys(r.keys, env)
		found, size := Reply{Kind: KindByKey}, 0
		for i, name := range r.keys {
			entries := r.read(vs, i, after[i], env)
			if size += entries.Size(); size > MaxReplyBytes {
				entries = TooLargeReply()
			}
			if entries.Kind == KindError {
				undo()
				return entries
			}
			if entries.Kind == KindArray {
				found.Items = append(found.Items, Array(Bulk(name), entries))
			}
		}
		if len(found.Items) == 0 {
			return env.Try.nothing()
		}
		return found
	}
}

// findStarts returns for each stream the ID behind which the command reads. If it returns none, the command ends with the reply.
func (r *streamRead) findStarts(vs *Values, env Env) (after []kinds.StreamID, failure Reply) {
	if env.Try.hasWaited() && !r.isForGroup() {
		return env.Try.After, Reply{}
	}
	for i, name := range r.keys {
		var id kinds.StreamID
		var hasNews bool
		failure = vs.view(name).withStream(func(s stream) Reply {
			var line string
			if id, line = r.startIn(s, name, r.ids[i]); line != "" {
				return Error(line)
			}
			hasNews = s.RankAfter(id) < s.Len()
			return Reply{}
		})
		if failure.Kind == KindError || hasNews && r.wantsNews(i) && env.Try.yields(name) {
			return nil, failure
		}
		after = append(after, id)
	}
	if env.Try != nil {
		env.Try.After = after
	}
	return after, Reply{}
}

// wantsNews reports whether the command asks one of its streams for entries that the group has not got yet.
func (r *streamRead) wantsNews(i int) bool { return string(r.ids[i]) == ">" }

// startIn returns the ID that an argument stands for, or an error line.
func (r *streamRead) startIn(s stream, name, arg []byte) (id kinds.StreamID, line string) {
	group, hasGroup := s.Group(r.group)
	switch text := string(arg); {
	case r.isForGroup() && !hasGroup:
		return id, noSuchGroup(name, r.group) + " in XREADGROUP with GROUP option"
	case r.isForGroup() && text == "$":
		return id, "ERR The $ ID is meaningless in the context of XREADGROUP: use the ID > for new entries, or another one for the consumer's history"
	case r.isForGroup() && text == ">":
		return group.LastID, ""
	case text == ">":
		return id, "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."
	case text == "$":
		return s.LastID, ""
	}
	return parseID(arg)
}

// read returns an array with the entries of one stream, or null if the reply leaves that stream out.
func (r *streamRead) read(vs *Values, i int, after kinds.StreamID, env Env) Reply {
	if r.isForGroup() {
		return vs.change(r.keys[i], r.command, env, func(k *key, _ [][]byte) Reply {
			return k.withStream(func(s stream) Reply { return r.readInGroup(s, r.wantsNews(i), after) })
		})
	}
	k := vs.view(r.keys[i])
	if k.isNot(kinds.Stream) { // it has got another type during the wait
		return Reply{}
	}
	return k.withStream(func(s stream) Reply {
		first, end := r.ranksAfter(s, after)
		if first == end {
			return Reply{}
		}
		return s.entries(first, end, ascending)
	})
}

// ranksAfter returns the ranks of the entries that the command gets behind an ID.
func (r *streamRead) ranksAfter(s stream, id kinds.StreamID) (first, end int) {
	first = s.RankAfter(id)
	return first, first + min(r.limit, s.Len()-first)
}

// readInGroup is read for XREADGROUP.
func (r *streamRead) readInGroup(s stream, wantsNews bool, after kinds.StreamID) Reply {
	group, _ := s.Group(r.group)
	consumer, isKnown := s.consumer(r.group, r.consumer)
	now := s.streamTime()
	// If a woken consumer stored its time, it would wake the consumers at other nodes, and these would wake it again.
	isSeenAgain := max(now-consumer.Seen, consumer.Seen-now) >= seenResolution && !s.Try.hasWaited()
	consumer.Seen = now

	var reply Reply
	if first, end := r.ranksAfter(s, group.LastID); !wantsNews {
		reply = r.deliverAgain(s, after)
	} else if first < end {
		reply = r.deliver(s, group, first, end)
		if !r.noAck {
			consumer.Active = now
		}
	}
	s.PutConsumers(r.group, consumer)
	return s.saveIf(!isKnown || isSeenAgain || len(reply.Items) > 0, reply)
}

// deliver gives the consumer the entries from one rank up to, but not including, another.
func (r *streamRead) deliver(s stream, group kinds.Group, first, end int) Reply {
	var pending []kinds.Pending
	reply := collect(end-first, func(i int) Reply {
		entry := s.Entry(first + i)
		s.advance(&group, entry.ID)
		pending = append(pending, kinds.Pending{ID: entry.ID, Consumer: r.consumer, Delivered: s.streamTime(), Deliveries: 1})
		return entryReply(entry)
	})
	s.PutGroup(group)
	if !r.noAck {
		s.PutPending(r.group, pending...)
	}
	return reply
}

// deliverAgain gives the consumer its pending entries behind an ID. One that is no longer in the stream has no fields.
func (r *streamRead) deliverAgain(s stream, after kinds.StreamID) Reply {
	first, hasNext := after.Next()
	if !hasNext {
		return Array()
	}
	own := take(r.limit, s.PendingFrom(r.group, first), func(p kinds.Pending) bool { return slices.Equal(p.Consumer, r.consumer) })
	return collect(len(own), func(i int) Reply {
		p := own[i]
		rank, found := s.Search(p.ID)
		if !found {
			return Array(idReply(p.ID), Reply{Kind: KindNullArray})
		}
		p.Delivered = s.streamTime()
		p.Deliveries++
		s.PutPending(r.group, p)
		return entryReply(s.Entry(rank))
	})
}
