package checkredis

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/redis"
	"github.com/dynamo-kv/dynamo/internal/server/redis/monitor"
)

// maxNamed limits the commands in a row of the table.
const maxNamed = 6

// report is the output of dynamo check-redis.
type report struct {
	Databases  []advice           `json:"databases"`
	Refused    int                `json:"refused"` // commands that the best targets would refuse
	Unreadable monitor.Unreadable `json:"unreadable,omitzero"`
}

// advice is the result for one database of Redis.
type advice struct {
	*redis.Usage
	Best redis.Target `json:"best"`
}

func newReport(usages []*redis.Usage, unreadable monitor.Unreadable) *report {
	r := &report{Unreadable: unreadable}
	for _, u := range usages {
		best := bestFor(u)
		r.Databases = append(r.Databases, advice{u, best})
		r.Refused += countRefused(best)
	}
	return r
}

// bestFor returns the database with the application's own number. It never chooses
// ordinary keys, because the commands do not show whether the application relies on their results being exact.
func bestFor(u *redis.Usage) redis.Target {
	others, first := u.Targets[0], u.Targets[1]
	if u.Database == first.Database {
		return first
	}
	if u.Database != 0 {
		others.Database = core.FirstCacheDatabase
	}
	return others
}

func countRefused(t redis.Target) (n int) {
	for _, f := range t.Refused {
		n += f.Count
	}
	return n
}

func nameOf(t redis.Target) string {
	if t.Database == core.FirstCacheDatabase {
		return "2 to 15"
	}
	return fmt.Sprint(t.Database)
}

// commandsOf returns the names of the commands that a target would refuse.
func commandsOf(t redis.Target) string {
	var names []string
	for _, f := range t.Refused {
		if !slices.Contains(names, f.Command) {
			names = append(names, f.Command)
		}
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], "...")
	}
	return cmp.Or(strings.Join(names, ", "), "-")
}

func (r *report) text() string {
	var parts []string
	for _, a := range r.Databases {
		parts = append(parts, a.text())
	}
	if len(r.Databases) > 1 {
		parts = append(parts, "Give each of these databases its own number, so that their keys stay apart.\n")
	}
	if bad := r.Unreadable; bad.Lines > 0 {
		parts = append(parts, fmt.Sprintf("%s without a whole command could not be checked; the first is line %d.\n", cli.Plural(bad.Lines, "line"), bad.First))
	}
	return strings.Join(parts, "\n")
}

func (a advice) text() string {
	var b cli.Page
	b.Linef("Redis database %d, %s: use database %s.", a.Database, cli.Plural(a.Commands, "command"), nameOf(a.Best))
	if a.LargestWrite > id.DefaultMaxValueBytes {
		b.Linef("Start the nodes with --max-value-bytes %d or more.", min(a.LargestWrite, id.MaxValueBytes))
	}
	rows := [][]string{{"DATABASE", "REFUSED", "COMMANDS"}}
	for _, t := range a.Targets {
		name := nameOf(t)
		if t.Database == 0 {
			name = "0, 2 to 15"
		}
		rows = append(rows, []string{name, strconv.Itoa(countRefused(t)), commandsOf(t)})
	}
	if a.UnseenScripts > 0 {
		b.Linef("The input lacks the source for %s of EVALSHA, so missing Lua libraries would not show.", cli.Plural(a.UnseenScripts, "call"))
	}
	b.Section(rows)
	if len(a.Best.Refused) > 0 {
		rows = [][]string{{"STILL REFUSED", "TIMES", "FIRST LINE", "WHY"}}
		for _, f := range a.Best.Refused {
			rows = append(rows, []string{f.Command, strconv.Itoa(f.Count), strconv.Itoa(f.FirstLine), f.Advice})
		}
		b.Section(rows)
	}
	return b.String()
}
