package types

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// Nodes that restart all the time do not make the versions of a counter more or larger without limit, because
// a round removes the clock entries of their earlier starts. Deletes do not either.
func TestSharesDoNotPileUp(t *testing.T) {
	long.Only(t)
	for _, test := range []struct {
		name              string
		restarts, deletes int // how many rounds lie between them; 0: none
		limit             int // amounts in all versions
	}{
		{"restarts", 1, 0, 3 + id.ShortenClockEntries + 1},
		{"deletes", 0, 1, 3 + 3},
		{"both", 7, 3, 3 * (id.ShortenClockEntries + 1)},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCounted()
			largest := 0
			for round := range 1000 {
				n := &c.nodes[round%len(c.nodes)]
				if test.restarts > 0 && round%test.restarts == 0 {
					c.restart(n)
				}
				c.add(t, n, 1)
				if test.deletes > 0 && round%test.deletes == 0 {
					c.delete(n)
				}
				for i := range c.nodes {
					c.nodes[i].state = n.state
				}
				largest = max(largest, countAmounts(n.set))
				if n.set.Unused() > id.ShortenClockEntries {
					c.settle()
				}
			}
			if largest > test.limit {
				t.Errorf("the counter had %d amounts, want at most %d", largest, test.limit)
			}
		})
	}
}

func countAmounts(set version.Siblings) (n int) {
	for i := range set.Versions {
		p := partOf(&set.Versions[i])
		n += len(p.share.carried) + len(p.seen)
		if p.counts {
			n++
		}
	}
	return n
}

// A delete removes what a share carries, also if its node has removed the clock entries of the carried amounts and
// the node of the share has not.
func TestDeleteAfterRemovalOfEntries(t *testing.T) {
	c := newCounted()
	n0, n1 := &c.nodes[0], &c.nodes[1]
	c.add(t, n0, 1)
	c.restart(n0)
	c.add(t, n0, 10)
	c.agree()
	c.add(t, n0, 100) // n1 has not seen this
	n1.removeClockEntries()
	c.delete(n1)
	c.agree()
	c.check(t)
	c.settle()
	c.check(t)
}

// A share carries amounts whose clock entries are removed, and one that still has its entry. Its node goes on counting
// while another one deletes the counter twice. The numbers of the starts do not say which of them are the latest.
func TestDeletesOfCarriedAmounts(t *testing.T) {
	for restarts := range 4 * id.ShortenClockEntries {
		c := newCounted()
		n0, n1 := &c.nodes[0], &c.nodes[1]
		for range restarts { // the list of what deletes have seen fills up
			c.restart(n0)
			c.add(t, n0, 1)
			c.delete(n0)
			c.settle()
		}
		for range 4 {
			c.restart(n0)
			c.add(t, n0, 10)
		}
		c.agree()
		c.restart(n0)
		c.add(t, n0, 100)
		n0.removeClockEntries()
		n1.state = n0.state
		for range 2 {
			c.add(t, n1, 1000)
			c.delete(n1)
		}
		c.add(t, n0, 10_000)
		c.agree()
		c.check(t)
		c.settle()
		c.check(t)
	}
}
