//go:build !js

package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// TestJudgeCounters judges histories of the counters 0 and 1. A call has its connection, its second, its command, its counter and its reply.
// It takes half a second. "?" is an unknown outcome, and "-" a failure without an effect. A command with "~" has the policy ByKey.
func TestJudgeCounters(t *testing.T) {
	for _, test := range []struct {
		history string
		final   []int
		valid   bool
	}{
		{"1 1 incr 0 1, 1 1 incr 1 1, 2 1 get 1 0, 2 1 get 0 1", []int{1, 1}, true},
		{"1 1 incr 0 1, 1 1 incr 1 1, 2 1 get 1 1, 2 1 get 0 0", []int{1, 1}, false}, // the second increment has overtaken the first
		{"1 1 incr 0 1, 1 1 get 1 0, 2 1 incr 1 1, 2 1 get 0 0", []int{1, 1}, false}, // a read has overtaken an increment
		{"1 1 ~incr 0 1, 1 1 ~incr 1 1, 2 1 get 1 1, 2 1 get 0 0", []int{1, 1}, true},
		{"1 1 ~incr 0 1, 1 1 incr 1 1, 2 1 get 1 1, 2 1 get 0 0", []int{1, 1}, false},
		{"1 1 ~incr 0 2, 1 1 ~incr 0 1", []int{2}, false},
		{"1 1 incr 0 1, 2 2 get 0 0", []int{1}, false},
		{"1 1 incr 0 1, 2 1 incr 0 1", []int{1}, false},
		{"1 1 incr 0 1", []int{2}, false},
		{"1 1 incr 0 1", []int{0}, false},
		{"1 1 incr 0 -", []int{1}, false},
		{"1 1 incr 0 ?, 2 1 get 0 0", []int{1}, true},
		{"1 1 incr 0 ?, 2 2 get 0 1", []int{1}, true},
		{"1 1 incr 0 ?, 2 2 get 0 0", []int{1}, false},
		{"2 1 get 0 1, 1 2 incr 0 ?", []int{1}, false},
	} {
		var history []*counterCall
		for text := range strings.SplitSeq(test.history, ", ") {
			var connection, second, member int
			var command, reply string
			if _, err := fmt.Sscan(text, &connection, &second, &command, &member, &reply); err != nil {
				t.Fatal(err)
			}
			c := &counterCall{connection: clientop.Connection(connection), began: time.Duration(second) * time.Second, ended: core.Never}
			command, c.byKey = strings.CutPrefix(command, "~")
			c.uses = []counterUse{{member: member, increments: command == "incr"}}
			switch ended := c.began + time.Second/2; reply {
			case "?":
				c.finalFrom = ended
			case "-":
				c.outcome = redisFailed
			default:
				c.noteReplies(ended, []string{reply})
			}
			history = append(history, c)
		}
		if err := judgeCounters(history, test.final); (err == nil) != test.valid {
			t.Errorf("%s, ending with %v: the error is %v; want a valid history: %v", test.history, test.final, err, test.valid)
		}
	}
}
