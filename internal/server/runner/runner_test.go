package runner

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

const (
	timeout = time.Second
	// trip is the time from a request to its result. The request takes effect at its beginning.
	trip = 10 * time.Millisecond
)

// register is a guarded key with a Runner. It records requests and replies.
type register struct {
	runner *Runner
	quick  bool // of its jobs

	mu       sync.Mutex
	value    clientop.GuardedValue
	version  uint64
	guess    *clientop.GuardedValue // the record of the runner's node; nil: it is no owner
	failures []clientop.Result      // of the next requests; one without a code does not fail
	events   []string
}

func (r *register) do(q *clientop.Request, left time.Duration) clientop.Result {
	result := r.execute(q)
	if result.Code == contract.CodeTimeout {
		time.Sleep(left)
	} else {
		time.Sleep(trip)
	}
	return result
}

func (r *register) execute(q *clientop.Request) (result clientop.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q.Guarded.MayGuess && r.guess != nil {
		r.events = append(r.events, "guess")
		return clientop.Result{Code: contract.CodeOK, Guarded: r.guess, Unconfirmed: true}
	}
	w, event := q.Guarded.Write, "read"
	if q.Op == clientop.OpGuardedWrite {
		event = fmt.Sprintf("write %q %s", w.Value.Data, []string{"always", "if missing", "if exists", fmt.Sprint("if ", w.Version)}[w.If])
		event += strings.Repeat(" again", int(w.Losses))
	}
	r.events = append(r.events, event)
	if len(r.failures) > 0 {
		if result, r.failures = r.failures[0], r.failures[1:]; result.Code != 0 {
			return result
		}
	}
	result.Code = contract.CodeOK
	switch {
	case q.Op == clientop.OpGuardedGet:
	case w.Holds(&r.value):
		r.store(w.Value)
		return clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Version: r.version}}
	default:
		result.Code = contract.CodeConditionFailed
	}
	result.Guarded = new(r.value)
	return result
}

func (r *register) store(v clientop.GuardedValue) {
	r.version++
	if r.value = v; v.Exists() {
		r.value.Version = r.version
	}
}

// replace writes a value as another node does.
func (r *register) replace(value string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.store(clientop.GuardedValue{Type: types.Value, Data: []byte(value)})
}

// add starts a command, and waits until the Runner waits. With the prefix "patient " the job is patient.
func (r *register) add(command string) {
	command, patient := strings.CutPrefix(command, "patient ")
	added := r.runner.Add(&schedule.Job{Command: parse(command), Database: 1, Patient: patient, Quick: r.quick, Done: func(result schedule.Result) {
		r.mu.Lock()
		defer r.mu.Unlock()
		text := show(result.Reply)
		if result.Code != contract.CodeOK {
			text = fmt.Sprint(result.Code, " ", result.Outcome)
		}
		r.events = append(r.events, "→ "+text)
	}})
	r.runner.Start(added)
	synctest.Wait()
}

func parse(command string) exec.Command {
	args := bytes.Fields([]byte(command))
	c, _ := exec.NewTable()[string(args[0])].Parse(args)
	return c
}

func show(r exec.Reply) string {
	switch r.Kind {
	case exec.KindInteger:
		return fmt.Sprint(r.Number)
	case exec.KindArray:
		return show(r.Items[0]) + "@" + show(r.Items[1])
	default:
		return cmp.Or(string(r.Data), "nil")
	}
}

func TestRequests(t *testing.T) {
	t.Run("with a goroutine", func(t *testing.T) { testRequests(t, false) })
	t.Run("without one", func(t *testing.T) { testRequests(t, true) })
}

