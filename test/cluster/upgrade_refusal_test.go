//go:build upgrade

package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// The parts of the messages with which the present program refuses to join an older cluster.
const (
	olderRelease = "runs a release older than 0.10"
	throughTenth = "complete an upgrade to 0.10"
	stopAllNodes = "stop all nodes"
	notYetAgreed = "has not yet agreed on message format 22"
)

// fencedFormat is the format of data directories that all earlier releases refuse.
const fencedFormat = 5

// olderCluster is a cluster of three nodes that began with an older release.
type olderCluster struct {
	*upgrade
	keys []string // all that were written; each key is also its value
}

// newOlderCluster starts the cluster, and writes keys to all nodes. It has no anti-entropy, which would bring lost keys back.
func newOlderCluster(t *testing.T, old program, args ...string) *olderCluster {
	t.Helper()
	c := &olderCluster{upgrade: newUpgrade(t, replicas, old, append(args, "--anti-entropy-interval", "0")...)}
	for i := range 50 {
		c.keys = append(c.keys, fmt.Sprint("old-", i))
	}
	each(t, len(c.keys), func(i int) error { return c.store(c.all[i%replicas], c.keys[i], []byte(c.keys[i])) })
	return c
}

// refusal starts a member that has ended, or a new node, with a program that must exit with an error. It returns the
// program's standard error.
func (u *upgrade) refusal(i int, run program) (message string) {
	u.t.Helper()
	p, listen := newProcess(u.t, fmt.Sprint("n", i+1), u.dirs[i], u.nodeArgs(i)...), firstAddr(i)
	if i < len(u.all) {
		listen = u.all[i].Addr
	}
	p.Program = run.path
	if err := p.Start(u.t.Context(), listen); p.Process() == nil { // other errors mean that it has exited before it listened
		u.t.Fatal(err)
	}
	u.until(fmt.Sprintf("%s to exit with %s", p.ID, run.release), func() error { return unless(p.Process().Err() != nil, "it runs") })
	code, message := p.Process().Wait(), p.Process().Stderr()
	if code <= 0 {
		u.t.Fatalf("%s exits with code %d: %s", p.ID, code, message)
	}
	u.t.Logf("%s exits with %s and code %d: %s", p.ID, run.release, code, message)
	return message
}

// wantMessage checks that a message has all these parts. A part may begin a sentence.
func wantMessage(t *testing.T, message string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.ToLower(message), part) {
			t.Errorf("the message lacks %q: %s", part, message)
		}
	}
}

// identity returns the file identity.json of a node.
func (c *olderCluster) identity(i int) string {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.dirs[i], "identity.json"))
	if err != nil {
		c.t.Fatal(err)
	}
	return string(text)
}

// wantIdentity checks that the file identity.json of a node is unchanged.
func (c *olderCluster) wantIdentity(i int, before string) {
	c.t.Helper()
	if now := c.identity(i); now != before {
		c.t.Errorf("the identity.json of %s was %s and is %s", c.all[i].ID, before, now)
	}
}

// wantServing writes a new key through each of these nodes, and reads all keys through it. No node may have exited.
func (c *olderCluster) wantServing(nodes ...*process) {
	c.t.Helper()
	for _, p := range nodes {
		key := fmt.Sprint("new-", len(c.keys))
		c.keys = append(c.keys, key)
		through := &balanced{nodes: []*process{p}}
		c.until(p.ID+" to accept a write", func() error {
			if err := p.Process().Err(); err != nil {
				c.t.Fatal(err)
			}
			return through.put(key, key)
		})
		each(c.t, len(c.keys), func(i int) error { return through.want(c.keys[i], c.keys[i]) })
	}
}

// wantStored checks that a node has its own replicas of these keys.
func (c *olderCluster) wantStored(p *process, keys []string) {
	c.t.Helper()
	c.until(p.ID+" to answer", func() error { _, err := p.tryInspect(keys[0]); return err })
	each(c.t, len(keys), func(i int) error { return p.lacks(keys[i], keys[i]) })
}

// awaitAllKeys waits until the cluster is stable, and each node has its own replica of each key.
func (c *olderCluster) awaitAllKeys() {
	c.t.Helper()
	c.awaitStable()
	for _, p := range c.all {
		each(c.t, len(c.keys), func(i int) error {
			return c.retry(p.ID+" to get its hints", func() error { return p.lacks(c.keys[i], c.keys[i]) })
		})
	}
}

