//go:build upgrade

package cluster

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// firstItems is enough items for a map to count as large.
const firstItems = 80

// growingKeys are a large map, and two sorted sets that change in one transaction. All three get the same items: a name with
// a number, which is the value or the score.
type growingKeys struct {
	u          *upgrade
	largeMap   released.Name
	sortedSets [2]released.GuardedKey
	want       released.Content
}

// newGrowingKeys writes the first items.
func newGrowingKeys(u *upgrade) *growingKeys {
	u.t.Helper()
	g := &growingKeys{
		u:          u,
		largeMap:   released.Name{Key: []byte("growing")},
		sortedSets: [2]released.GuardedKey{{Database: 3, Key: []byte("growing-a")}, {Database: 3, Key: []byte("growing-b")}},
	}
	for range firstItems {
		g.add(u.all[0])
	}
	return g
}

// grow adds an item through each node.
func (g *growingKeys) grow() {
	g.u.t.Helper()
	for _, p := range g.u.all {
		g.add(p)
	}
}

// add adds an item through a node. A retry of its writes has no further effect.
func (g *growingKeys) add(p *process) {
	g.u.t.Helper()
	ctx := g.u.t.Context()
	number := strconv.Itoa(len(g.want.Fields))
	name := number + strings.Repeat(" long", 12)
	g.u.until("a change of the large map through "+p.ID, func() error {
		return released.Change(ctx, p.Addr, released.Map, g.largeMap, "", fmt.Sprintf(`{"put":{%q:%q}}`, name, number))
	})
	g.u.until("a transaction through "+p.ID, func() error {
		return released.CommandForAll(ctx, p.Addr, g.sortedSets[:], "ZADD", number, name)
	})
	g.want.Fields = append(g.want.Fields, released.Field{Name: []byte(name), Value: []byte(number)})
}

// check reads the keys through each node.
func (g *growingKeys) check() {
	g.u.t.Helper()
	ctx := g.u.t.Context()
	for _, p := range g.u.all {
		g.compare("the large map at "+p.ID, func() (released.Content, error) {
			return released.Read(ctx, p.Addr, released.Map, g.largeMap)
		})
		for i := range g.sortedSets {
			k := &g.sortedSets[i]
			g.compare(fmt.Sprintf("%s at %s", k, p.ID), func() (released.Content, error) {
				now, err := k.Read(ctx, p.Addr)
				return now.Content, err
			})
		}
	}
}

// compare checks that the first successful read of a key has all items.
func (g *growingKeys) compare(key string, read func() (released.Content, error)) {
	g.u.t.Helper()
	var found released.Content
	g.u.until("a read of "+key, func() (err error) {
		found, err = read()
		return err
	})
	if changed := g.want.Changed(&found); changed != "" {
		g.u.t.Fatalf("with %s: %s: %s", g.u.mix(), key, changed)
	}
}
