package pubsub

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/server/redis/sentinel"
)

const (
	// maxIndexBytes limits the subscriptions of a node. Each counts as subscriptionBytes and its name.
	maxIndexBytes     = 64 << 20
	subscriptionBytes = 384
)

// Kind says what the name of a subscription is.
type Kind uint8

// The kinds.
const (
	Channel Kind = iota
	Pattern
	kinds
)

// subscriptions has those of one subscriber.
type subscriptions struct {
	since time.Duration // Mono of the first one
	// names is true for the subscriptions that receive what clients publish, and false for those that receive only events.
	names [kinds]map[string]bool
}

// index has the subscriptions of a node. It has no entries for subscribers or names without any.
type index struct {
	bySubscriber map[Subscriber]*subscriptions
	byName       [kinds]map[string]map[Subscriber]bool
	bytes        int        // of all subscriptions
	patterns     patternSet // the keys of byName[Pattern]
	// changed gets each change of the number of subscribers that receive what clients publish.
	changed func(t topic, difference int)
}

func newIndex(changed func(t topic, difference int)) *index {
	return &index{
		bySubscriber: map[Subscriber]*subscriptions{}, byName: [kinds]map[string]map[Subscriber]bool{{}, {}}, patterns: newPatternSet(), changed: changed,
	}
}

// checkSpace returns an error unless all names can be added.
func (x *index) checkSpace(s Subscriber, kind Kind, names []string) error {
	bytes := x.bytes
	tailBytes := x.patterns.tailBytes
	for _, name := range names {
		if !x.byName[kind][name][s] {
			bytes += subscriptionBytes + len(name)
		}
		if kind == Pattern && x.byName[kind][name] == nil {
			_, tail := splitPattern(name)
			tailBytes += len(tail)
		}
	}
	switch {
	case bytes > maxIndexBytes:
		return fmt.Errorf("the subscriptions of a node can have %d MiB, of which each takes %d bytes and its name; use more nodes", maxIndexBytes>>20, subscriptionBytes)
	case tailBytes > maxTailBytes:
		return fmt.Errorf("the different patterns at a node can have %d KiB together, counted from the first wildcard of each; "+
			"put wildcards last, or subscribe to channels", maxTailBytes>>10)
	}
	return nil
}

func (x *index) add(now time.Duration, s Subscriber, kind Kind, name string) {
	if x.byName[kind][name][s] {
		return
	}
	if x.bySubscriber[s] == nil {
		x.bySubscriber[s] = &subscriptions{since: now, names: [kinds]map[string]bool{{}, {}}}
	}
	if x.byName[kind][name] == nil {
		x.byName[kind][name] = map[Subscriber]bool{}
		if kind == Pattern {
			x.patterns.add(name)
		}
	}
	isForMessages := !s.IsForEvents(kind, name)
	if isForMessages {
		x.changed(topic{kind, name}, 1)
	}
	x.bySubscriber[s].names[kind][name] = isForMessages
	x.byName[kind][name][s] = true
	x.bytes += subscriptionBytes + len(name)
}

func (x *index) remove(s Subscriber, kind Kind, name string) {
	if !x.byName[kind][name][s] {
		return
	}
	if x.bySubscriber[s].names[kind][name] {
		x.changed(topic{kind, name}, -1)
	}
	x.bytes -= subscriptionBytes + len(name)
	delete(x.bySubscriber[s].names[kind], name)
	delete(x.byName[kind][name], s)
	if x.count(s) == 0 {
		delete(x.bySubscriber, s)
	}
	if len(x.byName[kind][name]) == 0 {
		delete(x.byName[kind], name)
		if kind == Pattern {
			x.patterns.remove(name)
		}
	}
}

func (x *index) removeAll(s Subscriber) {
	for kind := range kinds {
		for _, name := range x.names(s, kind) {
			x.remove(s, kind, name)
		}
	}
}

// count returns the number of a subscriber's channels and patterns.
func (x *index) count(s Subscriber) int {
	if own := x.bySubscriber[s]; own != nil {
		return len(own.names[Channel]) + len(own.names[Pattern])
	}
	return 0
}

// names returns the channels or the patterns of a subscriber, sorted.
func (x *index) names(s Subscriber, kind Kind) []string {
	if own := x.bySubscriber[s]; own != nil {
		return slices.Sorted(maps.Keys(own.names[kind]))
	}
	return nil
}

// wantsMessages reports whether a subscriber receives anything that clients publish.
func (x *index) wantsMessages(s Subscriber) bool {
	for kind := range kinds {
		for _, isForMessages := range x.bySubscriber[s].names[kind] {
			if isForMessages {
				return true
			}
		}
	}
	return false
}

// receivers returns each subscription that matches a channel, with its pattern or nil. The caller may remove subscribers meanwhile.
func (x *index) receivers(channel []byte) iter.Seq2[Subscriber, *string] {
	return func(yield func(Subscriber, *string) bool) {
		isEvent := sentinel.IsChannel(string(channel))
		for s := range x.byName[Channel][string(channel)] {
			if !yield(s, nil) {
				return
			}
		}
		for pattern := range x.patterns.matching(channel) {
			for s := range x.byName[Pattern][pattern] {
				if !isEvent && s.IsForEvents(Pattern, pattern) {
					continue
				}
				if !yield(s, new(pattern)) {
					return
				}
			}
		}
	}
}