// refuseMember stops n1 and starts it with the present program, which must exit with a message. The others must keep serving,
// and the previous program must find its directory as it was.
func (c *olderCluster) refuseMember(previous, present program, message ...string) {
	c.t.Helper()
	c.end(0, false)
	identity, stored := c.identity(0), slices.Clone(c.keys)
	wantMessage(c.t, c.refusal(0, present), message...)
	c.wantIdentity(0, identity)
	c.wantServing(c.all[1:]...)

	c.start(0, previous)
	c.wantStored(c.all[0], stored)
	c.awaitAllKeys()
}

// TestUpgradeBesideOlderRelease replaces one node of a cluster of 0.9 or 0.1 with the present program, and then adds a new
// node with that program. Both must exit with a message that names the two ways to upgrade.
func TestUpgradeBesideOlderRelease(t *testing.T) {
	t.Parallel()
	all := build(t, presentProgram, ninthProgram, firstProgram)
	present := all[0]
	for _, old := range all[1:] {
		t.Run(old.release, func(t *testing.T) {
			t.Parallel()
			c := newOlderCluster(t, old)
			c.refuseMember(old, present, olderRelease, throughTenth, stopAllNodes)

			wantMessage(t, c.refusal(len(c.all), present), olderRelease, throughTenth, stopAllNodes)
			c.wantServing(c.all...)
			c.awaitAllKeys() // the refused node must not have become a member
		})
	}
}

// TestUpgradeBesideOlderReleaseInMemory checks that a node with the memory engine does not advise stopping all nodes, which
// would lose all data.
func TestUpgradeBesideOlderReleaseInMemory(t *testing.T) {
	t.Parallel()
	both := build(t, ninthProgram, presentProgram)
	c := newOlderCluster(t, both[0], "--engine", "memory")
	c.end(0, false)
	message := c.refusal(0, both[1])
	wantMessage(t, message, olderRelease, throughTenth)
	if strings.Contains(strings.ToLower(message), stopAllNodes) {
		t.Errorf("the message advises stopping all nodes: %s", message)
	}
	c.wantServing(c.all[1:]...)
}

// TestUpgradeInTwoSteps moves a cluster of 0.9 to 0.10. The present program must exit until the members have agreed on
// the format of 0.10, and can then replace them node by node.
func TestUpgradeInTwoSteps(t *testing.T) {
	t.Parallel()
	all := build(t, ninthProgram, latestProgram, quickLatestProgram, presentProgram)
	ninth, latest, quickLatest, present := all[0], all[1], all[2], all[3]
	c := newOlderCluster(t, ninth)
	for i := range c.all {
		c.restart(i, latest)
	}
	c.refuseMember(latest, present, notYetAgreed)

	for i := range c.all {
		c.restart(i, quickLatest) // so that the members agree without waiting for ten minutes
	}
	c.awaitAgreement()
	for i := range c.all {
		c.restart(i, present)
	}
	c.wantServing(c.all...)
	c.awaitAllKeys()
}

// TestUpgradeOfStoppedCluster stops all nodes of a cluster of 0.9, and starts the present program on two of the disks. They must
// serve, and 0.9 must refuse their directories from then on. The third node returns with 0.9, and is upgraded later.
func TestUpgradeOfStoppedCluster(t *testing.T) {
	t.Parallel()
	both := build(t, ninthProgram, presentProgram)
	old, present := both[0], both[1]
	c := newOlderCluster(t, old)
	lock := released.GuardedKey{Database: 1, Key: []byte("lock")}
	c.until("a guarded write", func() error { return lock.Command(t.Context(), c.all[0].Addr, "SET", "first") })
	c.awaitStable()
	for i := range c.all {
		c.end(i, false)
	}
	upgraded, late := c.all[:2], c.all[2]
	identity, stored := c.identity(2), slices.Clone(c.keys)

	for i := range upgraded {
		c.start(i, present)
	}
	c.wantServing(upgraded...)
	c.changeGuarded(upgraded[0], "first", "second")
	for i := range upgraded {
		c.end(i, false)
		c.wantFenced(i, old)
		c.start(i, present)
	}

	c.start(2, old)
	c.awaitTooOld(upgraded, late)
	c.end(0, false) // an upgraded node cannot go back, so it must start although an older release answers
	c.start(0, present)
	c.awaitTooOld(upgraded, late)
	c.wantServing(upgraded...)
	c.wantStored(late, stored)
	c.end(2, false)
	c.wantIdentity(2, identity)

	c.start(2, present)
	c.wantStored(late, stored)
	c.awaitAllKeys()
	c.wantServing(c.all...)
	c.changeGuarded(late, "second", "third")
}

