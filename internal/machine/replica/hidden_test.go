package replica

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// hiddenScenarios are the scenarios of hidden and overlapping lives. In most of them, EU extends a key while US is cut off.
func hiddenScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "change-of-hidden", Bug: "replace-hidden", Run: changeOfHidden},
		{Name: "removal-of-hidden", Bug: "removal-skips-hidden", Run: changeOfHidden},
		{Name: "added-before-expiry", Bug: "drop-hidden", Run: addedBeforeExpiry},
		{Name: "hidden-count", Bug: "void-other-lives", Run: hiddenCount},
		{Name: "share-for-each-life", Bug: "share-changes-life", Run: shareForEachLife},
		{Name: "back-to-older-life", Bug: "continue-older-share", Run: backToOlderLife},
		{Name: "twenty-lives", Bug: "evict-lives", Run: twentyLives},
		{Name: "added-again", Bug: "lives-expire-alone", Run: addedAgain},
		{Name: "chain-of-lives", Bug: "join-only-first", Run: chainOfLives},
		{Name: "emptied-life", Bug: "no-links", Run: emptiedLife},
		{Name: "persist-beside-change", Bug: "join-persisted", Run: persistBesideChange},
		{Name: "life-after-delete", Bug: "join-emptied", Run: lifeAfterDelete},
		{Name: "two-lives-after-delete", Bug: "fresh-life-alone", Run: twoLivesAfterDelete},
		{Name: "slow-clock-extends", Bug: "ignore-births", Run: slowClockExtends},
		{Name: "born-in-the-future", Bug: "born-after-expiry", Run: bornInTheFuture},
	}
}

// at sets the clock, and drops what has expired.
func (o *owner) at(wall int64) *owner {
	o.wall = wall
	o.DropExpired(wall, kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &o.out)
	o.commit()
	return o
}

// extendedSet returns two datacentres with a set that expires at 100. Only EU knows that it lasts until 9000.
func extendedSet(t *testing.T) (us, eu *owner) {
	t.Helper()
	us, eu = twoOwners(t)
	us.sadd("tea")
	us.sadd("milk")
	us.expire(100)
	us.exchange(eu)
	eu.at(50).expire(9000)
	return us, eu
}

// twoLives returns two datacentres that have each begun a set, and have not heard of each other.
func twoLives(t *testing.T) (us, eu *owner) {
	t.Helper()
	us, eu = twoOwners(t)
	us.sadd("tea")
	us.expire(100)
	eu.at(50).sadd("jam")
	eu.expire(200)
	return us.at(60), eu
}

func changeOfHidden(t *testing.T) string {
	us, eu := extendedSet(t)
	us.at(200).sadd("jam")
	us.srem("milk")
	during := us.differs(210, "jam")
	us.exchange(eu)
	return during + us.differs(300, "jam tea until 9000") + us.differs(9000, "")
}

func addedBeforeExpiry(t *testing.T) string {
	us, eu := extendedSet(t)
	us.at(60).sadd("jam")
	us.at(200).exchange(eu)
	return eu.differs(300, "jam milk tea until 9000")
}

// extendedCounter returns two datacentres after US has added 1 to a hidden 150.
func extendedCounter(t *testing.T) (us, eu *owner) {
	t.Helper()
	us, eu = twoOwners(t)
	us.change(types.Value, types.Change{Action: types.Add, Number: 150})
	us.expire(100)
	us.exchange(eu)
	eu.at(50).expire(9000)
	us.at(200).incr()
	us.exchange(eu)
	return us, eu
}

func hiddenCount(t *testing.T) string {
	us, _ := extendedCounter(t)
	return us.differs(300, "151 until 9000") + us.differs(9000, "")
}

// US counts, hears of a concurrent put that expires earlier, and adds to that.
func shareForEachLife(t *testing.T) string {
	us, eu := twoOwners(t)
	us.incr()
	us.expire(9000)
	eu.at(50).set("5", 100)
	us.exchange(eu)
	us.at(60).incr()
	return us.differs(70, "7 until 100") + us.differs(100, "1 until 9000")
}

// US counts in its first life again, while EU deletes both of its shares.
func backToOlderLife(t *testing.T) string {
	us, eu := extendedCounter(t)
	eu.at(300).del()
	us.at(300).incr()
	us.exchange(eu)
	return us.differs(400, "1 until 9000")
}

