package runner

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// maxOversized is the number of values above clientop.MaxStepBytes that a job can have, if they are just above it.
const maxOversized = 2 + exec.MaxValuesBytes/clientop.MaxStepBytes - 1

// withOversized is withSteps for a cluster in which the keys that begin with "big" have oversized values. It checks
// that no attempt gets more of them than one job can have.
func withOversized(t *testing.T, test func(t *testing.T, l *stepLog)) {
	t.Helper()
	big := &clientop.GuardedValue{Type: types.Value, Version: 1, Data: make([]byte, clientop.MaxStepBytes+1)}
	withSteps(t, func(t *testing.T, l *stepLog) {
		sent := map[uint64]map[string]bool{} // by attempt
		l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
			switch {
			case !strings.HasPrefix(key, "big") || s.Kind != clientop.ReadStep:
				return clientop.Result{}
			case !s.AnySize:
				return clientop.Result{Code: contract.CodeOK, Guarded: new(big.Within(clientop.SmallReadBytes))}
			case sent[s.ID] == nil:
				sent[s.ID] = map[string]bool{}
			}
			if sent[s.ID][key] = true; len(sent[s.ID]) > maxOversized || !s.Large {
				t.Errorf("an attempt reads %v; it is large: %v", sent[s.ID], s.Large)
			}
			return clientop.Result{Code: contract.CodeOK, Guarded: big}
		}
		test(t, l)
	})
}

func TestOversizedValuesOfAJobAreLimited(t *testing.T) {
	many := strings.Join(numbered("k%d", 2*schedule.MaxStepsAtOnce), " ")
	most := strings.Join(numbered("big%d", maxOversized), " ")
	refused := map[string]bool{"a b": false, "a big1": false, "a " + most: false, "a bigger " + most: true, "big big4 " + many: false, "big " + most + " " + many: true}
	withOversized(t, func(t *testing.T, l *stepLog) {
		for keys := range refused {
			l.add("strlen", keys)
		}
		l.runner.Wait()
		for keys, want := range refused {
			if r := l.results[keys]; r.Code != contract.CodeOK || r.Reply.Aborts != want {
				t.Errorf("the job for %.20s ends with %v, %q", keys, r.Code, r.Reply.Data)
			}
		}
	})
}

func TestJobsWithManyOversizedValuesKeepTheirOrder(t *testing.T) {
	withOversized(t, func(t *testing.T, l *stepLog) {
		jobs := slices.Concat([]string{"shared a"}, numbered("shared big%d", 7), []string{"shared b"})
		l.run("strlen", jobs...)
		if !slices.Equal(l.ended, jobs) {
			t.Errorf("the jobs end in the order %q", l.ended)
		}
		for _, keys := range jobs[1:8] {
			if r := l.results[keys]; len(r.Reply.Items) != 2 || r.Reply.Items[1].Number != clientop.MaxStepBytes+1 {
				t.Errorf("the job for %s ends with %v, %+v", keys, r.Code, r.Reply)
			}
		}
	})
}

func TestJobsWithLargeValuesGetMoreTime(t *testing.T) {
	for size, wantsSuccess := range map[int]bool{clientop.SmallGuardedBytes: false, 3 * clientop.SmallGuardedBytes: true} {
		for _, keys := range []string{"a", "a b"} {
			withSteps(t, func(t *testing.T, l *stepLog) {
				l.answer = func(key string, _ *clientop.GuardedStep) clientop.Result {
					if key != "a" {
						return clientop.Result{}
					}
					return clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Type: types.Value, Version: 1, Data: make([]byte, size)}}
				}
				l.runner.options.Backend = coretest.Backend(func(q *clientop.Request, left time.Duration) clientop.Result {
					if q.Op == clientop.OpGuardedGet {
						time.Sleep(timeout - 2*trip) // too little time is left for a write
					}
					return l.do(q, left)
				})
				l.run("del", keys)
				if r := l.results[keys]; (r.Code == contract.CodeOK) != wantsSuccess {
					t.Errorf("the job for %s with %d bytes ends with %v", keys, size, r.Code)
				}
			})
		}
	}
}

