package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// guardedKind is a kind of guarded keys that every recording has. The name is the beginning of the keys.
type guardedKind struct {
	name     string
	database int
	write    func(w *guardedWriter)
}

// guardedKey is a guarded key as its latest write has left it.
type guardedKey struct {
	released.GuardedKey
	write func(w *guardedWriter)
}

// guardedKinds returns the kinds of guarded keys. Some have the names of ordinary keys, or of keys in another database.
func guardedKinds() []guardedKind {
	far := "&expires=" + farExpiry().Format(time.RFC3339)
	return []guardedKind{
		{"kept", 1, only(first, func(w *guardedWriter) { w.put("", "the first guarded value") })},
		{"kept", 0, only(first, func(w *guardedWriter) { w.put("", "in the default database of Redis clients") })},
		{"kept", 15, only(first, func(w *guardedWriter) { w.put("", "in the last database") })},
		{"missed", 1, only(withoutN3, func(w *guardedWriter) { w.put("", "a guarded value that n3 missed") })},
		{"replaced", 1, func(w *guardedWriter) { w.put("", fmt.Sprint("guarded value of round ", w.round)) }},
		{"document", 1, func(w *guardedWriter) { w.put("", document(w.round)) }},
		{"deleted", 1, func(w *guardedWriter) { w.put("", "gone"); w.delete() }},
		{"deleted later", 1, func(w *guardedWriter) {
			if w.put("", "gone after the first round"); w.round != first {
				w.delete()
			}
		}},
		{"back", 1, func(w *guardedWriter) {
			w.put("", "gone")
			w.delete()
			w.put("", fmt.Sprint("back since round ", w.round))
		}},
		{"ending", 1, func(w *guardedWriter) { w.put(far, "far from its end") }},
		{"ended", 1, func(w *guardedWriter) { w.putBriefly(); w.awaitExpiry() }},
		// The owners store the value until a request sees that it has expired.
		{"ended unread", 1, func(w *guardedWriter) { w.awaitExpiry(); w.putBriefly() }},
		{"counter", 2, func(w *guardedWriter) { w.command("INCRBY", strconv.Itoa(100+w.round)) }},
		{"set", 2, func(w *guardedWriter) {
			w.command("SADD", fmt.Sprint("of round ", w.round), "\xfe\xff", "gone")
			w.command("SREM", "gone")
		}},
		{"map", 2, func(w *guardedWriter) {
			w.command("HSET", "name", "Ada", "\xfe\xff", "\x00\xff", "gone", "text")
			w.command("HINCRBY", "visits", "10")
			w.command("HDEL", "gone")
		}},
		{"map from a Redis client", 1, func(w *guardedWriter) { w.command("HSET", "tokens", "10", "refilled", "0") }},
		{"sorted set", 2, func(w *guardedWriter) {
			w.command("ZADD", "-1.5", fmt.Sprint("of round ", w.round), "inf", "\xfe\xff", "0", "gone")
			w.command("ZINCRBY", "0.1", "rising")
			w.command("ZREM", "gone")
		}},
		{"ending map", 2, func(w *guardedWriter) {
			w.command("HSET", "round", strconv.Itoa(w.round))
			w.command("PEXPIREAT", strconv.FormatInt(farExpiry().UnixMilli(), 10))
		}},
	}
}

// queueKinds returns the kinds of guarded keys for job queues.
func queueKinds() []guardedKind {
	// These commands do not name their key first.
	const consume = `redis.pcall('XGROUP', 'CREATE', KEYS[1], 'workers', '0')
		return redis.call('XREADGROUP', 'GROUP', 'workers', 'ann', 'COUNT', 1, 'STREAMS', KEYS[1], '>')`
	return []guardedKind{
		{"list", 2, func(w *guardedWriter) {
			w.command("RPUSH", fmt.Sprint("of round ", w.round), "\xfe\xff", "", "gone")
			w.command("RPOP")
		}},
		{"stream", 2, func(w *guardedWriter) {
			w.command("XADD", "*", "round", strconv.Itoa(w.round), "\xfe\xff", "")
			w.command("XADD", "*", "unread", "1")
			w.script(consume)
		}},
	}
}

// only returns a function that writes only in one round.
func only(round int, write func(w *guardedWriter)) func(w *guardedWriter) {
	return func(w *guardedWriter) {
		if w.round == round {
			write(w)
		}
	}
}

// addGuarded adds a guarded key.
func (c *recording) addGuarded(database int, name string, write func(w *guardedWriter)) {
	c.guarded = append(c.guarded, guardedKey{released.GuardedKey{Database: database, Key: []byte(name)}, write})
}

// placeGuarded adds guarded keys of each kind for each pair of owners, and some with unusual bytes and lengths.
func (c *recording) placeGuarded(kinds []guardedKind) error {
	for _, k := range kinds {
		names, err := c.namesFor(k.name)
		if err != nil {
			return err
		}
		for _, name := range names {
			c.addGuarded(k.database, name, k.write)
		}
	}
	for key, value := range strangeKeys() {
		c.addGuarded(1, key, only(first, func(w *guardedWriter) { w.put("", value) }))
	}
	return nil
}

