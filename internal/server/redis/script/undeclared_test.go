package script

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

func commandOf(t *testing.T, e *Engine, source string) exec.Command {
	t.Helper()
	s, line := e.Load([]byte(source))
	if line != "" {
		t.Fatal(line)
	}
	return s.Command(Call{Keys: [][]byte{[]byte("k")}, Database: 1, Selected: 1})
}

func TestOneRunFindsAllUnreadKeys(t *testing.T) {
	e := NewEngine(exec.NewTable())
	var scripts []exec.Command
	for i := range 5 {
		scripts = append(scripts, commandOf(t, e, fmt.Sprintf("redis.call('incr', KEYS[1]) for i = 1, 100 do redis.call('del', %d .. '/' .. i) end error('x')", i)))
	}
	v, reply := exec.Transaction(scripts, nil).Apply(clientop.GuardedValue{}, exec.Env{MaxBytes: 100})
	if unread := reply.UnreadKeys(); len(unread) != 500 || v.Exists() {
		t.Errorf("the run has found %d keys, and left the value %q", len(unread), v.Data)
	}
}

func TestScriptsOfATransactionShareTheirWork(t *testing.T) {
	e := NewEngine(exec.NewTable())
	e.limits.Steps = 1000
	busy := commandOf(t, e, "for i = 1, 900 do end return redis.call('incr', KEYS[1])")
	var scripts []exec.Command
	for count := 1; count <= transactionRuns+1; count++ {
		scripts = append(scripts, busy)
		v, reply := exec.Transaction(scripts, nil).Apply(clientop.GuardedValue{}, exec.Env{MaxBytes: 100})
		refused := strings.Contains(string(reply.Data), "need more than 4000 steps")
		if tooMany := count > transactionRuns; refused != tooMany || v.Exists() == tooMany {
			t.Errorf("%d scripts leave the value %q, and reply %q", count, v.Data, reply.Data)
		}
	}
}

func TestRunsOfOneCallAreAlike(t *testing.T) {
	e := NewEngine(exec.NewTable())
	script := commandOf(t, e, `for i = 1, 100 do redis.call('sadd', KEYS[1], i) end
		return math.random(1e9) .. ' ' .. redis.call('spop', KEYS[1]) .. ' ' .. redis.call('time')[1]`)
	env := exec.Env{MaxBytes: 1 << 20, Random: rand.New(rand.NewPCG(1, 2))}
	run := func(c exec.Command, stored clientop.GuardedValue) []string {
		env.Now += int64(time.Second)
		_, reply := c.Apply(stored, env)
		return strings.Fields(string(reply.Data))
	}
	call := script.Repeatable()
	first := run(call, clientop.GuardedValue{})
	if second := run(call, clientop.GuardedValue{}); !slices.Equal(first, second) {
		t.Errorf("the first run replies %q, and the second one %q", first, second)
	}
	if raised := run(call, clientop.GuardedValue{Time: int64(time.Minute)}); raised[2] != "60" {
		t.Errorf("a run replies %q after a script with the time 60 has written its key", raised)
	}
	if other := run(script.Repeatable(), clientop.GuardedValue{}); other[0] == first[0] || other[2] == first[2] {
		t.Errorf("one call replies %q, and the next one %q", first, other)
	}
}

// SRANDMEMBER draws more numbers from a larger set. If it shifted the later ones, a change of the set would let a call choose again.
func TestRunsDrawAlikeAfterAnotherCommandHasDrawnMore(t *testing.T) {
	e := NewEngine(exec.NewTable())
	const (
		sample = "redis.call('srandmember', KEYS[1], 5) redis.call('del', KEYS[1]) "
		draw   = "redis.call('sadd', KEYS[1], 1, 2, 3, 4, 5, 6, 7, 8, 9) return math.random(1e9) .. table.concat(redis.call('spop', KEYS[1], 5))"
	)
	env := exec.Env{MaxBytes: 1 << 20, Random: rand.New(rand.NewPCG(1, 2))}
	members, _ := commandOf(t, e, draw).Apply(clientop.GuardedValue{}, env)
	for name, c := range map[string]exec.Command{
		"script":      commandOf(t, e, sample+draw),
		"transaction": exec.Transaction([]exec.Command{commandOf(t, e, sample), commandOf(t, e, draw)}, nil),
	} {
		call := c.Repeatable()
		_, first := call.Apply(clientop.GuardedValue{}, env)
		if _, second := call.Apply(members, env); !reflect.DeepEqual(first, second) {
			t.Errorf("the first run of the %s replies %+v, and the second one %+v", name, first, second)
		}
	}
}