// A script may find the name of an oversized key only in a preview.
func TestPreviewFindsOversizedValues(t *testing.T) {
	const calls = 3
	const source = "local n = redis.call('incr', KEYS[1]) return redis.call('strlen', 'big' .. n)"
	withOversized(t, func(t *testing.T, l *stepLog) {
		l.runScripts(t, source, calls)
		for i := range calls {
			r := l.results[strconv.Itoa(i)]
			hasRead := r.Reply.Number == clientop.MaxStepBytes+1
			if r.Code != contract.CodeOK || r.Reply.Aborts || !hasRead {
				t.Errorf("call %d ends with %v, %d and %q", i, r.Code, r.Reply.Number, r.Reply.Data)
			}
		}
	})
}

// fetches counts the reads that get the data of a value.
type fetches struct {
	mu       sync.Mutex
	count    int
	mostKept int64 // bytes of the Runner's memory
}

// withMegabytes is withSteps for keys that all have a value of 1 MiB, which a read gets only with ExpectedBytes.
func withMegabytes(t *testing.T, test func(t *testing.T, l *stepLog, f *fetches)) {
	t.Helper()
	stored := clientop.GuardedValue{Type: types.Value, Version: 1, Data: make([]byte, 1<<20)}
	withSteps(t, func(t *testing.T, l *stepLog) {
		f := new(fetches)
		l.runner.memory = rules.NewBudget(16 << 20).NewMemory(rules.MaxHeldBytes)
		l.runner.options.Backend = coretest.Backend(func(q *clientop.Request, left time.Duration) clientop.Result {
			r := l.do(q, left)
			if q.Op != clientop.OpGuardedGet {
				return r
			}
			r.Guarded, r.Unconfirmed = new(stored.Within(clientop.SmallReadBytes)), q.Guarded.MayGuess
			if q.ExpectedBytes == len(stored.Data) {
				r.Guarded = &stored
				f.mu.Lock()
				defer f.mu.Unlock()
				f.count++
				f.mostKept = max(f.mostKept, l.runner.memory.Held())
			}
			return r
		})
		test(t, l, f)
		if held := l.runner.memory.Held(); held != 0 {
			t.Errorf("%d bytes stay reserved", held)
		}
	})
}

func TestValuesAreFetchedOnlyIfNeeded(t *testing.T) {
	many := strings.Join(numbered("k%d", 100), " ")
	for _, c := range []struct {
		command, keys string
		fetches       int
		isRefused     bool
	}{
		{"exists", "a", 0, false},
		{"type", many, 0, false},
		{"ttl", "a b", 0, false},
		{"del", "a b", 0, false},
		{"strlen", "a", 1, false},
		{"persist", "a", 2, false}, // it changes nothing, so a read follows its guess
		{"strlen", "a b", 2, false},
		{"strlen", many, 0, true},
		{"del", many, 0, false},
	} {
		withMegabytes(t, func(t *testing.T, l *stepLog, f *fetches) {
			l.run(c.command, c.keys)
			r := l.results[c.keys]
			if r.Code != contract.CodeOK || r.Reply.Aborts != c.isRefused || f.count != c.fetches {
				t.Fatalf("%s %.10s ends with %v and %q after %d fetches", c.command, c.keys, r.Code, r.Reply.Data, f.count)
			}
			if c.command == "strlen" && !c.isRefused && r.Reply.Items[0].Number != 1<<20 {
				t.Errorf("the length of %s is %d", c.keys, r.Reply.Items[0].Number)
			}
		})
	}
}

func TestWritesWaitForTheMemoryOfTheirValues(t *testing.T) {
	for _, format := range []string{"a%d", "a%[1]d b%[1]d"} {
		withMegabytes(t, func(t *testing.T, l *stepLog, f *fetches) {
			jobs := numbered(format, 20)
			l.run("getdel", jobs...)
			for _, keys := range jobs {
				if r := l.results[keys]; r.Outcome != clientop.Written || len(r.Reply.Items[0].Data) != 1<<20 {
					t.Errorf("the job for %s ends with %v", keys, r.Code)
				}
			}
			if f.mostKept == 0 || f.mostKept > 10<<20 {
				t.Errorf("the jobs keep or await %d bytes", f.mostKept)
			}
		})
	}
}