func testRequests(t *testing.T, quick bool) {
	t.Helper()
	overloaded, late := clientop.NotExecuted(contract.CodeOverloaded), clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
	for _, tt := range []struct {
		name     string
		steps    string // commands, "other" with a value that another node writes, "copy" for a guess, and "wait" with a time
		failures []clientop.Result
		want     string
	}{
		{"SET needs no read", "set k a", nil, `write "a" always, → OK`},
		{"NX needs no read", "set k a nx", nil, `write "a" if missing, → OK`},
		{"a lost NX is the read", "other b, setnx k a", nil, `write "a" if missing, → 0`},
		{"XX needs no read", "set k a xx", nil, `write "a" if exists, → nil`},
		{
			"commands that wait share a write", "incr k, incr k, get k, wait 15ms, incr k, incr k", nil,
			`read, write "2" if missing, → 1, → 2, → 2, write "4" if 1, → 3, → 4`,
		},
		{"a right guess needs no read", "other 7, copy, incr k", nil, `guess, write "8" if 1, → 8`},
		{"a wrong guess loses", "other 7, copy, other 1, incr k", nil, `guess, write "8" if 1, write "2" if 2 again, → 2`},
		{"a guess answers no command", "copy, other a, del k", nil, `guess, read, write "" if 1, → 1`},
		{"a read takes no guess", "copy, other a, get k", nil, `read, → a`},
		{
			"a guess has no time left", "other 7, copy, incr k, wait 5ms, ttl k", nil,
			`guess, read, write "8" if 1, → 8, → -1`,
		},
		{"a loss needs no read", "incr k, other 7", nil, `read, write "1" if missing, write "8" if 1 again, → 8`},
		{"a command does not get an earlier read", "get k, other b, get k, get k", nil, `read, → nil, read, → b, → b`},
		{"a command does not get an earlier write", "set k a, other b, setnx k c, get k", nil, `write "a" always, → OK, read, → 0, → b`},
		{"a command does not get an earlier loss", "other a, setnx k c, other b, get k", nil, `write "c" if missing, → 0, read, → b`},
		{
			"a SET that fails gives no value to the next command", "set k 5, set k a ex 0, incr k", nil,
			`write "5" always, → OK, read, → ERR invalid expire time in 'set' command, write "6" if 1, → 6`,
		},
		{
			"the version is that of a stored value", "set k 1, incr k, guard.version k, incr k", nil,
			`write "1" always, → OK, write "2" if 1, → 2, → 2@2, write "3" if 2, → 3`,
		},
		{
			"a write with an unknown outcome is not repeated", "patient incr k, wait 500ms, incr k",
			[]clientop.Result{{}, late},
			`read, write "1" if missing, → timeout unknown, read, write "1" if missing, → 1`,
		},
		{
			"each command has its own deadline", "incr k, incr k, wait 500ms, incr k",
			[]clientop.Result{late},
			`read, → timeout not_written, → timeout not_written, read, write "1" if missing, → 1`,
		},
		{
			"patient commands wait for an overloaded node", "incr k, patient incr k",
			[]clientop.Result{{}, overloaded},
			`read, write "2" if missing, → overloaded not_written, read, write "1" if missing, → 1`,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &register{failures: slices.Clone(tt.failures), quick: quick}
			r.runner = New(Options{Backend: coretest.Backend(r.do), Timeout: timeout, MaxBytes: 100})
			for step := range strings.SplitSeq(tt.steps, ", ") {
				switch verb, arg, _ := strings.Cut(step, " "); verb {
				case "other":
					r.replace(arg)
				case "copy":
					r.guess = new(r.value)
				case "wait":
					d, _ := time.ParseDuration(arg)
					time.Sleep(d)
				default:
					r.add(step)
				}
			}
			r.runner.Wait()
			if got := strings.Join(r.events, ", "); got != tt.want || len(r.runner.keys) > 0 {
				t.Errorf("%s: %s\ngot  %s\nwant %s", tt.name, tt.steps, got, tt.want)
			}
		})
	}
}

func TestStopEndsThePauseBeforeARetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &register{failures: []clientop.Result{clientop.NotExecuted(contract.CodeOverloaded), clientop.NotExecuted(contract.CodeStopped)}}
		r.runner = New(Options{Backend: coretest.Backend(r.do), Timeout: timeout, MaxBytes: 100})
		began := time.Now()
		r.add("patient get k")
		time.Sleep(trip)
		synctest.Wait() // the pause has begun
		r.runner.Stop()
		r.runner.Wait()
		if took := time.Since(began); took != 2*trip {
			t.Errorf("the job took %v, want only the %v of two requests: %q", took, 2*trip, r.events)
		}
	})
}
