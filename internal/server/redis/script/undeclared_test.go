package script

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

func commandOf(t *testing.T, e *Engine, source string) onekey.Command {
	t.Helper()
	s, line := e.Load([]byte(source))
	if line != "" {
		t.Fatal(line)
	}
	return s.Command(Call{Keys: [][]byte{[]byte("k")}, Database: 1, Selected: 1})
}

func TestOneRunFindsAllUnreadKeys(t *testing.T) {
	e := NewEngine(onekey.NewTable())
	var scripts []onekey.Command
	for i := range 5 {
		scripts = append(scripts, commandOf(t, e, fmt.Sprintf("redis.call('incr', KEYS[1]) for i = 1, 100 do redis.call('del', %d .. '/' .. i) end error('x')", i)))
	}
	v, reply := onekey.Transaction(scripts, nil).Apply(clientop.GuardedValue{}, onekey.Env{MaxBytes: 100})
	if unread := reply.UnreadKeys(); len(unread) != 500 || v.Exists() {
		t.Errorf("the run has found %d keys, and left the value %q", len(unread), v.Data)
	}
}

func TestScriptsOfATransactionShareTheirWork(t *testing.T) {
	e := NewEngine(onekey.NewTable())
	e.limits.Steps = 1000
	busy := commandOf(t, e, "for i = 1, 900 do end return redis.call('incr', KEYS[1])")
	var scripts []onekey.Command
	for count := 1; count <= transactionRuns+1; count++ {
		scripts = append(scripts, busy)
		v, reply := onekey.Transaction(scripts, nil).Apply(clientop.GuardedValue{}, onekey.Env{MaxBytes: 100})
		refused := strings.Contains(string(reply.Data), "need more than 4000 steps")
		if tooMany := count > transactionRuns; refused != tooMany || v.Exists() == tooMany {
			t.Errorf("%d scripts leave the value %q, and reply %q", count, v.Data, reply.Data)
		}
	}
}
