package runner

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// stepLog is a Runner whose steps each take one trip. They succeed, and find all keys missing, unless answer says otherwise.
type stepLog struct {
	runner  *Runner
	patient bool // of new jobs

	mu      sync.Mutex
	answer  func(key string, s *clientop.GuardedStep) clientop.Result // a result without a code stands for the usual one
	steps   map[clientop.StepKind][]string                            // their keys
	ended   []string                                                  // the keys of each job
	results map[string]schedule.Result                                // by these keys
}

func withSteps(t *testing.T, test func(t *testing.T, l *stepLog)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &stepLog{steps: map[clientop.StepKind][]string{}, results: map[string]schedule.Result{}}
		l.answer = func(string, *clientop.GuardedStep) clientop.Result { return clientop.Result{} }
		l.runner = New(Options{Backend: coretest.Backend(l.do), Timeout: timeout, MaxBytes: 100, Agreed: func() core.Format { return core.FormatNewest }})
		test(t, l)
		if n := l.runner.scheduler.Keys(); n > 0 {
			t.Errorf("the scheduler remembers %d keys", n)
		}
	})
}

func (l *stepLog) do(q *clientop.Request, left time.Duration) clientop.Result {
	l.mu.Lock()
	step := cmp.Or(q.Guarded.Step, &clientop.GuardedStep{}) // a probe may be a plain read
	l.steps[step.Kind] = append(l.steps[step.Kind], q.Key.String())
	r := l.answer(q.Key.String(), step)
	l.mu.Unlock()
	if r.Code == contract.CodeTimeout {
		time.Sleep(left)
		return r
	}
	time.Sleep(trip)
	if r.Code == 0 {
		return clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Guarded: &clientop.GuardedValue{}}
	}
	return r
}

// add adds a transaction for each list of keys, which runs a command for each key.
func (l *stepLog) add(command string, lists ...string) {
	spec := exec.NewTable()[command]
	for _, keys := range lists {
		var commands []exec.Command
		for key := range strings.FieldsSeq(keys) {
			c, _ := spec.Parse([][]byte{[]byte(command), []byte(key)})
			commands = append(commands, c)
		}
		added := l.runner.Add(&schedule.Job{Command: exec.Transaction(commands, nil), Database: 1, Patient: l.patient, Done: func(r schedule.Result) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.ended = append(l.ended, keys)
			l.results[keys] = r
		}})
		l.runner.Go(added)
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
		l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
			if s.Large {
				t.Errorf("small jobs make a large attempt for %s", key)
			}
			return clientop.Result{}
		}
		jobs := numbered("user%d visits", 1+2*(clientop.SmallTransactionKeys-1))
		l.run("incr", jobs...)
		if commits := len(l.steps[clientop.CommitStep]); commits != 3 || !slices.Equal(l.ended, jobs) {
			t.Errorf("%d commits end the jobs in the order %q", commits, l.ended)
		}
		if last := l.steps[clientop.CommitStep][1]; last != "visits" {
			t.Errorf("the shared attempt commits at %s", last)
		}
		if got := l.results["user5 visits"].Reply.Items; got[0].Number != 1 || got[1].Number != 5 {
			t.Errorf("the fifth job of an attempt gets %+v", got)
		}
	})
}

func TestJobsWaitOnlyForEarlierOnesWithACommonKey(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
			if key == "a" && s.Kind == clientop.HoldStep && len(l.ended) == 0 {
				return clientop.Result{Code: contract.CodeConditionFailed, Outcome: clientop.NotWritten, Guarded: &clientop.GuardedValue{Stamp: 1}}
			}
			return clientop.Result{}
		}
		l.run("incr", "a b", "b c", "c d", "b a", "x y")
		if want := []string{"x y", "a b", "b c", "c d", "b a"}; !slices.Equal(l.ended, want) {
			t.Errorf("the jobs end in the order %q; want %q", l.ended, want)
		}
	})
}

