package replica

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// lateScenarios are the scenarios in which US misses a change of the TTL that EU has made.
func lateScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "late-member", Bug: "nothing-is-late", Run: lateMember},
		{Name: "late-member-in-round", Bug: "remove-late", Run: lateMemberInRound},
		{Name: "ttl-of-late-member", Bug: "renew-whole-life", Run: ttlOfLateMember},
		{Name: "ttl-behind-member", Bug: "seen-is-late", Run: ttlBehindMember},
		{Name: "late-count", Bug: "late-counts-stay", Run: lateCount},
		{Name: "limiter-after-partition", Bug: "continue-late-life", Run: limiterAfterPartition},
		{Name: "lender-in-round", Bug: "remove-lender", Run: lenderInRound},
		{Name: "counters-expire-alone", Bug: "join-counters", Run: countersExpireAlone},
		{Name: "persist-beside-renewal", Bug: "deadline-beats-never", Run: persistBesideRenewal},
		{Name: "delete-misses-ttl", Bug: "forget-read-ttls", Run: deleteMissesTTL},
		{Name: "lives-of-release-0.9", Bug: "old-counters-alone", Run: livesOfRelease09},
	}
}

// lateSet returns two datacentres after US has added jam at 200 to a set that EU has let expire at 100.
func lateSet(t *testing.T, known int64) (us, eu *owner) {
	t.Helper()
	us, eu = twoOwners(t)
	us.sadd("tea")
	if known != 0 {
		us.expire(known)
	}
	us.exchange(eu)
	eu.at(50).expire(100)
	us.at(60).sadd("milk")
	us.at(200).sadd("jam")
	us.exchange(eu)
	return us, eu
}

func lateMember(t *testing.T) string {
	us, _ := lateSet(t, 0)
	bad := us.differs(9000, "jam")
	us, _ = lateSet(t, 500)
	us.at(300).sadd("oil")
	return bad + us.differs(310, "jam oil until 500") + us.differs(500, "")
}

// removeExpired does what a removal round does with the lives that have expired until a time.
func (o *owner) removeExpired(until int64) {
	versions := types.Removable([]version.Siblings{o.read()}, expiry.Bounds{ExpiredBy: until})
	o.RemoveVersions(newKey("k"), versions, &o.out)
	o.commit()
}

func lateMemberInRound(t *testing.T) string {
	us, _ := lateSet(t, 0)
	us.removeExpired(1000)
	if left := us.read().Live(); len(left) != 1 {
		return fmt.Sprintf("the round has left %v; want only the late member", left)
	}
	return us.differs(1000, "jam")
}

func ttlOfLateMember(t *testing.T) string {
	us, eu := lateSet(t, 0)
	eu.at(300).expire(600)
	bad := eu.differs(310, "jam until 600")
	eu.expire(400)
	bad += eu.differs(310, "jam until 400") + eu.differs(400, "")

	// US misses these TTLs too.
	us.at(450).sadd("oil")
	us.exchange(eu)
	us.expire(0)
	return bad + us.differs(9000, "oil")
}

// The clock of US is ahead. EU has seen its member, and sets a deadline before the member's timestamp.
func ttlBehindMember(t *testing.T) string {
	us, eu := twoOwners(t)
	us.sadd("tea")
	us.at(200).sadd("jam")
	us.exchange(eu)
	eu.at(50).expire(100)
	return eu.differs(300, "")
}

// US counts after a TTL of 49 has run out, in a counter and in a map.
func lateCount(t *testing.T) string {
	us, eu := twoOwners(t)
	eu.incr()
	us.exchange(eu)
	eu.at(50).expire(100)
	us.at(200).incr()
	us.exchange(eu)
	bad := us.differs(210, "1 until 250") + us.differs(250, "")

	us, eu = twoOwners(t)
	add := func(field string) {
		us.change(types.Map, types.Change{Action: types.Add, Field: []byte(field), Number: 1})
	}
	add("hits")
	add("name")
	us.exchange(eu)
	eu.at(50).expire(100)
	us.at(200).change(types.Map, types.Change{Action: types.Put, Field: []byte("name"), Value: []byte("Ada")})
	add("hits")
	us.exchange(eu)
	return bad + us.differs(210, "hits name") + us.differs(300, "name")
}

// missedWindows returns two datacentres after US has counted until 201 in a life without a TTL. EU has had a window from 2 to 52.
func missedWindows(t *testing.T) (us, eu *owner) {
	t.Helper()
	us, eu = twoOwners(t)
	us.incr()
	eu.incr()
	eu.expire(53)
	us.at(200).incr()
	us.exchange(eu)
	return us, eu
}

func limiterAfterPartition(t *testing.T) string {
	us, _ := missedWindows(t)
	us.at(220).incr()
	us.at(240).incr()
	return us.differs(245, "4 until 251") + us.differs(251, "")
}

func lenderInRound(t *testing.T) string {
	us, _ := missedWindows(t)
	us.removeExpired(210)
	return us.differs(220, "2 until 251") + us.differs(251, "")
}

