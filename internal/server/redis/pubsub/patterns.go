package pubsub

import (
	"iter"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
)

// maxTailBytes limits the tails of a node's different patterns together. If these patterns have the same head, the node must compare
// a message with all of them.
const maxTailBytes = 256 << 10

// splitPattern divides a pattern before its first special sign: chat/*/news has the head chat/ and the tail */news.
func splitPattern(pattern string) (head, tail string) {
	if i := strings.IndexAny(pattern, `*?[\`); i >= 0 {
		return pattern[:i], pattern[i:]
	}
	return pattern, ""
}

// patternSet finds the patterns that match a channel. It tries only those whose head is a prefix of the channel.
type patternSet struct {
	byHead      map[string]map[string]bool // has no empty sets
	headLengths map[int]int                // the number of patterns for each length of a head; has no zeros
	tailBytes   int                        // of all patterns
}

func newPatternSet() patternSet {
	return patternSet{byHead: map[string]map[string]bool{}, headLengths: map[int]int{}}
}

// add adds a pattern that is not in the set.
func (p *patternSet) add(pattern string) {
	head, tail := splitPattern(pattern)
	if p.byHead[head] == nil {
		p.byHead[head] = map[string]bool{}
	}
	p.byHead[head][pattern] = true
	p.headLengths[len(head)]++
	p.tailBytes += len(tail)
}

// remove removes a pattern that is in the set.
func (p *patternSet) remove(pattern string) {
	head, tail := splitPattern(pattern)
	delete(p.byHead[head], pattern)
	if len(p.byHead[head]) == 0 {
		delete(p.byHead, head)
	}
	p.headLengths[len(head)]--
	if p.headLengths[len(head)] == 0 {
		delete(p.headLengths, len(head))
	}
	p.tailBytes -= len(tail)
}

// matching returns the patterns that match a channel. The caller may remove patterns meanwhile.
func (p *patternSet) matching(channel []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for length := range p.headLengths {
			if length > len(channel) {
				continue
			}
			for pattern := range p.byHead[string(channel[:length])] {
				if syntax.Matches([]byte(pattern[length:]), channel[length:]) && !yield(pattern) {
					return
				}
			}
		}
	}
}