func twentyLives(t *testing.T) string {
	us, eu := extendedSet(t)
	for i := range int64(20) {
		us.at(200 + 100*i).sadd(string(rune('A' + i)))
		us.expire(250 + 100*i)
	}
	us.at(3000).putWith(version.Clock{}, "a blind put")
	us.do(core.LocalWrite{Context: version.DotsOf(us.read().Versions[len(us.read().Versions)-1:]), Write: version.Write{Tombstone: true}})
	us.exchange(eu)
	return us.differs(4000, "A B C D E F G H I J K L M N O P Q R S T milk tea until 9000")
}

func addedAgain(t *testing.T) string {
	us, eu := extendedSet(t)
	us.at(200).sadd("tea")
	us.sadd("jam")
	us.expire(300)
	us.at(400).exchange(eu)
	return us.differs(400, "jam milk tea until 9000")
}

// The lives span 0 to 100, 50 to 200, and 150 to 1000.
func chainOfLives(t *testing.T) string {
	us, eu := twoLives(t)
	us.at(150).sadd("milk")
	us.expire(1000)
	us.exchange(eu)
	return us.differs(500, "jam milk tea until 1000")
}

func emptiedLife(t *testing.T) string {
	us, eu := twoLives(t)
	us.exchange(eu)
	us.at(120).srem("jam")
	stays := us.differs(150, "tea until 200")
	us.expire(160)
	shortened := us.differs(150, "tea until 160")
	us.srem("tea")
	us.sadd("milk")
	return stays + shortened + us.differs(300, "milk")
}

// US has seen both lives and changes them, while EU removes the TTL of its own life.
func persistBesideChange(t *testing.T) string {
	us, eu := twoLives(t)
	us.apply(eu.read())
	us.sadd("tea")
	eu.expire(0)
	us.exchange(eu)
	return us.differs(500, "jam tea")
}

func lifeAfterDelete(t *testing.T) string {
	us, eu := extendedSet(t)
	us.exchange(eu)
	us.at(60).del()
	us.sadd("jam")
	eu.sadd("late")
	us.exchange(eu)
	return us.differs(9000, "jam")
}

// Both nodes create a deleted set again, and only EU gives it a TTL.
func twoLivesAfterDelete(t *testing.T) string {
	us, eu := extendedSet(t)
	us.exchange(eu)
	us.at(60).del()
	us.exchange(eu)
	us.sadd("jam")
	eu.sadd("oil")
	eu.expire(500)
	us.exchange(eu)
	return us.differs(400, "jam oil until 500")
}

// A rate limiter begins a window at one node, and sets its TTL at another one, whose clock is a little behind.
func slowClockExtends(t *testing.T) string {
	us, eu := twoOwners(t)
	us.incr()
	us.expire(100)
	us.at(100).incr()
	us.exchange(eu)
	eu.at(95).expire(200)
	return eu.differs(150, "1 until 200")
}

// EU begins a set by a clock that is far ahead. It expires by the right clock of US, and then US begins the set again.
func bornInTheFuture(t *testing.T) string {
	us, eu := twoOwners(t)
	eu.at(int64(10 * time.Hour)).sadd("tea")
	us.exchange(eu)
	us.expire(100)
	us.at(200).sadd("jam")
	withoutTTL := us.differs(210, "jam")
	us.expire(300)
	return withoutTTL + us.differs(250, "jam until 300")
}

// A key whose hidden lives are not removed refuses another life, and destroys none.
func TestHiddenLivesAreLimited(t *testing.T) {
	us, _ := twoOwners(t)
	var writes []version.Write
	for i := range int64(expiry.MaxHiddenLives) {
		life := version.SetOrMapLife(version.Dot{Counter: uint64(i)})
		writes = append(writes, version.Write{Kind: version.Part, Life: life, Born: 10*i + 10, Expires: 10*i + 15, Data: []byte{0}})
	}
	set, _ := version.Siblings{}.PutAll(version.Clock{}, peerActor("eu", 1), writes)
	add := &types.Update{Type: types.Set, Changes: []types.Change{{Action: types.Put, Field: []byte("tea")}}}
	for wall, want := range map[int64]contract.Code{1000: contract.CodeOK, int64(time.Hour): contract.CodeSetTooLarge} {
		known := set
		if want == contract.CodeOK {
			known.Versions = known.Versions[:50]
		}
		if _, r := us.applyWrite(record{set: known}, core.LocalWrite{Key: newKey("k"), Update: add, Wall: wall}); r.Code != want {
			t.Errorf("with %d hidden lives an addition gets %v; want %v", len(known.Versions), r.Code, want)
		}
	}
}
