package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxEntries limits the clock entries in the answer for one set. It is enough for 100
	// siblings with 1000 entries each, which is more than writes can create. Merges can
	// create more. Then the answer has only the first siblings.
	maxEntries = 100 * id.MaxClockEntries

	// maxParts limits the versions in the answer for a counter, set or map. Each member or field has at least one.
	maxParts = 100

	// MaxReplicaBytes limits the JSON of a Replica. It is enough for two sets with maxEntries, each of at most 120 bytes.
	MaxReplicaBytes = 24 << 20
)

// Reserve takes bytes from the caller's budget of memory until release is called. It reports false if they are not free.
type Reserve func(bytes int64) (release func(), ok bool)

// Own returns what this node stores. If the code is not CodeOK, it says why there is no
// result.
func Own(
	ctx context.Context, backend rules.Backend, st *telemetry.ClusterStatus, key kvstore.Key, timeout time.Duration, reserve Reserve,
) (*Replica, contract.Code) {
	own := backend.Do(ctx, &clientop.Request{Op: clientop.OpInspect, Key: key}, timeout)
	if own.Code != contract.CodeOK && own.Code != contract.CodeNotFound {
		return nil, own.Code
	}
	hint := backend.Do(ctx, &clientop.Request{Op: clientop.OpInspectHint, Key: key}, timeout)
	if hint.Code != contract.CodeOK && hint.Code != contract.CodeNotFound {
		return nil, hint.Code
	}
	release, ok := reserve(rules.DataBytes(own.Set)) // the digest needs the same memory again
	if !ok {
		return nil, contract.CodeOverloaded
	}
	defer release()
	now := time.Now().UnixNano()
	out := &Replica{
		Layout: st.Layouts.Stamp().Layout.String(), Phase: st.Layouts.Phase.String(),
		Copy: setOf(own.Set, now),
	}
	if hint.Hint != nil {
		out.Hint = hintOf(st, hint.Hint, now)
	}
	return out, contract.CodeOK
}

// setOf returns a set as it is at the time now, in Unix nanoseconds.
func setOf(set version.Siblings, now int64) Set {
	listed := listedOf(set)
	out := Set{
		Content: describe(set, now), Siblings: make([]Sibling, len(listed)), Omitted: len(set.Versions) - len(listed), Clock: vectorOf(set.Clock),
	}
	for _, d := range set.Clock.Dots() {
		out.Dots = append(out.Dots, dotOf(d))
	}
	if !set.IsEmpty() {
		out.Digest = fmt.Sprintf("%016x", xxhash.Sum64(expiry.WithoutExpiring(set).AppendBinary(nil)))
	}
	key := expiry.Of(set)
	for i, at := range listed {
		v := &set.Versions[at]
		out.Siblings[i] = Sibling{
			Dot: dotOf(v.Dot), Clock: vectorOf(set.ClockOf(at)), Timestamp: time.Unix(0, v.Timestamp).UTC(), Expires: optionalTime(key.ExpiryOf(v)),
			Tombstone: v.Tombstone, SetsExpiry: v.Kind == version.Expiry, Expired: key.HasExpired(v, now), Dropped: v.Dropped, Bytes: len(v.Data),
		}
		if !v.WriteID.IsZero() {
			out.Siblings[i].WriteID = v.WriteID.String()
		}
	}
	return out
}

// listedOf returns the indexes of the versions that an answer has: all, or the latest ones of a large set or map.
func listedOf(set version.Siblings) []int {
	listed := make([]int, len(set.Versions))
	for i := range listed {
		listed[i] = i
	}
	if set.CountParts() > maxParts {
		slices.SortFunc(listed, func(a, b int) int { return cmp.Compare(set.Versions[b].Timestamp, set.Versions[a].Timestamp) })
		listed = listed[:maxParts]
		slices.Sort(listed)
	}
	return listed[:min(len(listed), maxEntries/max(1, set.Clock.Len()))]
}

// describe returns the counter, set or map that a set of versions is, or nil.
func describe(set version.Siblings, now int64) *Content {
	if !slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Kind == version.Part || v.Kind == version.Count }) {
		return nil
	}
	typ, fields := types.Read(set, now)
	n := len(fields)
	out := &Content{Bytes: rules.DataBytes(set)}
	switch typ {
	case types.None:
		return nil
	case types.Set:
		out.Type, out.Members = "set", &n
	case types.Map:
		out.Type, out.Fields = "map", &n
	case types.Value:
		number, ok := types.Number(fields[0].Value)
		if !ok {
			return nil
		}
		out.Type, out.Value = "counter", &number
	}
	return out
}

func hintOf(st *telemetry.ClusterStatus, h *clientop.HintItem, now int64) *Hint {
	out := &Hint{Owners: make([]HintOwner, len(h.Owners)), Kept: setOf(h.Set, now)}
	for i, o := range h.Owners {
		out.Owners[i] = HintOwner{ID: st.HintTarget(o.Node), Data: o.Data, Since: optionalTime(o.Since)}
	}
	return out
}

// optionalTime converts Unix nanoseconds, of which 0 means none.
func optionalTime(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}

func vectorOf(c version.Clock) map[string]uint64 {
	out := make(map[string]uint64, len(c.Vector()))
	for _, d := range c.Vector() {
		out[d.Actor.String()] = d.Counter
	}
	return out
}

func dotOf(d version.Dot) Dot { return Dot{Actor: d.Actor.String(), Counter: d.Counter} }