func countersExpireAlone(t *testing.T) string {
	us, eu := twoOwners(t)
	us.incr()
	us.expire(9000)
	eu.at(50).change(types.Value, types.Change{Action: types.Add, Number: 100})
	eu.expire(100)
	us.exchange(eu)
	return us.differs(60, "101 until 9000") + us.differs(100, "1 until 9000")
}

func persistBesideRenewal(t *testing.T) string {
	us, eu := twoOwners(t)
	us.set("x", 100)
	us.exchange(eu)
	us.expire(0)
	eu.at(50).expire(200)
	us.exchange(eu)
	return us.differs(9000, "x")
}

// A client reads a set with a TTL in EU, and deletes it in US, which has missed the TTL. US has added a member meanwhile.
func deleteMissesTTL(t *testing.T) (bad string) {
	for _, known := range []int64{0, 100} {
		us, eu := twoOwners(t)
		eu.sadd("tea")
		if known != 0 {
			eu.expire(known)
		}
		us.exchange(eu)
		found := eu.at(50).expire(500)
		us.at(60).sadd("jam")
		counts := types.CountsOf(found, false, types.MaxContextCounts)
		us.do(core.LocalWrite{Context: found.Clock, Counts: counts, Write: version.Write{Tombstone: true}})
		us.exchange(eu)
		bad += eu.differs(200, "jam until 500") + eu.differs(500, "")
	}
	return bad
}

// The sets were recorded with release 0.9. Each is the merge of what two nodes have written during a network partition.
func livesOfRelease09(t *testing.T) (bad string) {
	for _, c := range []struct {
		encoded, want string
		at            int64
	}{
		{ // US counts 1 until 9000. Then EU counts 100 until 100.
			"0102026575010000000000000001020275730100000000000000010200040001e03200000000000000acb7c4947ae61b483200000000000000060900c8010000" +
				"00027532000000000000006400000000000000acb7c4947ae61b48000101e00a000000000000006c7b082ae96d8ceb0a00000000000000050900020000010275" +
				"0a0000000000000028230000000000006c7b082ae96d8ceb00",
			"101 until 9000", 8999,
		},
		{ // US counts at 10 and 200 without a TTL, and EU until 100.
			"0102026575010000000000000001020275730100000000000000010200030001e03200000000000000acb7c4947ae61b483200000000000000060900c8010000" +
				"00027532000000000000006400000000000000acb7c4947ae61b48000102e0c8000000000000006c7b082ae96d8ceb0a00000000000000050901040000",
			"2", 9000,
		},
		{ // US adds tea until 100, and EU jam until 200.
			"0102026575010000000000000001020275730100000000000000010200040001d03200000000000000adb7c4947ae61b4832000000000000000606036a616d00" +
				"0002753200000000000000c800000000000000adb7c4947ae61b48000101d00a000000000000006d7b082ae96d8ceb0a00000000000000060603746561000102" +
				"750a0000000000000064000000000000006d7b082ae96d8ceb00",
			"jam tea until 200", 199,
		},
	} {
		encoded, err := hex.DecodeString(c.encoded)
		if err != nil {
			t.Fatal(err)
		}
		set, _, err := version.DecodeSiblings(encoded)
		if err != nil {
			t.Fatal(err)
		}
		us, _ := twoOwners(t)
		us.upgrade(set)
		bad += us.differs(c.at, c.want)
	}
	return bad
}

// The late TTL of a member stays in force when the extension of its life arrives.
func TestLateTTLBesideExtension(t *testing.T) {
	us, eu := twoOwners(t)
	us.sadd("tea")
	us.exchange(eu)
	eu.at(50).expire(100)
	eu.apply(us.at(200).sadd("jam"))
	eu.at(210).expire(9000)
	us.expire(500)
	us.exchange(eu)
	if bad := us.differs(300, "jam tea until 9000") + us.differs(500, "jam until 9000"); bad != "" {
		t.Error(bad)
	}
}

// A part of a set that had the TTL of another life does not fall back to its own TTL when a client removes the other one.
func TestPersistOfJoinedLife(t *testing.T) {
	us, eu := twoLives(t)
	eu.expire(0)
	us.exchange(eu)
	bad := us.differs(500, "jam tea")
	us.expire(600)
	if bad += us.differs(500, "jam tea until 600"); bad != "" {
		t.Error(bad)
	}
}

// Release 0.9 has indexed a set with a late member by the deadline of its life.
func TestOldDueEntryIsReplaced(t *testing.T) {
	us, _ := lateSet(t, 500)
	storeKey := newKey("k").Data()
	p := us.hints.partitionAt(kvstore.DataPosition(storeKey))
	if due := expiry.DueOf(us.read()); due.Expired != 500 {
		t.Fatalf("the key is due %+v; want it expired at 500", due)
	}
	var out core.Out
	if _, current := us.DueSet(kvstore.DueKey(p, kvstore.DueExpired, 100, storeKey), &out); current {
		t.Fatal("the old entry is current")
	}
	want := kvstore.DueKey(p, kvstore.DueExpired, 500, storeKey)
	if !slices.ContainsFunc(out.Writes, func(w kvstore.Write) bool { return !w.Delete && bytes.Equal(w.Key, want) }) {
		t.Errorf("the writes %v lack the new entry", out.Writes)
	}
}
