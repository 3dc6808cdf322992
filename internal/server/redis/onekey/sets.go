package onekey

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

func setHandlers() map[string]handler {
	return map[string]handler{
		"spop":        on(types.Set, spop),
		"srandmember": on(types.Set, srandmember),
	}
}

func sadd(c collection, members [][]byte) Reply {
	added := make(fields, len(members))
	for i, member := range members {
		added[i].Name = member
	}
	all := c.fields.with(added...)
	if len(all) == len(c.fields) {
		return count(0)
	}
	return c.save(all, count(len(all)-len(c.fields)))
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
	case n >= 0 || len(c.fields) == 0:
		return c.choose(max(n, 0)).names(KindArray)
	}
	return collect(int(-max(n, -math.MaxInt32)), func(int) Reply { return excerpt(c.fields[c.Random.IntN(len(c.fields))].Name) })
}

// choose returns up to n different members at random.
func (c collection) choose(n int64) fields {
	chosen := make(fields, min(n, int64(len(c.fields))))
	for i, at := range c.Random.Perm(len(c.fields))[:len(chosen)] {
		chosen[i] = c.fields[at]
	}
	return chosen
}

// first returns the first name as a reply, or null.
func (f fields) first() Reply {
	if len(f) == 0 {
		return Reply{}
	}
	return excerpt(f[0].Name)
}
