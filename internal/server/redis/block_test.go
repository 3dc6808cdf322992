package redis

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// withStore runs a test in database 1 of a faultyStore without random faults. fault may be nil. If its result has a code, that replaces
// the execution of a request.
func withStore(t *testing.T, fault func(*faultyStore, *clientop.Request) clientop.Result, test func(s *faultyStore)) {
	t.Helper()
	withStepper(t, func(b *stepper) {
		s := newFaultyStore(b, 0, 0)
		b.jobs.Backend = coretest.Backend(func(q *clientop.Request, timeout time.Duration) clientop.Result {
			if fault != nil {
				if r := fault(s, q); r.Code != 0 {
					return r
				}
			}
			return s.do(q, timeout)
		})
		b.ask("SELECT 1", "+OK")
		test(s)
		b.server.Runner.Wait()
	})
}

// pipe sends commands together, and checks how each line of the replies begins.
func (s *faultyStore) pipe(commands []string, replies ...string) {
	s.t.Helper()
	go func() { _, _ = io.WriteString(s.conn, strings.Join(commands, "\r\n")+"\r\n") }() // after an error, replies are missing
	for _, want := range replies {
		s.wantReply(want)
	}
	synctest.Wait()
}

func (s *faultyStore) wantWrites(n uint64) {
	s.t.Helper()
	if s.writes != n {
		s.t.Errorf("there were %d writes; want %d", s.writes, n)
	}
}

// fill gives the keys 1 to n values of a size.
func (s *faultyStore) fill(n, size int) {
	v := clientop.GuardedValue{Type: types.Value, Data: slices.Repeat([]byte("v"), size), Version: 1000, Stamp: 1000}
	for _, key := range each("%d", 1, n) {
		s.values[key] = v
	}
}

func times(n int, reply string) []string { return slices.Repeat([]string{reply}, n) }

func TestBlockHasOneCommitAndAReplyForEachCommand(t *testing.T) {
	withStore(t, nil, func(s *faultyStore) {
		// The first use of a script starts the commands in front of it, which would then have a block of their own.
		s.pipe([]string{`SCRIPT LOAD "return redis.call('incr', KEYS[1])"`, `SCRIPT LOAD "redis.call('incr', KEYS[1]) error('no')"`}, "", "")
		s.pipe(append(each("SET %d text", 1, 20),
			"INCR 1", "GET 2", "GET missing", `EVAL "return redis.call('incr', KEYS[1])" 1 n`, `EVAL "redis.call('incr', KEYS[1]) error('no')" 1 n`,
			"MULTI", "INCR n", "DEL 3", "EXEC", "EXISTS 3 4 5", "GET n",
		), append(times(20, "+OK"),
			"-ERR value is not an integer", "text", "$-1", ":1", "-ERR", "+OK", "+QUEUED", "+QUEUED", "*2", ":3", ":1", ":2", "3",
		)...)
		s.wantWrites(1)
	})
}

func TestBlockDoesNotFailBecauseOfOneKey(t *testing.T) {
	for code, reply := range map[contract.Code]string{
		contract.CodeNoMajority: "-CLUSTERDOWN", contract.CodeStorageFull: "-OOM", contract.CodeTimeout: "-ERR timeout",
	} {
		fault := func(_ *faultyStore, q *clientop.Request) (r clientop.Result) {
			if q.Key.String() != "10" || code == contract.CodeStorageFull && !q.Op.IsWrite() {
				return r
			}
			if code == contract.CodeTimeout {
				time.Sleep(time.Second)
			}
			return clientop.NotExecuted(code)
		}
		withStore(t, fault, func(s *faultyStore) {
			s.pipe(each("INCR %d", 1, 20), slices.Concat(times(9, ":1"), []string{reply}, times(10, ":1"))...)
		})
	}
}

func TestBlockWithUnknownOutcomeDoesNotRunAgain(t *testing.T) {
	fault := func(s *faultyStore, q *clientop.Request) (r clientop.Result) {
		if !q.Guarded.Step.Is(clientop.CommitStep) {
			return r
		}
		s.execute(q, false)
		return clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
	}
	withStore(t, fault, func(s *faultyStore) {
		s.pipe(append([]string{"GET 1"}, each("INCR %d", 1, 20)...), times(21, "-ERR timeout")...)
		s.pipe(each("GET %d", 1, 20), times(20, "1")...)
	})
}

func TestBlockHoldsOnlyWrittenKeys(t *testing.T) {
	fault := func(s *faultyStore, q *clientop.Request) (r clientop.Result) {
		if q.Guarded.Step.Is(clientop.HoldStep) && !q.Guarded.Step.Writes {
			s.t.Errorf("the block holds %v, which it only reads", q.Key)
		}
		return r
	}
	withStore(t, fault, func(s *faultyStore) {
		s.pipe(append(each("GET r%d", 1, 10), each("INCR %d", 1, 10)...), append(times(10, "$-1"), times(10, ":1")...)...)
		s.wantWrites(1)
	})
}

