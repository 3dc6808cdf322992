package types

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A client can send any context. A TTL in it must not become a version that nodes refuse to decode.
func TestMalformedTTLsAreRefused(t *testing.T) {
	actor := version.Actor{Node: "a", Epoch: version.Epoch{Start: 1}}
	dot := []amount{{actor: actor, at: 1}}
	const life, noLife = "\x07\x00\x00\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x00\x00\x00\x00"
	for name, c := range map[string]struct {
		ttl     part
		isValid bool
	}{
		"a TTL":             {part{field: []byte(life + "\x04\x02\x00"), seen: dot}, true},
		"a late TTL":        {part{field: []byte(life + "\x04\x02\x01"), seen: dot}, true},
		"a link":            {part{field: []byte(life + "\x04\x02\x02"), seen: dot}, false},
		"a negative expiry": {part{field: []byte(life + "\x01\x02\x00"), seen: dot}, false},
		"no life":           {part{field: []byte(noLife + "\x04\x02\x00"), seen: dot}, false},
		"no dot":            {part{field: []byte(life + "\x04\x02\x00")}, false},
		"too short":         {part{field: []byte(life), seen: dot}, false},
	} {
		var e countsEncoder
		e.add(&c.ttl, MaxContextCounts)
		counts := version.Counts([]byte{allCounts, byte(len(e.actors))}) + version.Counts(e.encodedActors) + version.Counts(e.counters)
		if err := CheckCounts(counts); (err == nil) != c.isValid {
			t.Errorf("%s: the error is %v", name, err)
		}
		set, _ := version.Siblings{}.PutAll(version.Clock{}, actor, append(MissedTTLs(version.Siblings{}, counts, version.WriteID{}), version.Write{}))
		if err := set.Validate(); err != nil || (set.CountExpiries() == 1) != c.isValid {
			t.Errorf("%s: a write makes %v of it (%v)", name, set, err)
		}
	}
}
