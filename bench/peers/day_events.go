package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// event is something that happens beside the shop.
type event struct {
	name   string
	kind   eventKind
	happen func(*day) error
}

type eventKind int

const (
	condition    eventKind = iota // it lasts for a fixed time
	singleTask                    // its time is measured
	repeatedTask                  // the same, and it is repeated for a phase
)

// dayEvents returns the events in the order in which they happen. README.md describes them.
func dayEvents() []event {
	return []event{
		{"quiet", condition, (*day).waitTwoPhases},
		{"backup", repeatedTask, (*day).backUpAll},
		{"scan", repeatedTask, (*day).scanAll},
		{"clear", singleTask, (*day).clearCache},
		{"import", singleTask, (*day).importSessions},
		{"large", condition, (*day).writeLargeValues},
		{"pipeline", repeatedTask, (*day).sendPipeline},
		{"stutter", condition, (*day).stutter},
		{"freeze", condition, func(d *day) error { return d.freezeThird(d.phase / 2) }},
		{"crash", condition, (*day).crashThird},
		{"bulk", singleTask, (*day).writeBulk},
		{"expiry", condition, (*day).awaitExpiry},
		{"refill", singleTask, (*day).refillThird},
		{"join", singleTask, (*day).addFourth},
		{"leave", singleTask, func(d *day) error { return d.operate(d.cluster[0], "leave", d.fourth.ID, "--wait") }},
	}
}

func (d *day) waitTwoPhases() error {
	time.Sleep(2 * d.phase) // real time: the length of the measurement
	return nil
}

// backUpAll runs the command with a low priority, because an operator would run it on another machine.
func (d *day) backUpAll() error {
	n := d.cluster[0]
	file := d.dataOf("backup")
	if err := d.runProgram("nice", "-n", "19", n.Program, "backup", file, "--addr", n.Addr, "--profile", "off"); err != nil {
		return err
	}
	return os.Remove(file)
}

// scanAll searches all keys for a pattern that none matches.
func (d *day) scanAll() error {
	ctx, cancel := d.stepContext()
	defer cancel()
	db := redisCommands{client: d.newRedisClient(d.cluster[:1].Addrs(), d.database, 1)}
	defer db.close()
	keys := db.client.Scan(ctx, 0, "none:*", 1000).Iterator()
	for key := range keys.Vals(ctx) {
		return fmt.Errorf("SCAN has found the key %q, which nobody has written", key)
	}
	return keys.Err()
}

// clearCache writes a cache of 100 keys and clears it: by their prefix, or as a database of guarded keys.
func (d *day) clearCache() error {
	const entries = 100
	ctx, cancel := d.stepContext()
	defer cancel()
	database := 0
	if d.database != 0 {
		database = cacheDatabase
	}
	db := redisCommands{client: d.newRedisClient(d.cluster[:1].Addrs(), database, 1)}
	defer db.close()
	cache := db.client.WithTimeout(longestEvent)
	for i := range entries {
		if err := cache.Set(ctx, fmt.Sprint("menu::", i), "dish", 0).Err(); err != nil {
			return err
		}
	}
	if database != 0 {
		return cache.FlushDB(ctx).Err()
	}
	keys, err := cache.Keys(ctx, "menu::*").Result()
	if err != nil {
		return err
	}
	if len(keys) != entries {
		return fmt.Errorf("KEYS has found %d keys of %d", len(keys), entries)
	}
	return cache.Del(ctx, keys...).Err()
}

// importSessions imports a new session for every 20 that exist. The command has a low priority, as in backUpAll.
func (d *day) importSessions() error {
	database := "null"
	if d.database != 0 {
		database = fmt.Sprint(d.database)
	}
	var lines []byte
	random := rand.New(rand.NewPCG(1, 1))
	for i := range max(1, d.keys/20) {
		lines = fmt.Appendf(lines, `{"key":"bench:imported:%d","db":%s,"value":%q}`+"\n", i, database, bench.AppendSession(nil, d.sessions.ValueBytes, random))
	}
	n, file := d.cluster[0], d.dataOf("import.jsonl")
	if err := os.WriteFile(file, lines, 0o600); err != nil {
		return err
	}
	return d.runProgram("nice", "-n", "19", n.Program, "import", file, "--addr", n.Addr, "--profile", "off")
}

