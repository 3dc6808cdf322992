package redis

import (
	"fmt"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// A listing can take seconds, during which a script must not keep others from its keys. So the first run that calls KEYS or SCAN is
// discarded. The call then lists the keys, and all its further runs get that listing.

// maxScriptListings limits the different patterns of one call.
const maxScriptListings = 1024

// keyFilter says which keys a listing has.
type keyFilter struct{ pattern, ofType string }

// scriptListings has the listings of a call.
type scriptListings struct {
	found  map[keyFilter][][]byte // in the order of their cursors
	wanted []keyFilter            // they are in found without keys, and not listed yet
	failed bool
}

// list is exec.Effects.List.
func (e *effects) list(args [][]byte) (reply exec.Reply, isListed bool) {
	q, line := scanQuery{pattern: args[1]}, ""
	isScan := syntax.Is(args[0], "scan")
	if isScan {
		q, line = parseScan(args)
	}
	t := e.call.session
	if line != "" {
		return exec.Error(line), true
	}
	if err := rules.CheckAccess(t.ctx, e.access, t.server.needs.list.In(e.call.database), string(syntax.LiteralPrefix(q.pattern))); err != nil {
		return exec.Error(refusalOf(err)), true
	}
	keys, isListed := e.listings.get(keyFilter{string(q.pattern), q.ofType})
	switch {
	case e.listings.failed:
		return exec.Abort("ERR the keys could not be listed"), true // the call has the cause
	case len(e.listings.found) > maxScriptListings:
		e.Refuse("eval", refusal.Limit)
		return exec.Abort(fmt.Sprintf("ERR a script can list the keys for at most %d patterns", maxScriptListings)), true
	case !isScan:
		return keysReply(keys), isListed
	}
	// Each call of the script lists all keys, so small pages would only make it slower.
	page, next := cut(keys[len(before(keys, q.cursor)):], max(q.count, defaultCount))
	return exec.Array(exec.Bulk(strconv.AppendUint(nil, next, 10)), keysReply(page)), isListed
}

// get returns the keys of a listing. If there is none yet, it notes that it is wanted.
func (s *scriptListings) get(filter keyFilter) (keys [][]byte, isListed bool) {
	keys, isKnown := s.found[filter]
	if !isKnown {
		if s.found == nil {
			s.found = map[keyFilter][][]byte{}
		}
		s.found[filter] = nil
		s.wanted = append(s.wanted, filter)
	}
	return keys, len(s.wanted) == 0
}

func keysReply(keys [][]byte) exec.Reply {
	reply := exec.Array()
	for _, key := range keys {
		reply.Items = append(reply.Items, exec.Bulk(key))
	}
	return reply
}

// listWanted makes the listings that the latest run has wanted. It waits for them.
func (e *effects) listWanted() {
	c, s := e.call, &e.listings
	defer func() { s.wanted = nil }()
	if s.failed = !c.session.server.lists.TryAcquire(1); s.failed {
		c.failRequest(clientop.OpList, new(clientop.NotExecuted(contract.CodeOverloaded)))
		return
	}
	defer c.session.server.lists.Release(1)
	for _, filter := range s.wanted {
		l := c.newListing([]byte(filter.pattern))
		l.ofType = filter.ofType
		keys, ok := l.collect()
		if s.found[filter], s.failed = keys, !ok; s.failed {
			return
		}
	}
}
