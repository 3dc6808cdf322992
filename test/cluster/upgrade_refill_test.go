//go:build upgrade

package cluster

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

const refillValueBytes = 1024

// refillValue returns a value that does not compress, and is always the same for a number.
func refillValue(i int) []byte {
	value := make([]byte, refillValueBytes)
	_, _ = rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, i))).Read(value) // never fails
	return value
}

// refill returns the node's refill, or nil if it is filled. It returns an error unless the node sees a settled cluster,
// because a node that has not joined has no refill either.
func (p *process) refill() (*nodestatus.Refill, error) {
	s, err := p.status()
	if err != nil {
		return nil, err
	}
	if err := testclient.Unsettled(&s, replicas); err != nil {
		return nil, err
	}
	self := s.Members[slices.IndexFunc(s.Members, func(m nodestatus.Member) bool { return m.ID == p.ID })]
	return self.Refill, unless(self.Incomplete == 0, "%d partitions were copied from too few owners", self.Incomplete)
}

// unfilled returns an error unless the node is filled.
func (p *process) unfilled() error {
	r, err := p.refill()
	if r != nil {
		return fmt.Errorf("its refill is %+v", *r)
	}
	return err
}

// awaitRefill waits until the node's refill meets a condition. It fails the test if the node is filled before that.
func (p *process) awaitRefill(what string, met func(*nodestatus.Refill) bool) {
	p.t.Helper()
	until(p.t, what, func() error {
		r, err := p.refill()
		if err != nil {
			return err
		}
		if r == nil {
			p.t.Fatalf("%s counts as filled while the test waits for %s", p.ID, what)
		}
		return unless(met(r), "its refill is %+v", *r)
	})
}

// TestUpgradeBackWhileUnfilled replaces a disk in a cluster of the latest release. The present program must refill it from
// these nodes. If the node changes its release before it is filled, each program must continue the refill of the other one.
func TestUpgradeBackWhileUnfilled(t *testing.T) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) { backWhileUnfilled(t) })
	t.Run("encrypted", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "disk.key")
		if err := os.WriteFile(file, base64.StdEncoding.AppendEncode(nil, refillValue(0)[:32]), 0o600); err != nil {
			t.Fatal(err)
		}
		backWhileUnfilled(t, "--encryption-key-file", file)
	})
}

func backWhileUnfilled(t *testing.T, args ...string) {
	t.Parallel()
	const keys, changed = 2000, 100
	both := build(t, latestProgram, presentProgram)
	old, present := both[0], both[1]
	u := newUpgrade(t, replicas, old, append(args, "--anti-entropy-interval", "0")...) // only the refill copies keys
	n1, values := u.all[0], make([]string, keys+changed)
	write := func(from, to, round int) {
		each(t, to-from, func(i int) error {
			i += from
			values[i] = string(refillValue(round*len(values) + i))
			code, body, err := n1.put(refillKey(i), values[i], "?overwrite=true&quorum=strict&w=3")
			if err == nil && code != http.StatusNoContent {
				err = fmt.Errorf("status %d: %s", code, body)
			}
			return err
		})
	}
	fast := u.args
	slow := slices.Concat(fast, []string{"--admission-max-slots", "1", "--admission-bytes-per-second", "65536"})
	restart := func(run program, args []string, empty bool) {
		u.end(0, false)
		if empty {
			if err := os.RemoveAll(n1.data); err != nil {
				t.Fatal(err)
			}
		}
		u.args = args
		u.start(0, run)
		u.awaitStable()
	}
	awaitKeys := func(n int) {
		u.until("n1 to be filled", n1.unfilled)
		each(t, n, func(i int) error { return n1.lacks(refillKey(i), values[i]) })
	}
	awaitRemainder := func() {
		n1.awaitRefill("n1 to go on with the partitions that are left", func(r *nodestatus.Refill) bool {
			return r.Partitions < u.partitions(0)
		})
	}
	write(0, keys, 0)
	restart(present, fast, true)
	awaitKeys(keys)

	restart(present, slow, true)
	n1.awaitRefill("n1 to be partly filled", func(r *nodestatus.Refill) bool { return r.Left < r.Partitions })
	restart(old, slow, false)
	awaitRemainder()
	through := &balanced{nodes: []*process{n1}}
	each(t, changed, func(i int) error { return through.want(refillKey(i), values[i]) })
	write(keys-changed, keys+changed, 1)

	restart(present, slow, false)
	awaitRemainder()
	restart(present, fast, false)
	awaitKeys(len(values))
}
