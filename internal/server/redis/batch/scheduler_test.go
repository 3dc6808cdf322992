package batch

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/testkit/bubble"
)

// stepLog is a Runner whose steps each take one trip. They succeed, and find all keys missing, unless answer says otherwise.
type stepLog struct {
	runner *Runner

	mu      sync.Mutex
	answer  func(key string, s *core.GuardedStep) core.Result // a result without a code stands for the usual one
	steps   map[core.StepKind][]string                        // their keys
	ended   []string                                          // the keys of each job
	results map[string]Result                                 // by these keys
}

func withSteps(t *testing.T, test func(t *testing.T, l *stepLog)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		l := &stepLog{steps: map[core.StepKind][]string{}, results: map[string]Result{}}
		l.answer = func(string, *core.GuardedStep) core.Result { return core.Result{} }
		l.runner = New(Options{Do: l.do, Limits: Limits{Timeout: timeout, MaxBytes: 100}})
		test(t, l)
		if n := len(l.runner.scheduler.keys); n > 0 {
			t.Errorf("the scheduler remembers %d keys", n)
		}
	})
}

func (l *stepLog) do(q *core.Request, left time.Duration) core.Result {
	l.mu.Lock()
	step := q.Guarded.Step
	l.steps[step.Kind] = append(l.steps[step.Kind], q.Key.String())
	r := l.answer(q.Key.String(), step)
	l.mu.Unlock()
	if r.Code == core.CodeTimeout {
		time.Sleep(left)
		return r
	}
	time.Sleep(trip)
	if r.Code == 0 {
		return core.Result{Code: core.CodeOK, Outcome: core.Written, Guarded: &core.GuardedValue{}}
	}
	return r
}

// add adds a transaction for each list of keys, which runs a command for each key.
func (l *stepLog) add(command string, lists ...string) {
	spec := onekey.NewTable()[command]
	for _, keys := range lists {
		var commands []onekey.Command
		for key := range strings.FieldsSeq(keys) {
			c, _ := spec.Parse([][]byte{[]byte(command), []byte(key)})
			commands = append(commands, c)
		}
		l.runner.Add(&Job{Command: onekey.Transaction(commands, nil), Database: 1, Done: func(r Result) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.ended = append(l.ended, keys)
			l.results[keys] = r
		}})
	}
}

// run is add, and waits for all jobs.
func (l *stepLog) run(command string, lists ...string) {
	l.add(command, lists...)
	l.runner.Wait()
}

func numbered(format string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf(format, i))
	}
	return all
}

func TestJobsWithACommonKeyShareAttempts(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.answer = func(key string, s *core.GuardedStep) core.Result {
			if s.Large {
				t.Errorf("small jobs make a large attempt for %s", key)
			}
			return core.Result{}
		}
		jobs := numbered("user%d visits", 1+2*(core.SmallTransactionKeys-1))
		l.run("incr", jobs...)
		if commits := len(l.steps[core.CommitStep]); commits != 3 || !slices.Equal(l.ended, jobs) {
			t.Errorf("%d commits end the jobs in the order %q", commits, l.ended)
		}
		if first := l.steps[core.HoldStep][1]; first != "visits" {
			t.Errorf("the shared attempt first holds %s", first)
		}
		if got := l.results["user5 visits"].Reply.Items; got[0].Number != 1 || got[1].Number != 5 {
			t.Errorf("the fifth job of an attempt gets %+v", got)
		}
	})
}

func TestJobsWaitOnlyForEarlierOnesWithACommonKey(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.answer = func(key string, s *core.GuardedStep) core.Result {
			if key == "a" && s.Kind == core.HoldStep && len(l.ended) == 0 {
				return core.Result{Code: core.CodeConditionFailed, Outcome: core.NotWritten, Guarded: &core.GuardedValue{Stamp: 1}}
			}
			return core.Result{}
		}
		l.run("incr", "a b", "b c", "c d", "b a", "x y")
		if want := []string{"x y", "a b", "b c", "c d", "b a"}; !slices.Equal(l.ended, want) {
			t.Errorf("the jobs end in the order %q; want %q", l.ended, want)
		}
	})
}