func TestFailedKeyFailsOnlyItsJobs(t *testing.T) {
	for _, kind := range []clientop.StepKind{clientop.ReadStep, clientop.HoldStep} {
		withSteps(t, func(t *testing.T, l *stepLog) {
			l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
				if key == "z" && s.Kind == kind {
					return clientop.NotExecuted(contract.CodeNoMajority)
				}
				return clientop.Result{}
			}
			l.run("incr", "a b", "a c", "a z", "a d")
			for keys, want := range map[string]contract.Code{"a c": contract.CodeOK, "a z": contract.CodeNoMajority, "a d": contract.CodeOK} {
				if got := l.results[keys].Code; got != want {
					t.Errorf("step %d: the job for %s ends with %v; want %v", kind, keys, got, want)
				}
			}
		})
	}
}

func TestLargeValueRefusesOnlyItsJobs(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
			if key == "large" && s.Kind == clientop.ReadStep {
				return clientop.NotExecuted(contract.CodeSetTooLarge)
			}
			return clientop.Result{}
		}
		l.run("incr", "a b", "a c", "a large", "a d")
		for keys, want := range map[string]bool{"a b": false, "a c": false, "a large": true, "a d": false} {
			if r := l.results[keys]; r.Code != contract.CodeOK || r.Reply.Aborts != want {
				t.Errorf("the job for %s ends with %v, %q", keys, r.Code, r.Reply.Data)
			}
		}
	})
}

func TestSizeOfValuesCountsForEachJob(t *testing.T) {
	withMegabytes(t, func(t *testing.T, l *stepLog, _ *fetches) {
		most := func(prefix string, further int) string {
			return "a " + strings.Join(numbered(prefix+"%d", exec.MaxValuesBytes>>20+1+further), " ")
		}
		l.run("strlen", "a b", most("c", 0), most("d", 1), most("e", 0))
		for keys, want := range map[string]bool{most("c", 0): false, most("d", 1): true, most("e", 0): false} {
			if r := l.results[keys]; r.Code != contract.CodeOK || r.Reply.Aborts != want {
				t.Errorf("the job for %.20s ends with %v, %q", keys, r.Code, r.Reply.Data)
			}
		}
	})
}

func TestSmallJobDoesNotShareALargeAttempt(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.answer = func(_ string, s *clientop.GuardedStep) clientop.Result {
			if s.Large {
				return clientop.NotExecuted(contract.CodeUnsupported)
			}
			return clientop.Result{}
		}
		many := strings.Join(numbered("k%d", clientop.SmallTransactionKeys+1), " ")
		l.run("incr", "k0 k1", many, "k1 k2")
		if large, small := l.results[many].Code, l.results["k1 k2"].Code; large != contract.CodeUnsupported || small != contract.CodeOK {
			t.Errorf("the large job ends with %v, and the small one with %v", large, small)
		}
	})
}

// Each job needs an attempt of its own, and five times as many arrive as can run.
func TestOverloadedKeyKeepsCommitting(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		const jobs = 400
		for i := range jobs {
			l.add("incr", "common "+strings.Join(numbered(strconv.Itoa(i)+".%d", clientop.SmallTransactionKeys/2), " "))
			time.Sleep(trip)
		}
		l.runner.Wait()
		if commits := len(l.steps[clientop.CommitStep]); commits < jobs/5 || len(l.ended) != jobs {
			t.Errorf("%d jobs have ended, and %d have committed", len(l.ended), commits)
		}
		for _, r := range l.results {
			if r.Code != contract.CodeOK && (r.Outcome != clientop.NotWritten || r.Delay != schedule.SlowCommands) {
				t.Fatalf("a job ends with %v, %v and the delay %d", r.Code, r.Outcome, r.Delay)
			}
		}
	})
}

func TestTimeoutOfATransactionNamesItsCause(t *testing.T) {
	for contended, want := range map[bool]schedule.Delay{false: schedule.Owners, true: schedule.OtherWrites} {
		withSteps(t, func(t *testing.T, l *stepLog) {
			l.answer = func(string, *clientop.GuardedStep) clientop.Result {
				return clientop.Result{Code: contract.CodeTimeout, Contended: contended}
			}
			l.run("incr", "a b", "b c")
			for _, keys := range []string{"a b", "b c"} {
				if r := l.results[keys]; r.Code != contract.CodeTimeout || r.Delay != want {
					t.Errorf("the job for %s ends with %v and the delay %d; want %d", keys, r.Code, r.Delay, want)
				}
			}
		})
	}
}

