//go:build long

package compat

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/debugapi"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// contentOf returns what a node's own replica means at a time, if clients expect this type. stored is false if
// the node has no replica. The replica is an answer of /rpc/get.
func contentOf(replica json.RawMessage, typ string, at time.Time) (c released.Content, stored bool, err error) {
	set, err := setOf(replica)
	if err != nil || set.IsEmpty() {
		return c, false, err
	}
	c = released.Content{Type: typ, Values: [][]byte{}}
	if expires := types.ExpiryOf(set, at.UnixNano()); expires != 0 {
		c.Expires = timeText(expires)
	}
	if typ == released.Value {
		values, _ := types.AsValues(set, at.UnixNano())
		for _, v := range values.Live() {
			c.AddSibling(v.Data, timeText(v.Timestamp))
		}
		return c, true, nil
	}
	found, fields := types.Read(set, at.UnixNano())
	for _, f := range fields {
		switch found {
		case types.None:
		case types.Value:
			c.Values = append(c.Values, f.Value)
		case types.Set:
			c.Values = append(c.Values, f.Name)
		case types.Map:
			c.Fields = append(c.Fields, released.Field(f))
		}
	}
	return c, true, nil
}

// timeText returns a time as nodes write it.
func timeText(ns int64) string { return time.Unix(0, ns).UTC().Format(time.RFC3339Nano) }

// setOf decodes a replica.
func setOf(replica json.RawMessage) (set version.Siblings, err error) {
	var reply debugapi.GetReply
	if err := json.Unmarshal(replica, &reply); err != nil {
		return set, err
	}
	var vector, dots []version.Dot
	for actor, counter := range reply.Clock.Vector {
		vector, err = appendDot(vector, debugapi.Dot{Actor: actor, Counter: counter}, err)
	}
	for _, d := range reply.Clock.Dots {
		dots, err = appendDot(dots, d, err)
	}
	for i := range reply.Values {
		v := &reply.Values[i]
		one := version.Version{Timestamp: v.Timestamp.UnixNano(), Tombstone: v.IsTombstone, Dropped: v.IsDropped, Born: v.Born, Data: v.Data}
		if !v.Expires.IsZero() {
			one.Expires = v.Expires.UnixNano()
		}
		switch v.Kind {
		case "part":
			one.Kind = version.Part
		case "count":
			one.Kind = version.Count
		case "end":
			one.Kind = version.Expiry
		}
		life, lifeErr := strconv.ParseUint(cmp.Or(v.Life, "0"), 16, 64)
		one.Life, err = version.Life(life), cmp.Or(err, lifeErr)
		var dot []version.Dot
		if dot, err = appendDot(nil, *v.Dot, err); err == nil {
			one.Dot = dot[0]
		}
		set.Versions = append(set.Versions, one)
	}
	if err != nil {
		return set, err
	}
	slices.SortFunc(set.Versions, func(a, b version.Version) int { return a.Dot.Compare(b.Dot) })
	set.Clock, err = version.NewClock(vector, dots)
	return set, err
}

// appendDot appends a dot, unless there was an error before.
func appendDot(list []version.Dot, d debugapi.Dot, before error) ([]version.Dot, error) {
	if before != nil {
		return nil, before
	}
	actor, err := version.ParseActor(d.Actor)
	return append(list, version.Dot{Actor: actor, Counter: d.Counter}), err
}
