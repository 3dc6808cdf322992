package rules

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Shown is a live value as clients see it.
type Shown struct {
	Data      []byte        // immutable
	Clock     version.Clock // covers all siblings with these bytes
	Timestamp int64         // of the latest of these siblings, in Unix nanoseconds
	Expires   int64         // when the last of these siblings expires, in Unix nanoseconds; 0: never
}

// Show appends the values of a set, as clients see them, to out. It omits tombstones. It
// merges siblings with equal bytes, which a retried write without an ID may leave. The
// stored set keeps them, and its context covers all siblings. The values are in the order
// of their dots.
func Show(out []Shown, set version.Siblings) []Shown {
	first := len(out)
	for i := range set.Versions {
		v := &set.Versions[i]
		if !v.IsLive() {
			continue
		}
		if twin := find(out[first:], v.Data); twin != nil {
			twin.Clock = twin.Clock.Join(set.ClockOf(i))
			twin.Timestamp = max(twin.Timestamp, v.Timestamp)
			if twin.Expires != 0 && (v.Expires == 0 || v.Expires > twin.Expires) {
				twin.Expires = v.Expires
			}
			continue
		}
		out = append(out, Shown{Data: v.Data, Clock: set.ClockOf(i), Timestamp: v.Timestamp, Expires: v.Expires})
	}
	return out
}

// find returns the value with these bytes, or nil if there is none.
func find(shown []Shown, data []byte) *Shown {
	for i := range shown {
		if bytes.Equal(shown[i].Data, data) {
			return &shown[i]
		}
	}
	return nil
}