// writeEarlyGuarded writes guarded keys before the layout changes. So the cluster decides on further guards, and new
// owners copy these keys.
func (c *recording) writeEarlyGuarded() error {
	const keys = 8 // enough for each pair of owners
	for i := range keys {
		c.addGuarded(3, fmt.Sprint("early/", i), only(early, func(w *guardedWriter) { w.put("", "of the first guard") }))
	}
	return c.writeGuarded(early, c.nodes)
}

// writeGuarded writes all guarded keys through these nodes, except those whose majority needs another node.
func (c *recording) writeGuarded(round int, nodes procs.Cluster) error {
	for i := range c.guarded {
		k := &c.guarded[i]
		if len(nodes) < len(c.nodes) && !c.divided && slices.ContainsFunc(k.Voters, func(v string) bool { return strings.HasPrefix(v, "n3 ") }) {
			continue
		}
		w := guardedWriter{ctx: c.ctx, addr: nodes[(i+round)%len(nodes)].Addr, round: round, key: &k.GuardedKey}
		if k.Voters, w.err = k.ReadVoters(c.ctx, w.addr); w.err == nil {
			k.write(&w)
		}
		if w.err != nil {
			return fmt.Errorf("round %d, %s: %w", round, &k.GuardedKey, w.err)
		}
	}
	return nil
}

// describeGuarded returns the description of all guarded keys.
func (c *recording) describeGuarded() (g released.Guarded) {
	for i := range c.guarded {
		g.Keys = append(g.Keys, c.guarded[i].GuardedKey)
	}
	return g
}

// describeStoredGuarded writes the description of all guarded keys, with what n1 stores of them. n1 must have stopped.
func (c *recording) describeStoredGuarded(folder string, s released.Store) error {
	args := []string{"doctor", filepath.Join(folder, "n1"), "--json"}
	if s.Encrypted {
		args = append(args, "--encryption-key-file", filepath.Join(folder, released.DiskKeyFile))
	}
	text, err := released.Run(c.ctx, c.nodes[0].Program, args...)
	if err != nil {
		return err
	}
	var report struct{ Guarded json.RawMessage }
	if err := json.Unmarshal([]byte(text), &report); err != nil {
		return err
	}
	g := c.describeGuarded()
	g.Stored = report.Guarded
	return g.Write(folder)
}

// guardedWriter writes one guarded key in a round, and keeps its description up to date. After the first error it does
// nothing.
type guardedWriter struct {
	ctx   context.Context //nolint:containedctx // it lasts for one key
	addr  string
	round int
	key   *released.GuardedKey
	err   error
}

// put replaces the value. Each parameter begins with an ampersand.
func (w *guardedWriter) put(parameters, value string) {
	w.write(http.MethodPut, parameters, value)
	w.read()
}

// delete deletes the key, which must exist.
func (w *guardedWriter) delete() {
	w.write(http.MethodDelete, "", "")
	w.read()
}

// putBriefly puts a value that expires before anybody compares it, and does not read it.
func (w *guardedWriter) putBriefly() {
	w.write(http.MethodPut, "&ttl=200ms", "has ended")
	w.key.Content, w.key.Version = released.Content{Values: [][]byte{}}, 0
}

// awaitExpiry reads the key until it does not exist.
func (w *guardedWriter) awaitExpiry() {
	if w.err != nil {
		return
	}
	w.err = released.Await(w.ctx, "the value to expire", func() error {
		now, err := w.key.Read(w.ctx, w.addr)
		if err == nil && now.Version != 0 {
			err = errors.New("it is still there")
		}
		return err
	})
}

// command executes a command of Redis. The arguments follow the key.
func (w *guardedWriter) command(name string, args ...string) {
	if w.err == nil {
		w.err = w.key.Command(w.ctx, w.addr, name, args...)
	}
	w.read()
}

// script runs a script with the key.
func (w *guardedWriter) script(source string) {
	if w.err == nil {
		w.err = w.key.Script(w.ctx, w.addr, source)
	}
	w.read()
}

// write sends a write with the condition that the key has the version of its description.
func (w *guardedWriter) write(method, parameters, value string) {
	if w.err != nil {
		return
	}
	version, err := w.key.WriteIf(w.ctx, w.addr, w.key.Version, method, parameters, []byte(value))
	if err == nil && version <= w.key.Highest {
		err = fmt.Errorf("%s got the version %d after %d; 0 means that it has lost", method, version, w.key.Highest)
	}
	w.key.Highest, w.err = version, err
}

func (w *guardedWriter) read() {
	if w.err == nil {
		*w.key, w.err = w.key.Read(w.ctx, w.addr)
	}
}
