package redis

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// ask sends a command that needs no request, and checks how its reply begins.
func (b *stepper) ask(command, reply string) {
	b.t.Helper()
	b.send(command)
	b.wantReply(reply)
}

// answerGuarded answers the only request that runs.
func (b *stepper) answerGuarded(op clientop.Op, key string, code contract.Code) {
	b.t.Helper()
	b.answer(fmt.Sprint(op, " ", key), clientop.Result{Code: code, Outcome: clientop.NotWritten, Guarded: &clientop.GuardedValue{}})
}

func TestFailedWatchLeavesNothing(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.ask("SELECT 1", "+OK")
		b.send("WATCH a")
		b.answerGuarded(clientop.OpGuardedGet, "a", contract.CodeNoMajority)
		b.wantReply("-LOADING a guarded key needs")
		b.send("WATCH b")
		b.answerGuarded(clientop.OpGuardedGet, "b", contract.CodeNotFound)
		b.wantReply("+OK")
		b.ask("MULTI", "+OK")
		b.ask("SET b 1", "+QUEUED")
		b.send("EXEC")
		b.answerGuarded(clientop.OpGuardedGet, "b", contract.CodeNotFound)
		b.answerGuarded(clientop.OpGuardedWrite, "b", contract.CodeOK)
		b.wantReply("*1")
		b.wantReply("+OK")
	})
}

func TestTimeoutNamesOtherWrites(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.ask("SELECT 1", "+OK")
		b.send("INCR a")
		b.answerGuarded(clientop.OpGuardedGet, "a", contract.CodeNotFound)
		for range 4 {
			time.Sleep(b.server.Limits.Timeout / 4)
			b.answerGuarded(clientop.OpGuardedWrite, "a", contract.CodeConditionFailed)
		}
		b.wantReply("-LOADING timeout: other writes to the key took precedence")
	})
}

// The commands of a pipeline for one key share a write. A command for another key begins when that is decided.
func TestPipelineWritesKeysInOrder(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.ask("SELECT 1", "+OK")
		const n = 200
		b.send(strings.Repeat("SET data 1\r\n", n) + "SET lock 0\r\nPING\r\nSET lock 1\r\nSET data 2")
		for _, key := range []string{"data", "lock", "data"} {
			b.answerGuarded(clientop.OpGuardedWrite, key, contract.CodeOK)
		}
		for range n + 4 {
			b.wantReply("+")
		}
	})
}

func TestTooLargeReceiptIsRefusedWithoutARequest(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.ask("SELECT 1", "+OK")
		b.ask("MULTI", "+OK")
		for i := range 2100 {
			b.ask(fmt.Sprintf("SET %02000d v", i), "+QUEUED")
		}
		b.ask("EXEC", "-ERR the names of the keys of a transaction or script can have at most 4 MiB")
	})
}

func TestTimeoutNamesUndeclaredKeys(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.ask("SELECT 1", "+OK")
		b.send(`EVAL "local i = 1 while redis.call('get', i) do i = i + 1 end" 0`) // each run finds one further key
		exists := clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Type: types.Value, Version: 1}}
		for range 10 {
			time.Sleep(b.server.Limits.Timeout / 10)
			synctest.Wait()
			for range len(b.waiting) {
				b.answerNext(exists)
			}
		}
		b.wantReply("-ERR timeout: the script ran again and again")
	})
}
