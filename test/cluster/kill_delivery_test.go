//go:build long

package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// hintsOf returns the number of keys with hints on a node. It returns an error if the node does
// not serve yet.
func hintsOf(p *process) (keys uint64, err error) {
	s, err := p.status()
	if err != nil {
		return 0, err
	}
	for _, pending := range s.Hints.Pending {
		keys += pending.Keys
	}
	return keys, unless(s.Serving, "%s does not serve yet", p.ID)
}

// awaitNoHints waits until these nodes have delivered all their hints.
func awaitNoHints(t *testing.T, nodes []*process) {
	t.Helper()
	until(t, "all hints to be delivered", func() error {
		for _, p := range nodes { // together, because a node may pass hints to another one
			left, err := hintsOf(p)
			if err != nil {
				return err
			}
			if left > 0 {
				return fmt.Errorf("%s has %d", p.ID, left)
			}
		}
		return nil
	})
}

// TestKillDuringHintDelivery restarts a node and kills another one while that delivers its hints.
// No write may be lost, and no hint may be left. Anti-entropy is off.
func TestKillDuringHintDelivery(t *testing.T) {
	t.Parallel()
	const keys = 500
	// Each node may deliver 640 KiB a second, so that the kill comes in the middle.
	nodes := startNodes(t, 4, "--anti-entropy-interval", "0s", "--admission-bytes-per-second", "655360")
	gone := nodes[3]
	gone.kill()
	value := func(i int) string { return fmt.Sprint("value-", i, strings.Repeat("-", 2000)) }
	each(t, keys, func(i int) error {
		code, body, err := nodes[i%3].put(fmt.Sprint("key-", i), value(i), "")
		if err == nil && code != http.StatusNoContent {
			err = fmt.Errorf("put: %d %s", code, body)
		}
		return err
	})
	before := uint64(0)
	until(t, "hints at n1", func() (err error) {
		if before, err = hintsOf(nodes[0]); err != nil {
			return err
		}
		return unless(before > 0, "there are none")
	})
	gone.restart()
	until(t, "n1 to start the delivery", func() error {
		left, err := hintsOf(nodes[0])
		if err != nil {
			return err
		}
		return unless(left < before, "%d hints are left", left)
	})
	nodes[0].kill()
	nodes[0].restart()
	awaitNoHints(t, nodes)
	held := 0
	for i := range keys {
		got := gone.inspect(fmt.Sprint("key-", i))
		if got.Error != "" || len(got.Values) == 0 {
			continue // not an owner; the number of keys below detects a loss
		}
		held++
		for _, v := range got.Values { // there may be two equal ones: see readContext
			if string(v.Data) != value(i) {
				t.Errorf("key %d on the restarted node: %.20q", i, v.Data)
			}
		}
	}
	if held < keys*3/4*9/10 { // three of four nodes own each key
		t.Errorf("the restarted node has %d of %d keys", held, keys)
	}
	each(t, keys, func(i int) error {
		code, body, _, err := gone.get(fmt.Sprint("key-", i), "?r=3&quorum=strict")
		if err == nil && (code != http.StatusOK || body != value(i)) {
			err = fmt.Errorf("get: %d, %d bytes", code, len(body))
		}
		return err
	})
}
