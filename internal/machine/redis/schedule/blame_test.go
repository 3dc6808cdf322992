package schedule

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

func at(mono time.Duration) func() core.Now {
	return func() core.Now { return core.Now{Mono: mono} }
}

func succeeded() clientop.Result {
	return clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{}}
}

// The first write fails, and its first command arrives again at once.
func TestSharedWriteFailsOnlyTheJobsToBlame(t *testing.T) {
	unknown := clientop.Result{Code: contract.CodeStorageFull, Outcome: clientop.Unknown}
	for _, tt := range []struct {
		commands string // each follows the digit of its connection
		failure  clientop.Result
		want     string // the results after one further write
	}{
		{"1 set k 1 ex 9, 2 incr k, 3 get k", clientop.NotExecuted(contract.CodeWrongClock), "wrong_clock 1 1"},
		{"1 set k 1 ex 9, 1 incr k, 2 incr k", clientop.NotExecuted(contract.CodeWrongClock), "wrong_clock wrong_clock 1"},
		{"1 set k 5, 2 incr k", clientop.NotExecuted(contract.CodeOverloaded), "overloaded 1"},
		{"1 set k long, 2 set k 1", clientop.NotExecuted(contract.CodeStorageFull), "storage_full OK"},
		{"1 set k 1, 2 incr k", clientop.NotExecuted(contract.CodeNoMajority), "no_majority no_majority OK"},
		{"1 set k 1, 2 exists k, 3 exists k, 3 incr k", unknown, "storage_full storage_full storage_full 0 OK"},
	} {
		q := NewKeyQueue(Limits{Timeout: timeout, MaxBytes: 100}, 1, kvstore.NewKey("k"), newRandom())
		var got []string
		add := func(command string) {
			q.Add(&Job{Command: parse(command[2:]), Connection: clientop.Connection(command[0]), Done: func(r Result) { got = append(got, describeResult(r)) }})
		}
		write := func(result clientop.Result) {
			for r, _ := q.Next(at(0)); !r.Op.IsWrite(); r, _ = q.Next(at(0)) {
				q.Finish(core.Now{}, succeeded())
			}
			q.Finish(core.Now{}, result)
		}
		commands := strings.Split(tt.commands, ", ")
		for _, command := range commands {
			add(command)
		}
		write(tt.failure)
		add(commands[0])
		write(succeeded())
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: got %q; want %s", tt.commands, got, tt.want)
		}
	}
}

func TestStaleReadSparesJobsThatHaveSeenNothing(t *testing.T) {
	q := NewOrdinaryQueue(Limits{Timeout: timeout, MaxBytes: 100}, kvstore.NewKey("k"), newRandom())
	set, _ := version.Siblings{}.Put(version.Clock{}, clientop.NotMinted(), version.Write{})
	for i, seen := range []version.Clock{{}, set.Clock} {
		q.Add(&Job{Command: parse("get k"), Connection: clientop.Connection(i), Seen: seen, Done: func(Result) {}})
	}
	q.Next(at(0))
	q.Finish(core.Now{}, clientop.NotExecuted(contract.CodeStale))
	if r, _ := q.Next(at(0)); r == nil || !r.Context.IsEmpty() {
		t.Errorf("the next request is %+v", r)
	}
}

func TestAlmostLateJobDoesNotCutOffASharedWrite(t *testing.T) {
	const writeTime, now = timeout / 5, timeout * 85 / 100
	q := NewKeyQueue(Limits{Timeout: timeout, MaxBytes: 100}, 1, kvstore.NewKey("k"), newRandom())
	add := func(arrived time.Duration) {
		q.Add(&Job{Command: parse("set k 1"), Arrived: arrived, Done: func(Result) {}})
	}
	add(0)
	q.Next(at(now - writeTime))
	q.Finish(at(now)(), succeeded())
	add(0)
	add(now)
	if _, left := q.Next(at(now)); left < writeTime {
		t.Errorf("the next write has only %v", left)
	}
}
