//go:build !js

package sim

import (
	"strings"
	"testing"
	"time"
)

// TestRedisModel judges histories in which a call begins each second. "?" is an unknown outcome, "-" a failure without an
// effect, and "aborted" the reply to a transaction after WATCH.
func TestRedisModel(t *testing.T) {
	for history, valid := range map[string]bool{
		"incr: 1, incr: 2, get: 2":          true,
		"incr: 1, incr: 1":                  false,
		"set 1 nx: OK, set 2 nx: OK":        false,
		"incr: ?, get: nil, get: 1":         true,
		"incr: ?, get: nil":                 true,
		"incr: ?, get: 1, get: 2":           false,
		"incr: -, get: 1":                   false,
		"set 1: OK, get: nil":               false,
		"set 1 px 900: OK, get: 1":          true,
		"set 1 px 900: OK, get: nil":        true,
		"set 1 px 1900: OK, get: nil":       false,
		"set 1 px 9: OK, get: nil, get: 1":  false,
		"set 1 px 9: OK, incr: 2, pttl: -1": false,

		"set 1 px 9000: OK, persist: ?, get: nil": false,
		"set 1 px 9: OK, pttl: 900, get: nil":     true,
		"set 1 px 9: OK, pttl: 1900, get: nil":    false,

		"incr: 1, watch: OK, exec incr: 2":                true,
		"incr: 1, watch: OK, exec incr: aborted":          false,
		"incr: 1, watch: OK, incr: 2, exec incr: 3":       false,
		"incr: 1, watch: OK, incr: 2, exec incr: aborted": true,
		"watch: OK, incr: 1, del: 1, exec incr: 1":        false,
		"watch: OK, incr: 1, del: 1, exec incr: aborted":  true,
		"watch: OK, del: 0, exec incr: 1":                 true,
		"watch: OK, del: 0, exec incr: aborted":           false,

		"number 7: nil, second get: 7, number 8: 2":            true,
		"number 7: nil, second get: nil":                       false,
		"second set 5: OK, number 7: nil":                      false,
		"number 7: ?, get: 1, second get: nil":                 false,
		"zadd 9 0: 1, zadd 3 1: 1, take 7: nil, second get: 7": true,
		"zadd 3 0: 1, zadd 9 1: 1, take 7: nil, second get: 7": false,
		"draw 7: nil, second get: 7":                           true,
		"draw 7: nil, get: 7":                                  false,

		"msetnx 1: ?, get: 1, second get: 1":             true,
		"msetnx 1: ?, get: nil, second get: 1":           true,
		"msetnx 1: ?, second get: 1, get: nil":           false,
		"unless 1: 1, second unless 2: 1":                false,
		"set 1 px 900: OK, rename: OK, second get: nil":  true,
		"set 1 px 9000: OK, rename: OK, second get: nil": false,
	} {
		if err := parseHistory(history).judge(); (err == nil) != valid {
			t.Errorf("%s: %v", history, err)
		}
	}
}

func TestFailedCommandsAreFinal(t *testing.T) {
	for history, valid := range map[string]bool{
		"incr: ?, get: 1":                      true,
		"incr: ?, get: nil, get: nil":          true,
		"incr: ?, get: nil, get: 1":            false,
		"set 1: ?, del: 0, get: 1":             false,
		"msetnx 1: ?, get: 1, second get: 1":   true,
		"msetnx 1: ?, get: nil, second get: 1": false,
		"number 7: ?, second get: nil, get: 1": false,
	} {
		if err := parseHistory(history).judgeFailures(); (err == nil) != valid {
			t.Errorf("%s: %v", history, err)
		}
	}
}

// An increment fails, and the next one begins after that or before it.
func TestFailedIncrementsAreFinal(t *testing.T) {
	for _, tt := range []struct {
		finalFrom time.Duration
		reply     string
		valid     bool
	}{{2, "2", true}, {2, "1", false}, {4, "1", true}} {
		calls := []*redisCall{{began: 1, finalFrom: tt.finalFrom}, {began: 3, outcome: redisReplied, replies: []string{tt.reply}}}
		if err := judgeFailedIncrements(calls, 2); (err == nil) != tt.valid {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

// parseHistory returns a key with a history as TestRedisModel writes it.
func parseHistory(history string) *redisKey {
	k := &redisKey{name: "k"}
	for i, step := range strings.Split(history, ", ") {
		command, reply, _ := strings.Cut(step, ": ")
		c := &redisCall{began: time.Duration(i+1) * time.Second, outcome: redisReplied, replies: []string{reply}}
		c.ended = c.began + time.Millisecond
		c.finalFrom = c.ended
		if rest, isExec := strings.CutPrefix(command, "exec "); isExec || command == "watch" {
			command, c.watch = rest, 1
		}
		if command != "watch" {
			c.commands = []redisCommand{parseModelCommand(command)}
		}
		switch reply {
		case "?":
			c.outcome = redisUnknown
		case "-":
			c.outcome = redisFailed
		case "aborted":
			c.replies = nil
		}
		k.calls = append(k.calls, c)
	}
	return k
}

// parseModelCommand returns a command for the first of two members, unless it begins with "second".
func parseModelCommand(text string) redisCommand {
	text, isSecond := strings.CutPrefix(text, "second ")
	c := redisCommand{words: strings.Fields(text)}
	if isSecond {
		c.on, c.other = 1, 1
	}
	switch c.words[0] {
	case "rename", "msetnx", "unless":
		c.other = 1 - c.on
	case "number", "take", "draw":
		c.among = 2
		c.choice = &firstChoice{member: 1}
	}
	return c
}

// Two clients of a crowd each send one transaction, one after the other.
func TestCrowdIsJudged(t *testing.T) {
	for _, tt := range []struct {
		name          string
		first, second string       // the replies for the common key
		outcome       redisOutcome // of the second call
		final         []int
		valid         bool
	}{
		{"in order", "1", "2", redisReplied, []int{2, 1, 1}, true},
		{"unknown with an effect", "1", "", redisUnknown, []int{2, 1, 1}, true},
		{"unknown without an effect", "1", "", redisUnknown, []int{1, 1, 0}, true},
		{"out of order", "2", "1", redisReplied, []int{2, 1, 1}, false},
		{"the same number", "1", "1", redisReplied, []int{2, 1, 1}, false},
		{"lost", "1", "2", redisReplied, []int{1, 1, 0}, false},
		{"half", "1", "", redisUnknown, []int{2, 1, 0}, false},
		{"twice", "1", "", redisUnknown, []int{3, 1, 2}, false},
		{"failed with an effect", "1", "", redisFailed, []int{2, 1, 1}, false},
	} {
		calls := []*redisCall{
			{commands: []redisCommand{{}, {on: 1}}, began: 1, ended: 2, outcome: redisReplied, replies: []string{tt.first, "1"}},
			{commands: []redisCommand{{}, {on: 2}}, began: 3, ended: 4, outcome: tt.outcome, replies: []string{tt.second, "1"}},
		}
		crowd := &redisCrowd{own: [][]int{{1}, {2}}}
		if err := crowd.judge(calls, tt.final); (err == nil) != tt.valid {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}
