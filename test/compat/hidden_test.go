//go:build long

package compat

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// compareHiddenLives checks that a node still has the data of all hidden versions, which no read shows. A node needs that data if it
// learns that another node has extended the TTL.
func (s *openedStore) compareHiddenLives(n *dynamo.Node) {
	s.t.Helper()
	inUse := make(map[string]bool) // the types of the keys that have hidden lives beside their present content
	for i := range s.keys {
		k := &s.keys[i]
		if k.IsRow() {
			continue // the recorded replica has only a digest, which compareCopies compares
		}
		recorded := s.hiddenIn(k.Own[n.ID()])
		if len(recorded) == 0 {
			continue
		}
		own, err := released.Own(s.t.Context(), n.Addr(), k.Name)
		s.fatal(err)
		if now := s.hiddenIn(own); !slices.EqualFunc(recorded, now, sameHidden) {
			s.errorf("%s on %s had the hidden versions %+v, and has %+v", k, n.ID(), recorded, now)
		}
		inUse[k.Type] = inUse[k.Type] || exists(k)
	}
	for _, typ := range []string{released.Counter, released.Set, released.Map} {
		if released.HidesLives(s.release) && !inUse[typ] {
			s.errorf("the recorded data of %s has no %s with content and hidden lives", n.ID(), typ)
		}
	}
}

// hiddenIn returns the versions of a replica that have expired and still have their data.
func (s *openedStore) hiddenIn(replica json.RawMessage) []version.Version {
	s.t.Helper()
	set, err := setOf(replica)
	s.fatal(err)
	if !set.Hides() {
		return nil
	}
	key, now := expiry.Of(set), time.Now().UnixNano()
	return slices.DeleteFunc(slices.Clone(set.Versions), func(v version.Version) bool {
		return !key.HasExpired(&v, now) || !key.KeepsData(&v) || v.Dropped
	})
}

func sameHidden(a, b version.Version) bool {
	return a.Dot == b.Dot && a.Life == b.Life && a.Born == b.Born && a.Expires == b.Expires && bytes.Equal(a.Data, b.Data)
}
