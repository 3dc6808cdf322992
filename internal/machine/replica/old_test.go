package replica

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the tests of counters, sets and maps that old releases have stored.

// edited returns a copy of a set with each version edited.
func edited(set version.Siblings, edit func(*version.Version)) version.Siblings {
	versions := slices.Clone(set.Versions)
	for i := range versions {
		edit(&versions[i])
	}
	return version.Siblings{Clock: set.Clock, Versions: versions}
}

// withoutBirths returns a set without links or expired content as releases 0.3 and 0.4 have stored it.
func withoutBirths(set version.Siblings) version.Siblings {
	return edited(set, func(v *version.Version) { v.Born = 0 })
}

// withoutLives returns a set without expiry versions as release 0.2 has stored it.
func withoutLives(set version.Siblings) version.Siblings {
	return edited(set, func(v *version.Version) { v.Life, v.Born = 0, 0 })
}

// withoutOrder returns a set as releases before 0.5 have stored it. Its shares must carry one amount, and record no deletes.
func withoutOrder(set version.Siblings) version.Siblings {
	const hasOrder, orderBytes = 1 << 5, 4 // as in the encoding of package types
	return edited(set, func(v *version.Version) {
		if v.Kind == version.Count && v.Data[0]&hasOrder != 0 {
			v.Data = slices.Clone(v.Data[:len(v.Data)-orderBytes])
			v.Data[0] &^= hasOrder
		}
	})
}

// withOldTTL returns a set as release 0.2 has stored it with a TTL, which stands in each version.
func withOldTTL(set version.Siblings, expires int64) version.Siblings {
	return edited(withoutLives(set), func(v *version.Version) { v.Expires = expires })
}

// upgrade starts the owner again on a disk that has only this set.
func (o *owner) upgrade(set version.Siblings) {
	config := o.config
	config.Start += 10
	o.store = newHarness(o.t).store
	o.Replica = New(config, o.store)
	o.apply(set)
	o.commit()
}

// Release 0.2 has not named the lives of keys.
func TestUnnamedLives(t *testing.T) {
	runWithTwoOwners(t, map[string]func(a, b *owner) string{
		"a put over a counter begins a life": func(a, b *owner) string {
			a.incr()
			a.upgrade(withoutLives(a.read()))
			a.exchange(b)
			a.set("7", 0)
			b.expire(100)
			a.exchange(b)
			return a.differs(100, "7")
		},
		"a restored set begins a life": func(a, _ *owner) string {
			a.upgrade(withoutLives(a.sadd("x")))
			member := a.read().Versions[0]
			a.expire(100)
			a.do(core.LocalWrite{Context: a.read().Clock, Write: version.Write{Kind: version.Part, Data: member.Data}})
			return a.differs(100, "x")
		},
		"a new member takes the TTL, and the TTL can be removed": func(a, _ *owner) string {
			a.upgrade(withOldTTL(a.sadd("x"), 100))
			a.sadd("y")
			bad := a.differs(50, "x y until 100") + a.differs(100, "")
			a.expire(0)
			return bad + a.differs(150, "x y")
		},
		"a counter begins again, also if a node has counted without knowing its TTL": func(a, b *owner) string {
			a.incr()
			a.upgrade(withOldTTL(a.read(), 100))
			b.incr()
			b.upgrade(withoutLives(b.read()))
			a.exchange(b)
			if _, fields := types.Read(a.read(), 100); len(fields) > 0 {
				return "a part of the counter outlasts its TTL"
			}
			a.at(150).incr()
			a.exchange(b)
			return b.differs(160, "1")
		},
	})
}

// Releases 0.3 and 0.4 have not stored when a life began.
func TestLivesWithoutBirths(t *testing.T) {
	runWithTwoOwners(t, map[string]func(a, b *owner) string{
		"a counter that two nodes have begun at once expires as a whole": func(a, b *owner) string {
			a.incr()
			a.upgrade(withoutBirths(a.expire(100)))
			b.incr()
			a.apply(withoutBirths(b.read()))
			return a.differs(50, "2 until 100") + a.differs(100, "")
		},
		"a count beside a put with an expiry expires with it": func(a, b *owner) string {
			a.set("0", 0)
			a.exchange(b)
			a.set("10", 100)
			b.incr()
			a.apply(withoutBirths(b.read()))
			return a.differs(50, "11 until 100") + a.differs(100, "")
		},
		"a set that two nodes have begun at once has the expiry of each part": func(a, b *owner) string {
			a.sadd("x")
			a.upgrade(withoutBirths(a.expire(100)))
			a.apply(withoutBirths(b.sadd("y")))
			a.sadd("z")
			return a.differs(50, "x y z") + a.differs(100, "y z")
		},
		"a key hides from its first change on, and its life extends no other": func(us, eu *owner) string {
			us.sadd("tea")
			us.upgrade(withoutBirths(us.expire(100)))
			us.exchange(eu)
			eu.expire(9000)
			us.at(200).sadd("jam")
			us.expire(300)
			us.exchange(eu)
			return us.differs(250, "jam tea until 9000") + us.differs(300, "tea until 9000")
		},
	})
}
