//go:build upgrade

package cluster

import (
	"fmt"
	"net/http"
	"testing"
)

// TestUpgradeRemovesTombstones deletes keys while a cluster is in the middle of an upgrade. Nodes of both releases must
// remove the tombstones together. The programs wait for a shorter time than others.
func TestUpgradeRemovesTombstones(t *testing.T) {
	t.Parallel()
	const keys = 200
	both := build(t, quickLatestProgram, quickPresentProgram)
	u := newUpgrade(t, 4, both[0], "--tombstone-ttl", removalTime.String(), "--tombstone-interval", "1s")
	for i := range 2 {
		u.restart(i, both[1])
	}
	key := func(i int) string { return fmt.Sprint("deleted-", i) }
	each(t, keys, func(i int) error {
		p := u.all[i%len(u.all)]
		if err := u.store(p, key(i), []byte("v")); err != nil {
			return err
		}
		return u.retry("a delete through "+p.ID, func() error {
			a, err := p.do(http.MethodDelete, "/v1/kv/"+key(i)+"?overwrite=true&w=3&quorum=strict&timeout=1m", nil)
			if err == nil && a.Status != http.StatusNoContent {
				err = fmt.Errorf("status %d: %s", a.Status, a.Body)
			}
			return err
		})
	})
	for _, p := range u.all { // the first owner of a key starts the removal
		u.until(p.ID+" to forget keys", func() error {
			s, err := p.status()
			if err == nil && (s.Forgetting.Reaped == 0 || s.Forgetting.Waiting > 0) {
				err = fmt.Errorf("the status is %+v", s)
			}
			return err
		})
	}
	each(t, keys, func(i int) error { return u.awaitTombstonesRemoved(key(i)) })
}

// awaitTombstonesRemoved waits until no node has a version of the key, not even a tombstone.
func (u *upgrade) awaitTombstonesRemoved(key string) error {
	for _, p := range u.all {
		if err := u.retry(p.ID+" to forget "+key, func() error {
			set, err := p.copyOf(key)
			if err == nil && !set.IsEmpty() {
				err = fmt.Errorf("the replica is %v", set)
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}
