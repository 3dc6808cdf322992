//go:build long

package compat

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// storedCopy is one node's replica of a key or row.
type storedCopy struct {
	node    *dynamo.Node
	replica json.RawMessage
	set     version.Siblings // of a key
	digest  string           // of a row
}

// compareAllOwners checks that each key and row is complete on all its owners. It sends no read that could repair one.
func (s *openedStore) compareAllOwners() {
	s.t.Helper()
	for i := range s.keys {
		k := &s.keys[i]
		if copies := s.awaitCopies(k); k.IsRow() {
			s.compareRowCopies(k, copies)
		} else {
			s.compareKeyCopies(k, copies)
		}
	}
}

// awaitCopies returns the replicas of a key or row when there is one for each owner. A stable status does not imply this:
// a former owner shows the end of a layout change before its shards have reported the keys that they must hand over.
func (s *openedStore) awaitCopies(k *released.Key) (copies []storedCopy) {
	s.t.Helper()
	s.fatal(released.Await(s.t.Context(), fmt.Sprintf("%s to be on %d nodes", k, s.replicas()), func() error {
		copies = nil
		var ids []string
		for _, n := range s.nodes {
			if c, stored := s.readCopy(n, k); stored {
				copies, ids = append(copies, c), append(ids, n.ID())
			}
		}
		if len(copies) != s.replicas() {
			return fmt.Errorf("it is on %q", ids)
		}
		return nil
	}))
	return copies
}

// readCopy returns a node's replica of a key or row, if it has one.
func (s *openedStore) readCopy(n *dynamo.Node, k *released.Key) (c storedCopy, stored bool) {
	s.t.Helper()
	replica, err := released.Own(s.t.Context(), n.Addr(), k.Name)
	s.fatal(err)
	if k.IsRow() {
		var row struct {
			Siblings []json.RawMessage
			Digest   string
		}
		s.fatal(json.Unmarshal(replica, &row))
		return storedCopy{node: n, replica: replica, digest: row.Digest}, len(row.Siblings) > 0
	}
	set, err := setOf(replica)
	s.fatal(err)
	return storedCopy{node: n, replica: replica, set: set}, !set.IsEmpty()
}

// compareKeyCopies checks that all replicas of a key have the recorded content and the same versions.
func (s *openedStore) compareKeyCopies(k *released.Key, copies []storedCopy) {
	s.t.Helper()
	now := time.Now().UnixNano()
	first := expiry.Drop(copies[0].set, now) // nodes drop expired versions at different times
	for _, c := range copies {
		if s.compareContent(c.node, k, c.replica) && !first.Equal(expiry.Drop(c.set, now)) {
			s.errorf("%s has other versions on %s than on %s", k, c.node.ID(), copies[0].node.ID())
		}
	}
}

// compareRowCopies checks that all replicas of a row have the same versions.
func (s *openedStore) compareRowCopies(k *released.Key, copies []storedCopy) {
	s.t.Helper()
	for _, c := range copies[1:] {
		if c.digest != copies[0].digest {
			s.errorf("%s has other versions on %s than on %s", k, c.node.ID(), copies[0].node.ID())
		}
	}
}
