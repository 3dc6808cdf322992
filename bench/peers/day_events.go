package main

import (
	"context"
	"errors"
	"fmt"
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
	db := redisCommands{client: d.newRedisClient(d.cluster[:1].Addrs(), 0, 1)}
	defer db.close()
	keys := db.client.Scan(ctx, 0, "none:*", 1000).Iterator()
	if keys.Next(ctx) {
		return fmt.Errorf("SCAN has found the key %q, which nobody has written", keys.Val())
	}
	return keys.Err()
}

func (d *day) writeLargeValues() error {
	const valueBytes, rate = 100_000, 20
	db := connect(d.cluster[:1], 1)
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
	db := redisCommands{client: d.newRedisClient(d.cluster[:1].Addrs(), 0, 1)}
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
	db := connect(d.cluster[:1], shopCallers)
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