// Another client changes a key that the block has read, and could then have seen none of the block's earlier writes.
func TestBlockVerifiesWhatItHasRead(t *testing.T) {
	fault := func(s *faultyStore, q *clientop.Request) (r clientop.Result) {
		if q.Guarded.Step.Is(clientop.HoldStep) && q.Key.String() == "1" {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.store(map[string]clientop.GuardedValue{"y": {Type: types.Value, Data: []byte("new")}})
		}
		return r
	}
	withStore(t, fault, func(s *faultyStore) {
		s.pipe(append(each("INCR %d", 1, 10), "GET x", "GET y"), append(times(10, ":1"), "$-1", "new")...)
	})
}

func TestBlocksAvoidAKeyAtWhichOneHasLost(t *testing.T) {
	holds := 0
	fault := func(s *faultyStore, q *clientop.Request) (r clientop.Result) {
		if step := q.Guarded.Step; q.Key.String() != "hot" || !step.Is(clientop.HoldStep) && !step.Is(clientop.CommitStep) {
			return r
		}
		holds++
		return s.execute(q, true)
	}
	withStore(t, fault, func(s *faultyStore) {
		s.pipe(slices.Concat(each("INCR a%d", 1, 10), []string{"INCR hot"}, each("INCR b%d", 1, 10)), times(21, ":1")...)
		if holds != 1 {
			s.t.Errorf("%d blocks have tried to write the hot key; want 1", holds)
		}
		s.wantWrites(4) // that of the other client, two blocks, and the hot key between them
	})
}

func TestCommandsWithSeveralKeysAreAtomic(t *testing.T) {
	withStore(t, nil, func(s *faultyStore) {
		s.pipe([]string{"MSET a 1 b 2", "MGET a b c", "EXISTS a a c", "DEL a b c"}, "+OK", "*3", "1", "2", "$-1", ":2", ":2")
		s.pipe([]string{"MSET a 1 a 2", "MGET a a", "EXISTS a a", "DEL a a"}, "+OK", "*2", "2", "2", ":2", ":1")
		s.wantWrites(4)
		s.server.Unordered = []kvstore.Database{1}
		s.pipe([]string{"MSET a 1 b 2"}, "+OK")
		s.wantWrites(6)
	})
}

func TestCommandsWithTooManyKeysRunInBlocks(t *testing.T) {
	const n = clientop.LargeTransactionKeys + 1
	withStore(t, nil, func(s *faultyStore) {
		keys := strings.Join(each("%d", 1, n), " ")
		s.pipe([]string{"MSET " + strings.Join(each("%[1]d v%[1]d", 1, n), " "), "MGET " + keys, "DEL " + keys, "EXISTS " + keys},
			slices.Concat([]string{"+OK", fmt.Sprint("*", n)}, each("v%d", 1, n), []string{fmt.Sprint(":", n), ":0"})...)
		if s.writes > n/8 {
			s.t.Errorf("there were %d writes for %d keys", s.writes, n)
		}
	})
}

func TestCommandsWithTooLargeValuesAreDivided(t *testing.T) {
	const n = 20
	withStore(t, nil, func(s *faultyStore) {
		s.fill(n, clientop.MaxStepBytes/(n-1))
		keys := strings.Join(each("%d", 1, n), " ")
		s.pipe([]string{"MGET " + keys, "EXISTS " + keys, "DEL " + keys, "GET 1"},
			slices.Concat([]string{fmt.Sprint("*", n)}, times(n, "vvv"), times(2, fmt.Sprint(":", n)), []string{"$-1"})...)
	})
}

func TestDelWorksOnFullDisks(t *testing.T) {
	fault := func(_ *faultyStore, q *clientop.Request) (r clientop.Result) {
		if q.Guarded.Step.Is(clientop.HoldStep) {
			return clientop.NotExecuted(contract.CodeStorageFull)
		}
		return r
	}
	withStore(t, fault, func(s *faultyStore) {
		s.fill(20, 1)
		s.pipe([]string{"MSET 1 x 2 x", "DEL " + strings.Join(each("%d", 1, 20), " "), "GET 20"}, "-OOM", ":20", "$-1")
	})
}

func TestClosedConnectionStartsNoFurtherCommand(t *testing.T) {
	withStepper(t, func(b *stepper) {
		b.ask("SELECT 1", "+OK")
		b.send("SET a 1")
		b.send("SET b 1\r\nSET c 1")
		_ = b.conn.Close()
		b.answerGuarded(clientop.OpGuardedWrite, "a", contract.CodeOK) // its reply cannot be sent
		synctest.Wait()
		if len(b.waiting) > 0 { // it may start before the node has noticed the end
			b.answerGuarded(clientop.OpGuardedWrite, "b", contract.CodeOK)
		}
	})
}

// The node admits these commands before it knows that their replies exceed the memory of a connection.
func TestPipelineWaitsForItsClientToRead(t *testing.T) {
	const n, size = 300, 1 << 20
	withStore(t, nil, func(s *faultyStore) {
		s.fill(n, size)
		s.send(strings.Join(each("GET %d", 1, n), "\r\n"))
		time.Sleep(refuseAfter / 2)
		for range n {
			if head, err := s.replies.ReadString('\n'); head != fmt.Sprintf("$%d\r\n", size) {
				s.t.Fatalf("the reply is %q, %v", head, err)
			}
			_, _ = s.replies.Discard(size + len("\r\n")) // after an error, the next reply is missing
		}
	})
}
