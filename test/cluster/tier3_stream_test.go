//go:build tier3

package cluster

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

const (
	streamKeys  = 2000
	streamKills = 4
	// streamRate lets a refill of these keys take some seconds.
	streamRate = "4194304"
)

// TestTier3KillInStream kills the receiver and a sender of a refill at random moments, while clients overwrite and delete its
// keys. Then the new disk has exactly the latest values. Anti-entropy is off.
func TestTier3KillInStream(t *testing.T) {
	file, key := filepath.Join(t.TempDir(), "disk.key"), sha256.Sum256(nil)
	if err := os.WriteFile(file, base64.StdEncoding.AppendEncode(nil, key[:]), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, engine := range []string{"pebble", "lss", "bolt", "badger"} {
		t.Run(engine, func(t *testing.T) { killInStream(t, "--engine", engine) })
		t.Run(engine+", encrypted", func(t *testing.T) { killInStream(t, "--engine", engine, "--encryption-key-file", file) })
	}
}

func streamValue(i int) string { return fmt.Sprint("value ", i, strings.Repeat("-", 4000)) }

func killInStream(t *testing.T, args ...string) {
	t.Parallel()
	nodes := startNodes(t, 3, append(args, "--partitions", "4", "--anti-entropy-interval", "0s",
		"--cache-bytes", "16777216", "--admission-bytes-per-second", streamRate)...)
	first, receiver := nodes[0], nodes[2]
	each(t, streamKeys, func(i int) error { return sendWrite(first, http.MethodPut, i, "?w=3&quorum=strict", streamValue(i)) })
	receiver.stop()
	if err := os.RemoveAll(receiver.data); err != nil {
		t.Fatal(err)
	}
	receiver.restart()

	var stop atomic.Bool
	changed := make(chan int, 1)
	go func() { changed <- changeInOrder(first, &stop) }()
	t.Cleanup(func() { stop.Store(true) })
	for i := range streamKills {
		awaitCopied(receiver, 1+rand.Uint64N(1<<20))
		killed := nodes[2-i%2]
		killed.kill()
		killed.restart()
	}
	first.run("", "dynamo layout --wait")
	stop.Store(true)
	n := <-changed
	t.Logf("%d keys were changed", n)

	awaitNoHints(t, nodes)
	for i := range streamKeys {
		want := streamValue(i)
		if i < n {
			want = changedValue(i)
		}
		until(t, "the replica of "+refillKey(i), func() error { return hasOnly(receiver, refillKey(i), want) }) // a marker may be stored late
	}
}

// changedValue returns what changeInOrder writes to a key. It is empty for a delete.
func changedValue(i int) string { return [...]string{"", "changed"}[i%2] }

// changeInOrder changes up to half of the keys in order, each until that is acknowledged, and returns their number.
func changeInOrder(through *process, stop *atomic.Bool) (n int) {
	for ; n < streamKeys/2 && !stop.Load(); n++ {
		method := [...]string{http.MethodDelete, http.MethodPut}[n%2]
		for sendWrite(through, method, n, "?overwrite=true", changedValue(n)) != nil && through.t.Context().Err() == nil {
		}
	}
	return n
}

func sendWrite(through *process, method string, i int, query, value string) error {
	a, err := through.do(method, "/v1/kv/"+refillKey(i)+query, []byte(value))
	if err != nil {
		return err
	}
	return unless(a.Status == http.StatusNoContent, "%s: %d %s", method, a.Status, a.Body)
}

// awaitCopied waits until a refill has copied some more bytes, or has ended.
func awaitCopied(p *process, bytes uint64) {
	var goal uint64
	until(p.t, "the refill to go on", func() error {
		var health struct{ Refill *nodestatus.Refill }
		switch err := p.api().JSON(p.t.Context(), http.MethodGet, "/health", nil, &health); {
		case err != nil:
			return err
		case health.Refill == nil:
			p.t.Log("the disk is filled before a kill")
			return nil
		case goal == 0:
			goal = health.Refill.Bytes + bytes
		}
		return unless(health.Refill.Bytes >= goal, "it has copied %d of %d bytes", health.Refill.Bytes, goal)
	})
}

// hasOnly returns an error unless a node's own replica of a key has this value and no other, or a tombstone if it is empty.
func hasOnly(p *process, key, want string) error {
	got, err := p.tryInspect(key)
	if err != nil {
		return err
	}
	for _, v := range got.Values {
		if string(v.Data) != want || v.IsTombstone != (want == "") {
			return fmt.Errorf("%s has %.20q; want %.20q", p.ID, v.Data, want)
		}
	}
	return unless(len(got.Values) > 0, "%s has nothing; want %.20q", p.ID, want)
}