func (d *day) writeLargeValues() error {
	const valueBytes, rate = 100_000, 20
	db := d.connect(d.cluster[:1], 1)
	defer db.Close()
	o := d.complete(d.sessions.Options(), 1)
	o.Prefix = "bench:page:"
	o.ValueBytes = valueBytes
	r, err := bench.NewJob(db, d.sessions, o).Run(context.Background(), bench.Plan{Duration: d.phase, Rate: rate})
	if err == nil {
		showErrors(r)
	}
	return err
}

// sendPipeline writes one small key for every five sessions, all at once over one connection.
func (d *day) sendPipeline() error {
	ctx, cancel := d.stepContext()
	defer cancel()
	db := redisCommands{client: d.newRedisClient(d.cluster[:1].Addrs(), d.database, 1)}
	defer db.close()
	pipeline := db.client.WithTimeout(longestEvent).Pipeline()
	for i := range d.keys / 5 {
		pipeline.Set(ctx, fmt.Sprint("bench:warm:", i), fmt.Sprintf("%0100d", i), 24*time.Hour)
	}
	_, err := pipeline.Exec(ctx)
	return err
}

// stutter lets the third node stand still for a tenth of each second.
func (d *day) stutter() error {
	const frozen = 100 * time.Millisecond
	for range d.phase / time.Second {
		if err := d.freezeThird(frozen); err != nil {
			return err
		}
		time.Sleep(time.Second - frozen) // real time: the node runs
	}
	return nil
}

func (d *day) freezeThird(length time.Duration) error {
	pid := d.cluster[2].Process().PID()
	err := syscall.Kill(pid, syscall.SIGSTOP)
	time.Sleep(length) // real time: the node stands still
	return errors.Join(err, syscall.Kill(pid, syscall.SIGCONT))
}

func (d *day) crashThird() error {
	if err := d.cluster[2].Kill(); err != nil {
		return err
	}
	time.Sleep(d.phase / 2) // real time: the node is down
	return d.startThird()
}

// bulkTTL is the TTL of the keys of writeBulk.
func (d *day) bulkTTL() time.Duration { return d.phase * 3 / 2 }

// writeBulk writes two keys for every five sessions, as fast as many connections can.
func (d *day) writeBulk() error {
	db := d.connect(d.cluster[:1], shopCallers)
	defer db.Close()
	o := d.complete(d.sessions.Options(), shopCallers)
	o.Prefix = "bench:bulk:"
	o.Keys = max(1, o.Keys*2/5)
	write := func(ctx context.Context, _ int, key string, value []byte) error {
		_, err := db.Command(ctx, "SET", key, value, "PX", int(d.bulkTTL().Milliseconds()))
		return err
	}
	r, err := bench.NewFunc(write, o).Fill(context.Background(), nil)
	showErrors(r)
	return err
}

// awaitExpiry waits while the keys of writeBulk expire, and the nodes drop their values.
func (d *day) awaitExpiry() error {
	time.Sleep(d.bulkTTL() + core.MaxClockError) // real time: the TTL, and the time for which nodes keep an expired value
	return nil
}

func (d *day) refillThird() error {
	_, err := d.replaceDisk()
	return err
}

func (d *day) addFourth() (err error) {
	var flags []string
	for _, flag := range d.flags {
		flags = append(flags, strings.ReplaceAll(flag, "{n}", "4"))
	}
	if d.fourth, err = d.startNode("n4", flags...); err != nil {
		return err
	}
	d.servers = append(d.servers, d.fourth.Process())
	return d.operate(d.cluster[0], "layout", "--wait", "--nodes", "4")
}