func TestFailedKeyFailsOnlyItsJobs(t *testing.T) {
	for _, kind := range []core.StepKind{core.ReadStep, core.CommitStep} {
		withSteps(t, func(t *testing.T, l *stepLog) {
			l.answer = func(key string, s *core.GuardedStep) core.Result {
				if key == "z" && s.Kind == kind {
					return core.NotExecuted(core.CodeNoMajority)
				}
				return core.Result{}
			}
			l.run("incr", "a b", "a c", "a z", "a d")
			for keys, want := range map[string]core.Code{"a c": core.CodeOK, "a z": core.CodeNoMajority, "a d": core.CodeOK} {
				if got := l.results[keys].Code; got != want {
					t.Errorf("step %d: the job for %s ends with %v; want %v", kind, keys, got, want)
				}
			}
		})
	}
}

func TestSizeOfValuesCountsForEachJob(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		largest := &core.GuardedValue{Type: types.Value, Version: 1, Data: make([]byte, core.MaxGuardedBytes)}
		l.answer = func(string, *core.GuardedStep) core.Result { return core.Result{Code: core.CodeOK, Guarded: largest} }
		many := strings.Join(numbered("k%d", core.MaxTransactionKeys), " ")
		l.run("strlen", many)
		if reads := len(l.steps[core.ReadStep]); reads > maxStepsAtOnce {
			t.Errorf("a job reads %d MiB before it is refused", reads)
		}
		l.run("strlen", "a b", "a c d e", "a f g h i", "a j k l")
		for keys, want := range map[string]bool{many: true, "a c d e": false, "a f g h i": true, "a j k l": false} {
			if r := l.results[keys]; r.Code != core.CodeOK || r.Reply.Aborts != want {
				t.Errorf("the job for %.20s ends with %v, %q", keys, r.Code, r.Reply.Data)
			}
		}
	})
}

func TestSmallJobDoesNotShareALargeAttempt(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.answer = func(_ string, s *core.GuardedStep) core.Result {
			if s.Large {
				return core.NotExecuted(core.CodeUnsupported)
			}
			return core.Result{}
		}
		many := strings.Join(numbered("k%d", core.SmallTransactionKeys+1), " ")
		l.run("incr", "k0 k1", many, "k1 k2")
		if large, small := l.results[many].Code, l.results["k1 k2"].Code; large != core.CodeUnsupported || small != core.CodeOK {
			t.Errorf("the large job ends with %v, and the small one with %v", large, small)
		}
	})
}

// Each job needs an attempt of its own, and five times as many arrive as can run.
func TestOverloadedKeyKeepsCommitting(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		const jobs = 400
		for i := range jobs {
			l.add("incr", "common "+strings.Join(numbered(strconv.Itoa(i)+".%d", core.SmallTransactionKeys/2), " "))
			time.Sleep(trip)
		}
		l.runner.Wait()
		if commits := len(l.steps[core.CommitStep]); commits < jobs/5 || len(l.ended) != jobs {
			t.Errorf("%d jobs have ended, and %d have committed", len(l.ended), commits)
		}
		for _, r := range l.results {
			if r.Code != core.CodeOK && (r.Outcome != core.NotWritten || r.Delay != SlowCommands) {
				t.Fatalf("a job ends with %v, %v and the delay %d", r.Code, r.Outcome, r.Delay)
			}
		}
	})
}

func TestTimeoutOfATransactionNamesItsCause(t *testing.T) {
	for contended, want := range map[bool]Delay{false: Owners, true: OtherWrites} {
		withSteps(t, func(t *testing.T, l *stepLog) {
			l.answer = func(string, *core.GuardedStep) core.Result {
				return core.Result{Code: core.CodeTimeout, Contended: contended}
			}
			l.run("incr", "a b", "b c")
			for _, keys := range []string{"a b", "b c"} {
				if r := l.results[keys]; r.Code != core.CodeTimeout || r.Delay != want {
					t.Errorf("the job for %s ends with %v and the delay %d; want %d", keys, r.Code, r.Delay, want)
				}
			}
		})
	}
}

func TestOlderJobsGetPriorityAfterALoss(t *testing.T) {
	priority := func(losses uint32, age time.Duration) uint32 {
		q := &Across{backlog: backlog{jobs: []*Job{{losses: losses}}}}
		return q.priority(core.Now{Mono: age})
	}
	if old, young, untried := priority(1, timeout/2), priority(3, trip), priority(0, timeout/2); old <= young || untried != 0 {
		t.Errorf("an old job has the priority %d, a young one %d, and an old one without a loss %d", old, young, untried)
	}
}
