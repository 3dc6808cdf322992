package redis

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
)

// stepper is a connection to a server whose requests wait until the test answers them.
type stepper struct {
	rules.Backend

	t       *testing.T
	server  *Server
	conn    net.Conn
	replies *bufio.Reader
	waiting chan *clientop.Request
	jobs    struct{ runner.Backend } // executes the requests of jobs; a test may replace the stepper there
}

func (*stepper) Process() {}

func (*stepper) Status() (s telemetry.ClusterStatus) {
	s.Serving = true
	return s
}

func (b *stepper) Enqueue(q *clientop.Request, _ time.Duration, to clientop.ResultReceiver) {
	q.To = to
	b.waiting <- q
}

func (b *stepper) Do(_ context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	result := make(waiter)
	b.Enqueue(q, timeout, result)
	return <-result
}

// waiter passes a result to the goroutine that waits for it.
type waiter chan clientop.Result

func (w waiter) Take(r *clientop.Reply) clientop.Flusher {
	w <- r.Result
	return nil
}

func newRunner(b runner.Backend) *runner.Runner {
	return runner.New(runner.Options{Backend: b, Timeout: time.Second, MaxBytes: 100, Agreed: func() core.Format { return core.FormatNewest }})
}

func withStepper(t *testing.T, test func(b *stepper)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		b := &stepper{t: t, conn: here, replies: bufio.NewReader(here), waiting: make(chan *clientop.Request, 2*maxKeysAtOnce)}
		b.jobs.Backend = b
		b.server = New(Options{
			Backend: b, Runner: newRunner(&b.jobs), Peers: noPeers{}, Logger: slog.New(slog.DiscardHandler),
			Limits: rules.Limits{Replicas: func() int { return 1 }, MaxValueBytes: 100, Timeout: time.Second},
		})
		t.Cleanup(b.server.broker.Close)
		go b.server.serve(there, func() {})
		synctest.Wait() // until the session waits for a command, so that a test may change the server
		test(b)
		b.wantWaiting(0)
		if held := b.server.memory.Held(); held != 0 {
			t.Errorf("%d bytes are still reserved", held)
		}
		_ = here.Close()
	})
}

func (b *stepper) send(command string) {
	b.t.Helper()
	if _, err := io.WriteString(b.conn, command+"\r\n"); err != nil {
		b.t.Fatal(err)
	}
}

func (b *stepper) wantWaiting(n int) {
	b.t.Helper()
	synctest.Wait()
	if len(b.waiting) != n {
		b.t.Fatalf("%d requests run; want %d", len(b.waiting), n)
	}
}

// answer answers the only request that runs, which must be want, as in "get k".
func (b *stepper) answer(want string, r clientop.Result) {
	b.t.Helper()
	b.wantWaiting(1)
	if got := b.answerNext(r); got != want {
		b.t.Fatalf("the request is %s; want %s", got, want)
	}
}

// answerNext answers the next request, and returns its operation and key.
func (b *stepper) answerNext(r clientop.Result) string {
	q := <-b.waiting
	name := fmt.Sprint(q.Op, " ", q.Key) // after the answer, the server may use q for the next step
	go func() {
		if f := q.To.Take(&clientop.Reply{Request: q, Result: r}); f != nil {
			f.Flush()
		}
	}()
	return name
}

// wantReply checks how the next reply begins.
func (b *stepper) wantReply(want string) {
	b.t.Helper()
	got, err := b.replies.ReadString('\n')
	if err == nil && got[0] == '$' && got[1] != '-' {
		got, err = b.replies.ReadString('\n')
	}
	if err != nil || !strings.HasPrefix(got, want) {
		b.t.Errorf("the reply is %q, %v; want %q", got, err, want)
	}
}

func testStamp() types.Stamp {
	return types.Stamp{Actor: version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}, Wall: now(), Expires: now() + int64(time.Hour)}
}

// withValue returns a result with a value.
func withValue(value string, expires int64) clientop.Result {
	set, _ := version.Siblings{}.Put(version.Clock{}, testStamp().Actor, version.Write{Data: []byte(value), Expires: expires})
	return clientop.Result{Code: contract.CodeOK, Set: set, Number: 1}
}

// withLargeMap returns a result with a map that has an expiry, and is too large for one update.
func withLargeMap() clientop.Result {
	large := make([]byte, 60)
	fill := types.Update{Type: types.Map, Changes: []types.Change{
		{Action: types.Put, Field: []byte("f"), Value: large}, {Action: types.Put, Field: []byte("g"), Value: large},
	}}
	filled, _ := fill.Apply(version.Siblings{}, testStamp())
	expiring, _ := (&types.Update{Changes: []types.Change{{Action: types.Expire}}}).Apply(filled.Set, testStamp())
	return clientop.Result{Code: contract.CodeOK, Set: expiring.Set}
}

