package exec

import (
	"bytes"
	"math"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func setHandlers() map[string]handler {
	return map[string]handler{
		"scard":       on(kinds.Set, countFields),
		"spop":        on(kinds.Set, spop),
		"srandmember": on(kinds.Set, srandmember),
	}
}

func sadd(c collection, members [][]byte) Reply {
	added := named(members...)
	if len(c.find(added)) == len(added) {
		return count(0)
	}
	return c.putFields(added)
}

func (t Table) smove(vs *Values, args [][]byte, env Env) Reply {
	from, to, member := args[0], args[1], args[2]
	source, line := vs.view(from).open(kinds.Set)
	switch {
	case line != "":
		return Error(line)
	case source.length == 0:
		return truth(false)
	case vs.view(to).isNot(kinds.Set):
		return Error(syntax.ErrWrongType)
	case len(source.find(named(member))) == 0:
		return truth(false)
	case bytes.Equal(from, to):
		return truth(true)
	}
	undo := vs.markKeys(args[:2], env)
	reply := t.run(vs, env, "srem", from, member)
	if reply.Kind != KindError {
		reply = t.run(vs, env, "sadd", to, member)
	}
	if reply.Kind == KindError { // the destination may be full
		undo()
		return reply
	}
	return truth(true)
}

// parsePopCount returns how many members SPOP, ZPOPMIN or ZPOPMAX takes, or an error line.
func parsePopCount(args [][]byte) (n int64, line string) {
	n, isNumber := int64(1), true
	if len(args) > 0 {
		n, isNumber = types.Number(args[0])
	}
	switch {
	case len(args) > 1:
		return 0, syntax.ErrSyntax
	case !isNumber || n < 0:
		return 0, "ERR value is out of range, must be positive"
	}
	return n, ""
}

func spop(c collection, args [][]byte) Reply {
	n, line := parsePopCount(args)
	if line != "" {
		return Error(line)
	}
	taken := c.choose(n)
	names := make([][]byte, len(taken))
	for i := range taken {
		names[i] = taken[i].Name
	}
	removeFields(c, names)
	if len(args) == 0 {
		return taken.first()
	}
	return taken.names(KindSet)
}

// srandmember may repeat members if its count is negative.
func srandmember(c collection, args [][]byte) Reply {
	if len(args) == 0 {
		return c.choose(1).first()
	}
	n, isNumber := types.Number(args[0])
	switch {
	case len(args) > 1:
		return Error(syntax.ErrSyntax)
	case !isNumber:
		return Error(syntax.ErrInteger)
	case n >= 0 || c.length == 0:
		return c.choose(max(n, 0)).names(KindArray)
	}
	all, valid := c.stored.All()
	if !valid {
		return Error(errUnreadable)
	}
	return collect(int(-max(n, -math.MaxInt32)), func(int) Reply { return excerpt(all[c.Random.IntN(len(all))].Name) })
}

// choose returns up to n different members at random.
func (c collection) choose(n int64) fields { return c.stored.AtRanks(c.drawRanks(n, c.length)) }

// drawRanks returns up to n different numbers below length, at random. It shuffles only the beginning of the list of all these numbers.
func (k *key) drawRanks(n int64, length int) []int {
	drawn := make([]int, min(n, int64(length)))
	moved := map[int]int{} // the entries of the list that differ from their index
	entry := func(i int) int {
		if rank, found := moved[i]; found {
			return rank
		}
		return i
	}
	for i := range drawn {
		other := i + k.Random.IntN(length-i)
		drawn[i] = entry(other)
		moved[other] = entry(i)
	}
	return drawn
}

// first returns the first name as a reply, or null.
func (f fields) first() Reply {
	if len(f) == 0 {
		return Reply{}
	}
	return excerpt(f[0].Name)
}
