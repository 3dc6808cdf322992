package types

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the TTLs in a client's context. The clock of a context covers the expiry versions that the client has read, but does
// not tell them from content. A node that has missed one would remove it with the client's put or delete.
//
// version.Counts has each TTL as a counter of the type None. Its only amount names the dot, and its field is:
//
//	ttl = life (8 bytes), expiry, timestamp, birth

// ttlsOf returns the latest TTLs of the lives that have content, as many as a put or delete keeps.
func ttlsOf(set version.Siblings) (ttls []part) {
	if set.CountExpiries() == 0 {
		return nil
	}
	k := expiry.Of(set)
	var found []*version.Version
	for i := range set.Versions {
		v := &set.Versions[i]
		isTTL := v.IsLateTTL() || v.IsLifeTTL() && !v.IsFreshStart()
		if isTTL && k.Find(v.Life).HasContent {
			found = append(found, v)
		}
	}
	slices.SortStableFunc(found, func(a, b *version.Version) int { return cmp.Compare(b.Timestamp, a.Timestamp) })
	for _, v := range found[:min(len(found), expiry.MaxPastExpiries)] {
		field := binary.LittleEndian.AppendUint64(nil, uint64(v.Life))
		for _, t := range [...]int64{v.Expires, v.Timestamp, v.Born} {
			field = binary.AppendVarint(field, t)
		}
		ttls = append(ttls, part{field: field, seen: []amount{{actor: v.Dot.Actor, at: v.Dot.Counter}}})
	}
	return ttls
}

// decodeTTL returns the expiry version that a counter of the type None stands for. ok is false if it is malformed.
func decodeTTL(p *part) (w version.Write, dot version.Dot, ok bool) {
	d := decode.NewReader(p.field)
	w = version.Write{Tombstone: true, Kind: version.Expiry, Life: version.Life(d.LittleEndian64("life"))}
	w.Expires, w.Timestamp, w.Born = d.Varint(), d.Varint(), d.Varint()
	fitsLife := w.Born == 0 && w.Life != 0 || w.Born < 0 && w.Life > version.OwnLife
	if d.End() != nil || len(p.seen) != 1 || !fitsLife || w.Expires < 0 {
		return version.Write{}, version.Dot{}, false
	}
	return w, version.Dot{Actor: p.seen[0].actor, Counter: p.seen[0].at}, true
}

// MissedTTLs returns copies of the expiry versions that a client has read, and that have not arrived in a set. The client's put or
// delete must write them, because they hold for the additions that survive it.
func MissedTTLs(set version.Siblings, counts version.Counts, write version.WriteID) (copies []version.Write) {
	read, _ := decodeCounts(counts) // they were checked when they arrived
	for i := range read {
		if read[i].typ != None {
			continue
		}
		if w, dot, _ := decodeTTL(&read[i]); !set.Clock.Covers(dot) {
			w.ID = write
			copies = append(copies, w)
		}
	}
	return copies
}
