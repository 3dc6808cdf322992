//go:build upgrade

package cluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// defaultURLClient writes new keys to Redis database 0 at one node, and reads the keys that all such clients have written.
type defaultURLClient struct {
	redisAPI
	keys    *acknowledgedKeys
	rounds  atomic.Int64 // in which a write and a read have succeeded
	stopped *atomic.Bool
}

// acknowledgedKeys has the keys whose writes were acknowledged. Each has its name as its value.
type acknowledgedKeys struct {
	mu    sync.Mutex
	names []string
}

// add adds a key, and returns all.
func (k *acknowledgedKeys) add(name string) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.names = append(k.names, name)
	return k.names
}

// run works until the client is stopped. Requests may fail while nodes restart, but no read may miss a key.
func (c *defaultURLClient) run(t *testing.T, prefix string) {
	defer c.close()
	for i := 0; !c.stopped.Load(); i++ {
		name := fmt.Sprint(prefix, i)
		write := func() error { _, err := c.do("SET", name, name); return err }
		if eventually.Within(t.Context(), patience, eventually.Pause, write) != nil {
			continue
		}
		all := c.keys.add(name)
		for _, key := range []string{all[i%len(all)], all[max(0, len(all)-2)]} { // an old key, and a recent one of any node
			switch reply, err := c.do("GET", key); {
			case err != nil:
			case !slices.Equal(reply, []string{key}):
				t.Errorf("the client %s finds %q in the key %s", prefix, reply, key)
				return
			default:
				c.rounds.Add(1)
			}
		}
	}
}

// TestUpgradeKeepsRedisDatabase0 upgrades a cluster while Redis clients use their default URL at every node, until the members have
// agreed on the new format. The upgraded nodes lack the setting, because the cluster has recorded it.
func TestUpgradeKeepsRedisDatabase0(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, quickPresentProgram)
	old, present := both[0], both[1]
	for meaning, setting := range map[string][]string{"guarded": nil, "ordinary": {"--redis-database-0", "ordinary"}, "2": {"--redis-database-0", "2"}} {
		t.Run(meaning, func(t *testing.T) {
			t.Parallel()
			u := newUpgrade(t, replicas, old, append([]string{"--quorum", "strict"}, setting...)...)
			keys := new(acknowledgedKeys)
			awaitRounds, stop := u.startDefaultURLClients(keys)
			defer stop()
			awaitRounds()
			u.args = u.args[:len(u.args)-len(setting)]
			for i := range u.all {
				u.restart(i, present)
				awaitRounds()
			}
			u.awaitAgreement()
			awaitRounds()
			u.awaitDatabase0(nodestatus.RedisDatabase0{Meaning: meaning, Decided: true, Explicit: setting != nil})
			stop()
			u.wantInDatabase0(keys.names)
		})
	}
}

// startDefaultURLClients starts a client at each node. awaitRounds waits until each of them has done further work.
func (u *upgrade) startDefaultURLClients(keys *acknowledgedKeys) (awaitRounds, stop func()) {
	stopped := new(atomic.Bool)
	var running sync.WaitGroup
	var clients []*defaultURLClient
	for _, p := range u.all {
		at := new(process) // a restart writes the fields of p
		at.Addr = p.Addr
		c := &defaultURLClient{pick: func() *process { return at }, keys: keys, stopped: stopped}
		clients = append(clients, c)
		running.Go(func() { c.run(u.t, p.ID+"-") })
	}
	awaitRounds = func() {
		for _, c := range clients {
			enough := c.rounds.Load() + 50
			u.until("Redis clients to work", func() error { return unless(c.rounds.Load() >= enough || u.t.Failed(), "they have not") })
		}
	}
	return awaitRounds, func() {
		stopped.Store(true)
		running.Wait()
	}
}

// wantOutput runs a command with the program of the first node, and checks that its output or its error has a text.
func (u *upgrade) wantOutput(want string, args ...string) {
	u.t.Helper()
	p := u.all[0]
	out, err := released.Run(u.t.Context(), p.Program, append(args, "--addr", p.Addr)...)
	if !strings.Contains(fmt.Sprint(out, err), want) {
		u.t.Fatalf("dynamo %s prints %q, %v; want %q", strings.Join(args, " "), out, err, want)
	}
}

func (u *upgrade) awaitDatabase0(want nodestatus.RedisDatabase0) {
	u.t.Helper()
	for _, p := range u.all {
		u.until(p.ID+" to decide on Redis database 0", func() error {
			s, err := p.status()
			if err != nil {
				return err
			}
			return unless(s.RedisDatabase0 == want, "it has %+v", s.RedisDatabase0)
		})
	}
}

// wantInDatabase0 checks that each node has keys whose values are their names.
func (u *upgrade) wantInDatabase0(keys []string) {
	u.t.Helper()
	for _, p := range u.all {
		c := &redisAPI{pick: func() *process { return p }}
		for part := range slices.Chunk(keys, 100) {
			if reply, err := c.do(append([]string{"MGET"}, part...)...); err != nil || !slices.Equal(reply, part) {
				u.t.Fatalf("%s has %q, %v; want %q", p.ID, reply, err, part)
			}
		}
		c.close()
	}
}

// TestUpgradeByBackup moves the keys of Redis database 0 from a cluster of 0.9, whose files do not record that database, to new clusters,
// with a backup and with an export. A cluster whose clients would not find them must refuse the file, and its advice must work.
func TestUpgradeByBackup(t *testing.T) {
	t.Parallel()
	both := build(t, ninthProgram, presentProgram)
	old, present := both[0], both[1]
	for meaning, setting := range map[string][]string{"ordinary": nil, "2": {"--redis-database-0", "2"}} {
		t.Run(meaning, func(t *testing.T) {
			t.Parallel()
			source := newUpgrade(t, replicas, old, setting...)
			keys := []string{"cart", "session"}
			c := &redisAPI{pick: func() *process { return source.all[0] }}
			defer c.close()
			if _, err := c.do("MSET", "cart", "cart", "session", "session"); err != nil {
				t.Fatal(err)
			}
			backup, export := filepath.Join(t.TempDir(), "full.bak"), filepath.Join(t.TempDir(), "keys.jsonl")
			source.wantOutput("2 keys", "backup", backup)
			source.wantOutput("2 keys", "export", export)

			const advice = "dynamo layout set --redis-database-0 ordinary"
			restored := newUpgrade(t, replicas, present)
			restored.wantOutput(advice, "restore", backup)
			restored.wantOutput("Redis database 0 is "+meaning, "layout", "set", "--redis-database-0", meaning)
			restored.wantOutput("2 keys written", "restore", backup)
			restored.wantInDatabase0(keys)

			imported := newUpgrade(t, replicas, present)
			imported.wantOutput(advice, "import", export)
			imported.wantOutput("2 keys written", "import", export, "--db", "0", "--redis-database-0", meaning)
			imported.wantInDatabase0(keys)
		})
	}
}
