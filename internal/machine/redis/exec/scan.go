package exec

import (
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// SSCAN, HSCAN and ZSCAN read the whole key in each call, so a client gets all matches at once. A script gets pages, as in Redis: it may
// pass a page to unpack, which takes at most 8,000 values, or write a key for each member.

// minScanPage is the least number of names in a page that is not the last. Smaller pages would make the scan of a large key slow.
// A script can still unpack three values for each name.
const minScanPage = 2000

// parseScan returns the query for a cursor and the options after it, or an error line.
func parseScan(args [][]byte) (q Query, line string) {
	cursor, err := strconv.ParseUint(string(args[0]), 10, 64)
	if err != nil {
		return q, syntax.ErrCursor
	}
	q.cursor = cursor
	q.pattern, q.count, q.badOption = syntax.ParseScan(args[1:])
	return q, ""
}

// scan replies with the next cursor, and the members or fields that match.
func scan(write func(Output, Kind, fields)) func(Output, View, Query) {
	return func(out Output, v View, q Query) {
		switch {
		case q.badOption != "":
			out.Error(q.badOption)
		case v.maxPattern > 0 && len(q.pattern) > v.maxPattern:
			out.Error(errLongPattern)
		default:
			differs := func(f types.Field) bool { return q.pattern != nil && !syntax.Matches(q.pattern, f.Name) }
			matches := fields(slices.DeleteFunc(v.Fields, differs))
			var next uint64
			if v.inScript {
				matches, next = matches.page(q.cursor, max(q.count, minScanPage))
			}
			out.Begin(KindArray, 2)
			out.Bulk(strconv.AppendUint(nil, next, 10))
			write(out, KindArray, matches)
		}
	}
}

// scanPosition returns the place of a name in a scan. It does not depend on the other names, so writes between two pages cannot make the
// scan miss a name. It has 32 bits, so that a cursor is exact as a Lua number.
func scanPosition(name []byte) uint64 { return xxhash.Sum64(name) >> 32 }

// page returns the first size fields at or after a cursor, and the next cursor, which is 0 after the last page. It overwrites f.
func (f fields) page(cursor uint64, size int) (page fields, next uint64) {
	f = slices.DeleteFunc(f, func(field types.Field) bool { return scanPosition(field.Name) < cursor })
	if len(f) <= size {
		return f, 0
	}
	positions := make([]uint64, len(f))
	for i := range f {
		positions[i] = scanPosition(f[i].Name)
	}
	slices.Sort(positions)
	// A cursor cannot separate names with the same position, so the page has all of them.
	next = positions[size-1] + 1
	return slices.DeleteFunc(f, func(field types.Field) bool { return scanPosition(field.Name) >= next }), next
}
