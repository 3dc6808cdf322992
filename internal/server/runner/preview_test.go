package runner

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
)

// numberScript writes a key that it names after a counter.
const numberScript = "local n = redis.call('incr', KEYS[1]) redis.call('set', 'job' .. n, 1) return n"

// runScripts runs some calls of a script that declares the key "counter", and whose first run has found the key "outdated".
// A stepLog stores nothing, so each attempt counts from 1. The result of call i has the name i.
func (l *stepLog) runScripts(t *testing.T, source string, calls int) {
	t.Helper()
	s, line := script.NewEngine(exec.NewTable()).Load([]byte(source))
	if line != "" {
		t.Fatal(line)
	}
	var jobs []*schedule.Job
	for i := range calls {
		j := &schedule.Job{Command: s.Command(script.Call{Keys: [][]byte{[]byte("counter")}, Database: 1}), Database: 1}
		j.Done = func(r schedule.Result) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.results[strconv.Itoa(i)] = r
		}
		j.Extend([][]byte{[]byte("outdated")})
		jobs = append(jobs, j)
	}
	l.runner.Add(jobs...)
	l.runner.Wait()
}

func withText(text string) clientop.Result {
	return clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Type: types.Value, Version: 1, Data: []byte(text)}}
}

func TestScriptsWithCountedKeysShareAnAttempt(t *testing.T) {
	for name, source := range map[string]string{
		"new keys": numberScript,
		"the preview fails without its key": "local n = redis.call('incr', KEYS[1]) " +
			"redis.call('set', 'job' .. n, redis.call('get', 'job' .. n) .. '!') return n",
		"the key names another one": "local n = redis.call('incr', KEYS[1]) " +
			"redis.call('set', redis.call('get', 'job' .. n) .. n, 1) redis.call('del', 'job' .. n) return n",
	} {
		withSteps(t, func(t *testing.T, l *stepLog) {
			l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
				if strings.HasPrefix(key, "job") && s.Kind == clientop.ReadStep {
					return withText("user")
				}
				return clientop.Result{}
			}
			const calls = 40
			l.runScripts(t, source, calls)
			for i := range calls {
				r := l.results[strconv.Itoa(i)]
				written := slices.Concat(l.steps[clientop.HoldStep], l.steps[clientop.CommitStep])
				if isWritten := slices.Contains(written, "job"+strconv.Itoa(i+1)); r.Reply.Number != int64(i+1) || !isWritten {
					t.Fatalf("%s: call %d ends with %v and %+v; its key was written: %t", name, i, r.Code, r.Reply, isWritten)
				}
			}
			if commits := len(l.steps[clientop.CommitStep]); commits != 1 {
				t.Errorf("%s: the calls need %d commits", name, commits)
			}
		})
	}
}

// Each call finds more keys than the Scheduler has left space for.
func TestPreviewsKeepAnAttemptSmall(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
			if s.Large {
				t.Errorf("the attempt is large at %s", key)
			}
			return clientop.Result{}
		}
		const calls = 150
		l.runScripts(t, "local n = redis.call('incr', KEYS[1]) for i = 1, 3 do redis.call('set', n .. '/' .. i, 1) end return n", calls)
		for i := range calls {
			if r := l.results[strconv.Itoa(i)]; r.Outcome != clientop.Written || r.Reply.Kind != exec.KindInteger {
				t.Fatalf("call %d ends with %v and %+v", i, r.Code, r.Reply)
			}
		}
	})
}

func TestRoundsOfPreviewsAreLimited(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
			if s.ID == 0 { // all guesses fail
				return clientop.Result{Code: contract.CodeOverloaded}
			}
			return withText(key + "+")
		}
		l.runScripts(t, "local key = 'k' while key do key = redis.call('get', key) end", 1)
		want := "k" + strings.Repeat("+", schedule.MaxPreviewRounds)
		if unread := l.results["0"].Reply.UnreadKeys(); len(unread) != 1 || string(unread[0]) != want {
			t.Errorf("the job must run again with %q; want %s", unread, want)
		}
	})
}

func TestLossAtAFoundKey(t *testing.T) {
	for losses, wantsRerun := range map[int]bool{1: false, 2: true} {
		withSteps(t, func(t *testing.T, l *stepLog) {
			left := losses
			l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
				if key == "job1" && s.Kind == clientop.ReadStep && left > 0 {
					left--
					return clientop.Result{Code: contract.CodeConditionFailed, Outcome: clientop.NotWritten, Guarded: &clientop.GuardedValue{}}
				}
				return clientop.Result{}
			}
			l.runScripts(t, numberScript, 1)
			if waits := l.steps[clientop.WaitStep]; !slices.Equal(waits, []string{"counter"}) {
				t.Errorf("after %d losses the job has waited at %q", losses, waits)
			}
			r := l.results["0"]
			if isRerun := exec.Contains(r.Reply.UnreadKeys(), []byte("job1")); r.Code != contract.CodeOK || isRerun != wantsRerun {
				t.Errorf("after %d losses the job ends with %v and %+v", losses, r.Code, r.Reply)
			}
			if released := l.steps[clientop.ReleaseStep]; wantsRerun && !slices.Contains(released, "counter") {
				t.Errorf("only the reservations of %q have ended", released)
			}
		})
	}
}

func TestFailedFoundKeyFailsOnlyItsJob(t *testing.T) {
	for _, code := range []contract.Code{contract.CodeNoMajority, contract.CodeTimeout} {
		withSteps(t, func(t *testing.T, l *stepLog) {
			l.answer = func(key string, _ *clientop.GuardedStep) clientop.Result {
				if key == "job3" {
					return clientop.NotExecuted(code)
				}
				return clientop.Result{}
			}
			l.runScripts(t, numberScript, 3)
			for call, want := range map[string]contract.Code{"0": contract.CodeOK, "1": contract.CodeOK, "2": code} {
				if got := l.results[call].Code; got != want {
					t.Errorf("call %s ends with %v; want %v", call, got, want)
				}
			}
		})
	}
}
