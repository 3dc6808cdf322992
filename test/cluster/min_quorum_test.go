//go:build long

package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// lastKeys is the number of keys that startLast writes.
const lastKeys = 50

func lastKey(i int) string { return fmt.Sprint("key-", i) }

// startLast starts a cluster with --min-w 1, kills all nodes but the first one, and writes keys through
// it. Each answer must have one of these headers. It returns when the node knows what the others
// have missed.
func startLast(t *testing.T, size int, quorums ...string) (last *process, others []*process) {
	t.Helper()
	t.Parallel()
	nodes := startNodes(t, size, "--min-w", "1", "--anti-entropy-interval", "5s")
	last, others = nodes[0], nodes[1:]
	for _, p := range others {
		p.kill()
	}
	each(t, lastKeys, func(i int) error {
		a, err := last.do(http.MethodPut, "/v1/kv/"+lastKey(i), []byte(lastKey(i)))
		if err != nil {
			return err
		}
		if met := a.Header.Get("Dynamo-Quorum"); a.Status != http.StatusNoContent || !slices.Contains(quorums, met) {
			return fmt.Errorf("status %d, Dynamo-Quorum %q, %s", a.Status, met, a.Body)
		}
		return nil
	})
	until(t, "hints for the nodes that are down", func() error {
		s, err := last.status()
		if err != nil {
			return err
		}
		return unless(s.Hints.Records == lastKeys, "there are %d", s.Hints.Records)
	})
	return last, others
}

// TestLastNodeTakesWrites kills two of three nodes. The last one takes writes, and says that it alone
// has them. It must not stop before the others have got them.
func TestLastNodeTakesWrites(t *testing.T) {
	last, others := startLast(t, 3, "replicas=1; hinted=0; required=2")
	mayStop := func() (code int, body string) { return others[0].change("/v1/may-stop", node(last.ID)) }
	others[0].restart()
	until(t, "a refusal because the writes may be on one node", func() error {
		code, body := mayStop()
		if code == http.StatusOK {
			t.Fatal("the node may stop, although another one has missed its writes")
		}
		return unless(strings.Contains(body, "may be the only one that has them"), "it is %s", body)
	})
	others[1].restart()
	last.awaitMayStop(others[0])
	for _, p := range others {
		for i := range lastKeys {
			if err := p.lacks(lastKey(i), lastKey(i)); err != nil {
				t.Errorf("%s may stop: %v", last.ID, err)
			}
		}
	}
}

// TestFirstNodeBackGetsCopies kills four of five nodes. The first one that returns gets a copy of each
// key: in its replica if it is an owner, and otherwise in its hints.
func TestFirstNodeBackGetsCopies(t *testing.T) {
	_, others := startLast(t, 5, "replicas=1; hinted=0; required=2", "replicas=1; hinted=1; required=2")
	back := others[0]
	back.restart()
	untilRarely(t, "a second copy of each key", func() error {
		s, err := back.status()
		if err != nil {
			return err
		}
		copies := int(s.Hints.Records)
		for i := range lastKeys {
			if back.lacks(lastKey(i), lastKey(i)) == nil {
				copies++
			}
		}
		return unless(s.Serving && copies == lastKeys, "serving %v, and there are %d copies", s.Serving, copies)
	})
	if s, err := back.status(); err != nil || s.Hints.Records == 0 {
		t.Errorf("%s owns all keys, so the test has tested nothing: %+v, %v", back.ID, s.Hints, err)
	}
}
