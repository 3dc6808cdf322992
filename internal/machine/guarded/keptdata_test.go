package guarded

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// withTTL returns a value with a TTL of a minute.
func (c *cluster) withTTL(v clientop.GuardedValue) clientop.GuardedValue {
	v.TTL, v.Expires = time.Minute, int64(c.Now+time.Minute)
	return v
}

// expire begins to give the key a TTL, as the HTTP API does.
func (c *cluster) expire(at string) *reply {
	w := clientop.GuardedWrite{If: clientop.IfExists, Value: c.withTTL(clientop.GuardedValue{})}
	return c.submit(id.Node(at), &clientop.Request{
		Op: clientop.OpGuardedWrite, Guarded: &clientop.Guarded{Write: w}, Options: clientop.Options{OnlyExpiry: true},
	})
}

// renew begins to write a value with a TTL if the key has a version, as a Redis EXPIRE does.
func (c *cluster) renew(at string, version uint64, v clientop.GuardedValue) *reply {
	return c.write(id.Node(at), clientop.GuardedWrite{If: clientop.IfVersion, Version: version, Value: c.withTTL(v)})
}

// storedAt returns the value in a node's record.
func (c *cluster) storedAt(name string) *clientop.GuardedValue {
	own, _ := c.nodes[id.Node(name)].load(kvstore.NewGuardedKey(c.database, kvstore.NewKey(c.key)), new(core.Out))
	return valueIn(own.State)
}

// mustStoreWithTTL returns a failure unless a write has won, and some owners have its version with the data of v and a TTL.
func (c *cluster) mustStoreWithTTL(owners string, write *reply, v clientop.GuardedValue) string {
	if !write.won() {
		return fmt.Sprintf("the write ends with %v", write.Code)
	}
	for _, name := range each(owners) {
		if got := c.storedAt(string(name)); got.Version != write.Guarded.Version || got.TTL == 0 || !bytes.Equal(got.Data, v.Data) {
			return fmt.Sprintf("%v has version %d with %d bytes %.1q; the write has version %d", name, got.Version, len(got.Data), got.Data, write.Guarded.Version)
		}
	}
	return ""
}

func TestNewExpiryDoesNotSendTheValue(t *testing.T) {
	v := mediumValue("v")
	for name, change := range map[string]func(c *cluster, owners []string, version uint64) *reply{
		"at the proposer":          func(c *cluster, owners []string, _ uint64) *reply { return c.expire(owners[0]) },
		"at another owner":         func(c *cluster, owners []string, _ uint64) *reply { return c.expire(owners[1]) },
		"at a node without a copy": func(c *cluster, _ []string, _ uint64) *reply { return c.expire("d") },
		"with the same data":       func(c *cluster, owners []string, version uint64) *reply { return c.renew(owners[1], version, v) },
	} {
		for _, short := range []bool{false, true} {
			c := newCluster(t, "abc")
			owners := c.ownersInOrder()
			if short {
				c.raiseCeiling(owners[0])
			}
			version := c.set(owners[0]+"abc", v)
			c.trust(owners[1])
			c.trust("d")
			write := change(c, owners, version)
			if c.sendsValue() {
				t.Errorf("%s, short %v: a message has the value", name, short)
			}
			if failure := c.mustStoreWithTTL("abc", write, v); failure != "" {
				t.Errorf("%s, short %v: %s", name, short, failure)
			}
		}
	}
}

func TestTransactionDoesNotSendAKeptValue(t *testing.T) {
	for name, kinds := range map[string][]clientop.StepKind{"commit": {clientop.CommitStep}, "hold": {clientop.HoldStep, clientop.InstallStep}} {
		c, first, second, _ := newLedCluster(t)
		v := mediumValue("v")
		version := c.set(first+"abc", v)
		c.trust(second)
		var write *reply
		for _, kind := range kinds {
			q := &clientop.Guarded{Step: &clientop.GuardedStep{Kind: kind, ID: 1}}
			if !q.Step.CleansUp() {
				q.Write.Value = c.withTTL(v)
				q.Step.Stamp, q.Step.Writes, q.Step.Last = version, true, kvstore.NewKey("last")
			}
			op := clientop.OpGuardedWrite
			if q.Step.CleansUp() {
				op = clientop.OpGuardedGet
			}
			write = c.submit(id.Node(second), &clientop.Request{Op: op, Guarded: q})
			if c.sendsValue() {
				t.Errorf("%s: a message of step %d has the value", name, kind)
			}
		}
		if failure := c.mustStoreWithTTL("abc", write, v); failure != "" {
			t.Errorf("%s: %s", name, failure)
		}
	}
}

// keptDataIsOldWithNewExpiry changes the expiry with an owner that has missed the latest write.
func keptDataIsOldWithNewExpiry(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", mediumValue("v"))
	c.set("ab", mediumValue("w"))
	write := c.expire("a")
	c.run("ac", time.Second)
	return c.mustStoreWithTTL("ac", write, mediumValue("w"))
}

// keptDataOfOtherVersion lets a client restore the older value, through an owner that still has it.
func keptDataOfOtherVersion(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.set(first+"abc", mediumValue("v"))
	version := c.set(first+third, mediumValue("w"))
	c.trust(second)
	write := c.renew(second, version, mediumValue("v"))
	c.run("abc", time.Second)
	return c.mustStoreWithTTL(first+third, write, mediumValue("v"))
}

// keptDataTooEarly changes an expiry while a member may have release 0.10.
func keptDataTooEarly(t *testing.T) string {
	c, first, second, _ := newLedCluster(t)
	for _, name := range each(names) {
		c.setView(name, func(v *core.View) { v.Agreed = core.FormatKeptData - 1 })
	}
	c.set(first+"abc", mediumValue("v"))
	c.trust(second)
	c.trust("d")
	usesNewFormat := false
	for _, at := range []string{second, "d"} {
		write := c.expire(at)
		c.runWith(names, time.Second, func(e *core.Envelope) bool {
			usesNewFormat = usesNewFormat || core.KeepsDataOfWrite(e.Msg)
			return true
		})
		if failure := c.mustStoreWithTTL("abc", write, mediumValue("v")); failure != "" {
			return failure
		}
	}
	if usesNewFormat {
		return "a message lacks the data of a write"
	}
	return ""
}

// keptDataStaysMissing changes the expiry with all owners, one of which has missed the value.
func keptDataStaysMissing(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.set(first+second, mediumValue("v"))
	c.trust(first)
	write := c.expire(first)
	c.Deliver(among(first + third)) // a refusal waits for no disk, so it arrives first
	c.run("abc", 0)
	return c.mustStoreWithTTL("abc", write, mediumValue("v"))
}
