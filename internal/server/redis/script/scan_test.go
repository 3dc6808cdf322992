package script

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
)

// scanScript fills a key with 9,000 names, and scans it with some options. It runs a statement after each page, and returns the number
// of pages and of the names in them. It fails if a name repeats.
func scanScript(add, scan, options, afterPage string) string {
	return `
		local key, add, scan = KEYS[1], '` + add + `', '` + scan + `'
		local step = add == 'sadd' and 1 or 2
		for i = 0, 8 do
			local args = {}
			for name = 1000 * i + 1, 1000 * i + 1000 do
				for _ = 1, step do table.insert(args, name) end
			end
			redis.call(add, key, unpack(args))
		end
		local cursor, pages, names, seen = 0, 0, 0, {}
		repeat
			local reply = redis.call(scan, key, cursor` + options + `)
			local page = reply[2]
			cursor, pages = tonumber(reply[1]), pages + 1
			for i = 1, #page, step do
				assert(not seen[page[i]], 'a name repeats')
				seen[page[i]], names = true, names + 1
			end
			` + afterPage + `
		until cursor == 0
		return pages .. ' pages, ' .. names .. ' names'`
}

func TestScansHavePages(t *testing.T) {
	const remove = "redis.call('srem', key, unpack(page))"
	e := NewEngine(exec.NewTable())
	for _, c := range []struct{ add, scan, options, afterPage, want string }{
		{"sadd", "sscan", ", 'count', 5000", remove, "2 pages, 9000 names"}, // as Symfony invalidates a tag
		{"sadd", "sscan", "", remove, "5 pages, 9000 names"},
		{"sadd", "sscan", ", 'count', 10", "", "5 pages, 9000 names"},
		{"sadd", "sscan", ", 'count', 9000", "", "1 pages, 9000 names"},
		{"sadd", "sscan", ", 'match', '*0'", "", "1 pages, 900 names"},
		{"hset", "hscan", "", "redis.call('hset', key, unpack(page))", "5 pages, 9000 names"},
		{"zadd", "zscan", "", "redis.call('zrem', key, unpack(page))", "5 pages, 9000 names"},
	} {
		if _, got := evaluate(e, scanScript(c.add, c.scan, c.options, c.afterPage)); got != c.want {
			t.Errorf("%s%s: got %s, want %s", c.scan, c.options, got, c.want)
		}
	}
}
