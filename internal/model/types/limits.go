package types

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// FieldsOverLimit returns by how many the members or fields that a reader sees at a time exceed MaxFields, or 0.
func FieldsOverLimit(set version.Siblings, at int64) int {
	if len(set.Versions) <= MaxFields {
		return 0
	}
	// The names of the live versions are an upper bound, and much cheaper than a read.
	names := make(map[string]struct{}, MaxFields)
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Kind != version.Value && v.IsLive() {
			name := nameOf(v)
			if _, found := names[string(name)]; !found {
				names[string(name)] = struct{}{}
			}
		}
	}
	if len(names) <= MaxFields {
		return 0
	}
	over := 0
	for _, typ := range AllOf(set) {
		_, fields := ReadAs(set, at, typ)
		over = max(over, len(fields)-MaxFields)
	}
	return over
}

// A remnant is what a counter in a map leaves when it is removed or has expired: a version that says how much of each
// share is gone. Readers need it if a node has continued its share without knowing that.
const (
	// keptRemnants is how many remnants a key may have before Trim removes any. Below it they cost too little to
	// justify the search.
	keptRemnants = 1000
	// trimInterval is after how many of its versions an actor looks for remnants to remove, which decodes them all.
	trimInterval = 1000
)

func isRemnant(v *version.Version) bool { return v.Kind == version.Count && !v.IsLive() }

// Trim removes from the remnants of a map what nobody can need any more. An owner calls it with the result of each of
// its updates, and the highest counter that its actor had before.
//
// Only the actor of a share knows that it has not continued it. So each actor removes its own amounts, and those of actors
// that a round has removed from the clock. The amounts of an actor grow only while it counts, so they are bounded.
//
// durable returns the clock that the key has on the owner's disk. Newer remnants stay, because after a crash the owner could
// find its share again, and carry it into a new one.
func Trim(set version.Siblings, actor version.Actor, before uint64, durable func() version.Clock) version.Siblings {
	if !needsTrim(set, actor, before) {
		return set
	}
	return trim(set, actor, durable())
}

// trim drops the actor's amounts from the remnants of a map's removed fields. durable covers what is on this node's disk.
func trim(set version.Siblings, actor version.Actor, durable version.Clock) version.Siblings {
	counting := make(map[string]bool) // fields with a live share, which may continue or carry a removed one
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Kind == version.Count && v.IsLive() {
			if name := nameOf(v); !counting[string(name)] {
				counting[string(name)] = true
			}
		}
	}
	var replaced []version.Dot
	var writes []version.Write
	for i := range set.Versions {
		v := &set.Versions[i]
		if !isRemnant(v) {
			continue
		}
		if !durable.Covers(v.Dot) {
			// After a power loss this node could have its share again, and go on counting. If the peers had dropped the
			// remnant by then, the removed count would come back.
			continue
		}
		p := partOf(v)
		if p.typ != Map || counting[string(p.field)] {
			continue
		}
		seen, changed := trimRemnant(v, &p, actor, set.Clock)
		if !changed {
			continue
		}
		replaced = append(replaced, v.Dot)
		if len(seen) > 0 {
			p = part{typ: Map, field: p.field, seen: seen}
			writes = append(writes, version.Write{Timestamp: v.Timestamp, Tombstone: true, Kind: version.Count, Data: p.encode()})
		}
	}
	if len(replaced) == 0 {
		return set
	}
	set, _ = set.PutAll(version.ClockOfDots(replaced), actor, writes)
	return set
}

// needsTrim reports whether a set has many remnants, and it is time to look at them: the actor is new, has completed
// an interval, or the write would be refused for its size.
func needsTrim(set version.Siblings, actor version.Actor, before uint64) bool {
	remnants := 0
	for i := range set.Versions {
		if isRemnant(&set.Versions[i]) {
			remnants++
		}
	}
	return remnants > keptRemnants && (isTimeToTrim(before, set.Clock.Max(actor)) || set.Size() > id.MaxSetBytes)
}

// isTimeToTrim reports whether an actor with these counters before and after a write is new, or has completed an interval.
func isTimeToTrim(before, after uint64) bool {
	return before == 0 || before/trimInterval != after/trimInterval
}

// trimRemnant returns the amounts that a remnant must keep, and whether the actor must write it again.
//
// A round removes an actor from the clock only if it has no version. So a remnant is also written again if it could
// keep its own amounts from being removed: it has an amount of its own actor, or is from an earlier actor of this node.
func trimRemnant(v *version.Version, p *part, actor version.Actor, clock version.Clock) (seen []amount, changed bool) {
	all := p.seen
	if p.counts {
		all = append(all, amounts([]share{p.share})...)
	}
	n := len(all)

	// An actor drops only its own amounts. Another node may have missed the removal, and still count in its share.
	// Without the amount in the remnant, the removed count would come back with that share.
	own := func(a amount) bool { return a.actor == actor }
	seen = latestAmounts(slices.DeleteFunc(all, own), nil, clock)
	minter := v.Dot.Actor
	pins := minter.Node == actor.Node || slices.ContainsFunc(seen, func(a amount) bool { return a.actor == minter })
	return seen, len(seen) < n || minter != actor && pins
}