// RENAME makes one request at a time, deletes the old key last, and makes none after one has failed.
func TestRenameDeletesLast(t *testing.T) {
	withStepper(t, func(b *stepper) {
		for _, test := range []struct {
			old   clientop.Result
			steps []string
		}{
			{withValue("v", 0), []string{"put new", "delete old"}},
			{withLargeMap(), []string{"delete new", "update new", "update new", "update new", "delete old"}},
		} {
			for succeeding := range len(test.steps) + 1 {
				b.send("RENAME old new")
				b.answer("get old", test.old)
				for _, step := range test.steps[:succeeding] {
					b.answer(step, clientop.Result{Code: contract.CodeOK})
				}
				if succeeding == len(test.steps) {
					b.wantReply("+OK")
					continue
				}
				b.answer(test.steps[succeeding], clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown})
				b.wantReply("-ERR timeout")
			}
		}
	})
}

// Another client changes the key between the read and the write of a command.
func TestRepliesComeFromTheWrite(t *testing.T) {
	withStepper(t, func(b *stepper) {
		gone, unknown := clientop.Result{Code: contract.CodeOK}, clientop.Result{Code: contract.CodeOK, Number: 1}
		for _, test := range []struct {
			command, write string
			result         clientop.Result
			reply          string
		}{
			{"EXPIRE k 100 XX", "update k", gone, ":0"},
			{"EXPIRE k 0", "delete k", gone, ":0"},
			{"PERSIST k", "update k", gone, ":0"},
			{"PERSIST k", "update k", withValue("old", 0), ":0"},
			{"PERSIST k", "update k", unknown, ":1"},
			{"GETDEL k", "delete k", withValue("new", 0), "new"},
			{"GETEX k EX 100", "update k", withValue("new", 0), "new"},
			{"GETEX k EX 100", "update k", gone, "$-1"},
			{"GETEX k EX 100", "update k", unknown, "old"},
			{"GETEX k EXAT 1", "delete k", gone, "$-1"},
		} {
			b.send(test.command)
			b.answer("get k", withValue("old", testStamp().Expires))
			b.answer(test.write, test.result)
			b.wantReply(test.reply)
		}
	})
}

// The coordinator reads the key for these commands, so they need one request.
func TestDelAndExpireDoNotRead(t *testing.T) {
	withStepper(t, func(b *stepper) {
		missing := clientop.Result{Code: contract.CodeNotFound, Outcome: clientop.NotWritten}
		for command, request := range map[string]string{"DEL k": "delete k", "EXPIRE k 100": "update k"} {
			b.send(command)
			b.answer(request, withValue("old", 0))
			b.wantReply(":1")
			b.send(command)
			b.answer(request, missing)
			b.wantReply(":0")
		}
	})
}

// Only the running requests of a command need memory, and no further one begins after a failure.
func TestManyKeysStopAtAFailure(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.send("MSET " + strings.Join(each("%04d v", 1, 1000), " "))
		for range 300 {
			b.wantWaiting(maxKeysAtOnce)
			if held, want := b.server.memory.Held(), int64(maxKeysAtOnce*len("0001v")); held != want {
				t.Fatalf("%d bytes are reserved; want %d", held, want)
			}
			b.answerNext(clientop.Result{Code: contract.CodeOK})
		}
		b.wantWaiting(maxKeysAtOnce)
		for range maxKeysAtOnce {
			b.answerNext(clientop.Result{Code: contract.CodeQuorum, Outcome: clientop.NotWritten})
		}
		b.wantReply("-CLUSTERDOWN")
	})
}

// A command that deletes an expired key writes the delete, because another node may have extended the key. It replies as for a
// missing key.
func TestDeleteOfExpiredKey(t *testing.T) {
	expired := withValue("v", 1)
	missing := clientop.Result{Code: contract.CodeNotFound, Set: expiry.ReadAt(expired.Set, 2)}
	for command, reply := range map[string]string{"DEL k": ":0", "EXPIRE k -1": ":0", "GETDEL k": "$-1", "GETEX k EXAT 1": "$-1"} {
		withStepper(t, func(b *stepper) {
			b.send(command)
			if reply == "$-1" {
				b.answer("get k", missing)
			}
			if command != "DEL k" { // its coordinator reads the key
				b.answer("get k", expired)
			}
			b.answer("delete k", expired)
			b.wantReply(reply)
		})
	}
}
