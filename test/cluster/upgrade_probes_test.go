//go:build upgrade

package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// largeSibling is the size of a large sibling in bytes. A set of three of them is too large for one
// message, so that nodes send it in parts.
const largeSibling = 100 << 10

// onAllNodes runs a step for each node, all at the same time.
func (u *upgrade) onAllNodes(step func(i int, p *process) error) {
	u.t.Helper()
	eachBy(u.t, len(u.all), len(u.all), func(i int) error { return step(i, u.all[i]) })
}

// testAllNodes lets every node coordinate writes with W=3 and reads with R=3. Each node writes a
// small value under its own key, and a sibling of one large set.
func (u *upgrade) testAllNodes() {
	u.t.Helper()
	n := u.operations() // for new keys in each call
	large := fmt.Sprint("large-", n)
	u.onAllNodes(func(i int, p *process) error {
		key, next := fmt.Sprintf("small-%d-%s", n, p.ID), u.all[(i+1)%len(u.all)]
		if err := u.store(p, key, []byte(p.ID)); err != nil {
			return err
		}
		if err := u.read(next, key, 1, len(p.ID)); err != nil {
			return err
		}
		return u.store(p, large, []byte(strings.Repeat(p.ID, largeSibling/len(p.ID))))
	})
	u.onAllNodes(func(_ int, p *process) error { return u.read(p, large, len(u.all), largeSibling) })
}

// operations returns the number of operations in the log.
func (u *upgrade) operations() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.log.Len()
}

// store writes a value through a node to all owners.
func (u *upgrade) store(p *process, key string, value []byte) error {
	header := map[string]string{"idempotency-key": fmt.Sprint(key, p.ID)} // so that retries create no siblings
	return u.retry(fmt.Sprintf("a put of %d bytes to %s through %s on all owners", len(value), key, p.ID), func() error {
		a, err := p.request(patientRequest, http.MethodPut, "/v1/kv/"+key+"?w=3&quorum=strict&timeout=1m", value, header)
		if err == nil && a.Status != http.StatusNoContent {
			err = fmt.Errorf("status %d: %s", a.Status, a.Body)
		}
		return err
	})
}

// read reads a key from all owners and checks the number of siblings and their size.
func (u *upgrade) read(p *process, key string, siblings, size int) error {
	return u.retry(fmt.Sprintf("%s to read %s from all owners", p.ID, key), func() error {
		a, err := p.request(patientRequest, http.MethodGet, "/v1/kv/"+key+"?r=3&quorum=strict&timeout=1m", nil, nil)
		if err != nil {
			return err
		}
		values, _, err := a.found()
		if err != nil {
			return err
		}
		var sizes []int
		for _, v := range values {
			sizes = append(sizes, len(v))
		}
		if want := slices.Repeat([]int{size}, siblings); !slices.Equal(sizes, want) {
			return fmt.Errorf("the siblings have %v bytes; want %v", sizes, want)
		}
		return nil
	})
}

// ownedKey returns an unused key that p owns.
func (u *upgrade) ownedKey(p *process) (key string, err error) {
	for i := 0; ; i++ {
		key = fmt.Sprintf("given-%d-%s-%d", u.operations(), p.ID, i)
		a, err := p.do(http.MethodGet, "/v1/explain/"+key, nil)
		if err != nil {
			return "", err
		}
		var explained struct{ Layouts []struct{ Owners []string } }
		if err := json.Unmarshal(a.Body, &explained); err != nil || len(explained.Layouts) == 0 {
			return "", fmt.Errorf("%s explains %s with status %d: %s", p.ID, key, a.Status, a.Body)
		}
		if slices.Contains(explained.Layouts[0].Owners, p.ID) {
			return key, nil
		}
	}
}

// testRepair stores a version on one owner only, for each node, and waits until anti-entropy has copied
// it to the other owners. There are no reads that could repair it.
func (u *upgrade) testRepair() {
	u.t.Helper()
	u.onAllNodes(func(_ int, p *process) error {
		key, err := u.ownedKey(p)
		if err != nil {
			return err
		}
		body := fmt.Sprintf(`{"key":%q,"value":{"data":"dg==","vector_clock":{},"timestamp":"2026-01-01T00:00:00Z","is_tombstone":false,"write_id":%q}}`,
			key, version.WriteID{1})
		a, err := p.do(http.MethodPost, "/rpc/put", []byte(body))
		if err == nil && a.Status != http.StatusOK {
			err = fmt.Errorf("status %d: %s", a.Status, a.Body)
		}
		if err != nil {
			return fmt.Errorf("store a version on %s only: %w", p.ID, err)
		}
		return u.retry("anti-entropy to copy a version from "+p.ID+" to all owners", func() error {
			var copies []audit.Replica
			for _, q := range u.all {
				set, err := q.copyOf(key)
				if err != nil {
					return err
				}
				copies = append(copies, audit.Replica{Node: q.ID, Set: set})
			}
			if !audit.Converged(copies, replicas) {
				return fmt.Errorf("the replicas are %v", copies)
			}
			return nil
		})
	})
}
