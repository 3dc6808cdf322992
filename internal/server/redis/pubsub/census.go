package pubsub

import (
	"fmt"
	"maps"
	"slices"
)

const (
	// maxCensusBytes limits the counts of all nodes, which each node keeps. Each takes countBytes and its name.
	maxCensusBytes = 256 << 20
	countBytes     = 128
	// maxCensusTailBytes is maxTailBytes for the patterns of all nodes, with which a node compares the messages that it publishes.
	maxCensusTailBytes = 4 * maxTailBytes
)

// topic is a channel or a pattern.
type topic struct {
	kind Kind
	name string
}

// size returns what the limits count for one node's subscribers of the topic.
func (t topic) size() int { return countBytes + len(t.name) }

// counts has the numbers of one node's subscribers. It has no zeros.
type counts map[topic]int

// census has the sums of the counts of all nodes, so that the cost of PUBLISH does not depend on the number of nodes.
type census struct {
	totals   [kinds]map[string]int // has no zeros
	patterns patternSet            // the keys of totals[Pattern]
	bytes    int                   // of the counts of all nodes
}

func newCensus() census {
	return census{totals: [kinds]map[string]int{{}, {}}, patterns: newPatternSet()}
}

// set changes one of a node's counts.
func (c *census) set(node counts, t topic, count int) {
	before := node[t]
	switch {
	case count == before:
		return
	case count == 0:
		delete(node, t)
		c.bytes -= t.size()
	case before == 0:
		node[t] = count
		c.bytes += t.size()
	default:
		node[t] = count
	}
	c.addToTotal(t, count-before)
}

func (c *census) addToTotal(t topic, difference int) {
	before := c.totals[t.kind][t.name]
	if before+difference == 0 {
		delete(c.totals[t.kind], t.name)
		if t.kind == Pattern {
			c.patterns.remove(t.name)
		}
		return
	}
	c.totals[t.kind][t.name] = before + difference
	if t.kind == Pattern && before == 0 {
		c.patterns.add(t.name)
	}
}

// clear removes all counts of a node.
func (c *census) clear(node counts) {
	for t := range node {
		c.set(node, t, 0)
	}
}

// checkSpace returns an error unless a node can get counts for all names.
func (c *census) checkSpace(node counts, kind Kind, names []string) error {
	bytes, tailBytes := 0, 0
	for _, name := range names {
		if t := (topic{kind, name}); node[t] == 0 {
			bytes += t.size()
		}
		if kind == Pattern && c.totals[Pattern][name] == 0 {
			_, tail := splitPattern(name)
			tailBytes += len(tail)
		}
	}
	switch {
	case bytes > 0 && c.bytes+bytes > maxCensusBytes:
		return fmt.Errorf("the channels and patterns of a cluster can have %d MiB, of which each takes %d bytes and its name for each node "+
			"with subscribers; use fewer channels", maxCensusBytes>>20, countBytes)
	case tailBytes > 0 && c.patterns.tailBytes+tailBytes > maxCensusTailBytes:
		return fmt.Errorf("the different patterns of a cluster can have %d KiB together, counted from the first wildcard of each; "+
			"put wildcards last, or subscribe to channels", maxCensusTailBytes>>10)
	}
	return nil
}

// isOverfull reports whether the census takes no further topics from peers. Nodes pass checkSpace independently, for example on both
// sides of a network partition, so together they can exceed its limits.
func (c *census) isOverfull() bool {
	return c.bytes > 2*maxCensusBytes || c.patterns.tailBytes > 2*maxCensusTailBytes
}

// receivers returns the number of subscriptions that match a channel.
func (c *census) receivers(channel []byte) int {
	n := c.totals[Channel][string(channel)]
	for pattern := range c.patterns.matching(channel) {
		n += c.totals[Pattern][pattern]
	}
	return n
}

// channels returns the channels that have subscribers, in no order.
func (c *census) channels() []string {
	all := c.totals[Channel]
	return slices.AppendSeq(make([]string, 0, len(all)), maps.Keys(all))
}