// TestUpgradeStoppedBeforeAgreement stops all nodes of a cluster that runs 0.10, and could still return to 0.9. The present program
// must take over their disks, and both releases must then refuse them.
func TestUpgradeStoppedBeforeAgreement(t *testing.T) {
	t.Parallel()
	all := build(t, ninthProgram, latestProgram, presentProgram)
	ninth, latest, present := all[0], all[1], all[2]
	c := newOlderCluster(t, ninth)
	for i := range c.all {
		c.restart(i, latest)
	}
	c.restartTogether(present)
	c.wantServing(c.all...)
	c.awaitDatabase0(nodestatus.RedisDatabase0{Meaning: "ordinary", Decided: true, Explicit: true})

	c.end(0, false)
	c.wantFenced(0, ninth)
	c.wantFenced(0, latest)
	c.start(0, present)
	c.awaitAllKeys()
}

// TestUpgradeStoppedAfterAgreement stops all nodes of a cluster of the latest release, and starts the present program. That
// must leave the way back open.
func TestUpgradeStoppedAfterAgreement(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, presentProgram)
	c := newOlderCluster(t, both[0])
	for _, next := range []program{both[1], both[0]} {
		c.restartTogether(next)
		c.wantServing(c.all...)
		c.awaitAllKeys()
	}
}

// restartTogether stops all nodes, and then starts them with a program.
func (c *olderCluster) restartTogether(run program) {
	c.t.Helper()
	for i := range c.all {
		c.end(i, false)
	}
	for i := range c.all {
		c.start(i, run)
	}
	c.awaitStable()
}

// wantFenced checks that the directory of a stopped node has the format that an older program refuses.
func (c *olderCluster) wantFenced(i int, old program) {
	c.t.Helper()
	var identity struct{ Format int }
	text := c.identity(i)
	if err := json.Unmarshal([]byte(text), &identity); err != nil || identity.Format != fencedFormat {
		c.t.Fatalf("the identity.json of %s is %s, %v; want format %d", c.all[i].ID, text, err, fencedFormat)
	}
	wantMessage(c.t, c.refusal(i, old), fmt.Sprint("format ", fencedFormat))
	c.wantIdentity(i, text)
}

// awaitTooOld waits until these nodes show a member as dead and too old.
func (c *olderCluster) awaitTooOld(nodes []*process, member *process) {
	c.t.Helper()
	for _, p := range nodes {
		c.until(fmt.Sprintf("%s to show %s as too old", p.ID, member.ID), func() error {
			s, err := p.status()
			if err != nil {
				return err
			}
			refused := func(m nodestatus.Member) bool { return m.ID == member.ID && m.Status == "dead" && m.TooOld }
			return unless(slices.ContainsFunc(s.Members, refused), "its members are %+v", s.Members)
		})
	}
}

// changeGuarded checks the value of the guarded key "lock" through a node, and replaces it.
func (c *olderCluster) changeGuarded(p *process, before, next string) {
	c.t.Helper()
	const path = "/v1/guarded/lock?db=1"
	c.until(p.ID+" to read the guarded key", func() error {
		a, err := p.api().Want(c.t.Context(), http.StatusOK, http.MethodGet, path, nil, nil)
		if err == nil && string(a.Body) != before {
			c.t.Fatalf("the guarded key is %q at %s; want %q", a.Body, p.ID, before)
		}
		return err
	})
	c.until(p.ID+" to write the guarded key", func() error {
		_, err := p.api().Want(c.t.Context(), http.StatusNoContent, http.MethodPut, path, []byte(next), nil)
		return err
	})
}
