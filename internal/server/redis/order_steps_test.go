package redis

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// runInRounds sends commands together. In each round it lets all running requests succeed. It returns the keys of each round.
func (b *stepper) runInRounds(commands ...string) (rounds []string) {
	b.send(strings.Join(commands, "\r\n"))
	for synctest.Wait(); len(b.waiting) > 0; synctest.Wait() {
		var keys []string
		for range len(b.waiting) {
			request := b.answerNext(clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{}})
			keys = append(keys, request[strings.LastIndex(request, " ")+1:])
		}
		slices.Sort(keys)
		rounds = append(rounds, strings.Join(keys, " "))
	}
	for range commands {
		b.wantReply("")
	}
	return rounds
}

func TestWhatWaits(t *testing.T) {
	for commands, want := range map[string]string{
		"SELECT 1; SET a 1; SET b 1; SET a 2":                     "a; b; a",
		"SELECT 1; SET a 1; WATCH b c; SET d 1":                   "a; b c; d",
		"SELECT 1; RENAME a b; RENAMENX b a":                      "a b; a b", // one read, and one check
		"SELECT 2; SET a 1; SET b 1; SET a 2; MSET b 2 c 2":       "a b c",
		"SELECT 2; SET a 1; RENAME a b; SET b 1; SET c 1":         "a c; a b; a b; b",
		"SELECT 2; SET a 1; SELECT 3; SET a 1":                    "a a",
		"SELECT 2; SET a 1; SELECT 1; SET b 1; SELECT 2; SET c 1": "a; b; c",
		"SELECT 2; SET a 1; SELECT 0; SET b 1; SELECT 2; SET c 1": "a; b; c",
		"SELECT 2; SET a 1; SET b 1; PUBLISH x y; SET c 1":        "a b; c",
		"SELECT 2; SET a 1; WAIT 0 0; SET b 1":                    "a; b",
		"SELECT 2; SET a 1; FLUSHDB wrong; SET b 1":               "a; b",
		"SELECT 2; SET a 1; SCAN wrong; SET b 1":                  "a; b",
	} {
		withStepper(t, func(b *stepper) {
			b.server.Unordered = []kvstore.Database{2, 3}
			if got := strings.Join(b.runInRounds(strings.Split(commands, "; ")...), "; "); got != want {
				b.t.Errorf("%s: the rounds are %q; want %q", commands, got, want)
			}
		})
	}
}

func TestUnorderedKeysAreLimited(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.server.Unordered = []kvstore.Database{1}
		b.ask("SELECT 1", "+OK")
		b.send(strings.Join(each("SET %d v", 1, schedule.MaxRunningLanes+1), "\r\n"))
		b.wantWaiting(schedule.MaxRunningLanes)
		if rounds := b.runInRounds("SET 1 w"); len(rounds) != 2 || rounds[1] != "1 257" {
			b.t.Errorf("the rounds are %q; want the keys 1 and 257 in the second of two", rounds)
		}
		for range schedule.MaxRunningLanes + 1 {
			b.wantReply("+OK")
		}
	})
}

func TestStatusSuggestsUnordered(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.server.Unordered = []kvstore.Database{2}
		fewKeys := each("SET %d v", 1, 5)
		for database, commands := range map[string][]string{
			"0": fewKeys, "1": fewKeys, "2": fewKeys,
			"3": {"SET data 1", "SET lock 0"},           // only half of them wait
			"4": {"SET a 1", "MSET a 1 b 1", "SET b 1"}, // they would wait with the setting too
			"5": each("GET %d", 1, 10),                  // they run as a block
		} {
			b.ask("SELECT "+database, "+OK")
			for range minWaits {
				b.runInRounds(commands...)
			}
		}
		time.Sleep(2 * waitPeriod)
		b.runInRounds("SELECT 1", "SET a 1") // a quiet period does not end the note
		status := nodestatus.Status{Serving: true, RedisOrderWaits: b.server.OrderWaits()}
		notes := status.Notes(time.Now())
		if len(notes) != 1 || !strings.HasPrefix(notes[0].Text, "800 of 1000 Redis commands in database 1 waited") {
			b.t.Errorf("the notes are %v; want one about database 1", notes)
		}
		time.Sleep(waitsShownFor)
		if waits := b.server.OrderWaits(); len(waits) > 0 {
			b.t.Errorf("an hour later the status has %v", waits)
		}
	})
}