// Jobs with failing keys arrive faster than attempts end. The first one runs alone.
func TestRetryingClientsDoNotStopOthers(t *testing.T) {
	long.Only(t)
	for _, kind := range []clientop.StepKind{clientop.ReadStep, clientop.HoldStep} {
		for _, code := range []contract.Code{contract.CodeNoMajority, contract.CodeStorageFull, contract.CodeOverloaded, contract.CodeTimeout} {
			withSteps(t, func(t *testing.T, l *stepLog) {
				l.patient = true
				l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
					isWrite := s.Kind != clientop.ReadStep
					if strings.HasPrefix(key, "bad") && (isWrite || kind == clientop.ReadStep) {
						return clientop.NotExecuted(code)
					}
					return clientop.Result{}
				}
				const pairs = 100
				for i := range pairs {
					l.add("incr", fmt.Sprint("a bad", i), fmt.Sprint("a good", i))
					time.Sleep(trip)
				}
				l.runner.Wait()
				for i := range pairs {
					good, bad := l.results[fmt.Sprint("a good", i)], l.results[fmt.Sprint("a bad", i)]
					if good.Code != contract.CodeOK || bad.Outcome != clientop.NotWritten {
						t.Fatalf("step %d fails with %v: the jobs of pair %d end with %v and %v, %v", kind, code, i, good.Code, bad.Code, bad.Outcome)
					}
				}
			})
		}
	}
}

func TestJobsOfAStalledKeyReturnInTheirOrder(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		recovers := time.Now().Add(timeout / 2)
		l.runner.options.Backend = coretest.Backend(func(q *clientop.Request, left time.Duration) clientop.Result {
			if q.Key.String() == "slow" {
				time.Sleep(time.Until(recovers))
			}
			return l.do(q, left)
		})
		l.add("incr", "a slow", "a b slow", "a c")
		time.Sleep(timeout / 3)
		l.run("incr", "slow a", "a b")
		if want := []string{"a c", "a b", "a slow", "a b slow", "slow a"}; !slices.Equal(l.ended, want) {
			t.Errorf("the jobs end in the order %q; want %q", l.ended, want)
		}
		for keys, r := range l.results {
			if r.Code != contract.CodeOK {
				t.Errorf("the job for %s ends with %v", keys, r.Code)
			}
		}
	})
}

func TestExpiryAtAWrongClockFailsOnlyItsTransaction(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.runner.options.Backend = coretest.Backend(func(q *clientop.Request, left time.Duration) clientop.Result {
			if q.Guarded.Write.Value.Expires != 0 {
				return clientop.NotExecuted(contract.CodeWrongClock)
			}
			return l.do(q, left)
		})
		var code contract.Code
		expiring := exec.Transaction([]exec.Command{parse("set a 1 ex 9"), parse("incr c")}, nil)
		l.add("incr", "a b")
		l.runner.Add(&schedule.Job{Command: expiring, Database: 1, Connection: 1, Done: func(r schedule.Result) { code = r.Code }})
		l.run("incr", "a d")
		if other := l.results["a d"].Code; code != contract.CodeWrongClock || other != contract.CodeOK {
			t.Errorf("the job with the expiry ends with %v, and the other one with %v", code, other)
		}
	})
}

func TestHugeTransactionWaitsForTheAgreement(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.runner = New(Options{Backend: coretest.Backend(l.do), Timeout: timeout, Agreed: func() core.Format { return core.FormatManyKeys - 1 }})
		for _, keys := range [][]string{numbered("k%d", clientop.LargeTransactionKeys+1), numbered("%02000d", 300)} {
			names := strings.Join(keys, " ")
			if l.run("strlen", names); !strings.Contains(string(l.results[names].Reply.Data), "finish the upgrade") || len(l.steps) > 0 {
				t.Errorf("a job with %d keys ends with %.100q after %d kinds of steps", len(keys), l.results[names].Reply.Data, len(l.steps))
			}
		}
	})
}
