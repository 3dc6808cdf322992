package redis

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// faultyStore is a backend with guarded keys whose requests are delayed, lose and fail at random. A commit writes all its keys.
type faultyStore struct {
	*stepper
	faultPercent int
	overloaded   map[string]*sync.Once // the first request for each of these keys is refused

	mu      sync.Mutex
	random  *rand.Rand
	values  map[string]clientop.GuardedValue
	held    map[uint64]map[string]clientop.GuardedValue // by attempt
	writes  uint64
	writeOf map[string]uint64 // for each word in a value, the number of the write that has stored it first
}

func newFaultyStore(b *stepper, seed uint64, faultPercent int) *faultyStore {
	return &faultyStore{
		stepper: b, faultPercent: faultPercent, random: rand.New(rand.NewPCG(seed, 1)),
		values: map[string]clientop.GuardedValue{}, held: map[uint64]map[string]clientop.GuardedValue{}, writeOf: map[string]uint64{},
	}
}

func (s *faultyStore) draw(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.random.IntN(n)
}

func (s *faultyStore) do(q *clientop.Request, _ time.Duration) clientop.Result {
	time.Sleep(time.Duration(1 + s.draw(int(5*time.Millisecond))))
	isRefused := false
	if once := s.overloaded[q.Key.String()]; once != nil {
		once.Do(func() { isRefused = true })
	}
	if isRefused {
		return clientop.NotExecuted(contract.CodeOverloaded)
	}
	if s.draw(100) >= s.faultPercent {
		return s.execute(q, false)
	}
	switch s.draw(6) {
	case 0:
		return clientop.NotExecuted(contract.CodeOverloaded)
	case 1:
		return clientop.NotExecuted(contract.CodeNoMajority)
	case 2:
		return clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
	case 3:
		s.execute(q, false)
		return clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
	}
	return s.execute(q, true)
}

// execute executes a request. If overtaken is set, another client first rewrites the key with the same value.
func (s *faultyStore) execute(q *clientop.Request, overtaken bool) clientop.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, step, write := q.Key.String(), q.Guarded.Step, q.Guarded.Write
	if overtaken {
		s.store(map[string]clientop.GuardedValue{key: s.values[key]})
	}
	stored := s.values[key]
	switch {
	case q.Op == clientop.OpGuardedGet, step.CleansUp():
		return clientop.Result{Code: contract.CodeOK, Outcome: clientop.NotWritten, Guarded: &stored}
	case step == nil && !write.Holds(&stored), step != nil && step.Stamp != stored.Stamp:
		return clientop.Result{Code: contract.CodeConditionFailed, Outcome: clientop.NotWritten, Guarded: &stored}
	case step == nil:
		s.store(map[string]clientop.GuardedValue{key: write.Value})
	case step.Writes:
		if s.held[step.ID] == nil {
			s.held[step.ID] = map[string]clientop.GuardedValue{}
		}
		s.held[step.ID][key] = write.Value
	}
	if step.Is(clientop.CommitStep) {
		s.store(s.held[step.ID])
	}
	return clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Guarded: new(s.values[key])}
}

func (s *faultyStore) store(values map[string]clientop.GuardedValue) {
	s.writes++
	for key, v := range values {
		v.Stamp = s.writes
		if v.Exists() {
			v.Version = s.writes
		}
		s.values[key] = v
		for word := range strings.SplitAfterSeq(string(v.Data), ",") {
			if word != "" && s.writeOf[word] == 0 {
				s.writeOf[word] = s.writes
			}
		}
	}
}

// play sends operations without awaiting replies, and returns all replies. After an operation it pauses with a chance in percent.
func (s *faultyStore) play(operations []operation, pausePercent int) string {
	s.jobs.Backend = coretest.Backend(s.do)
	s.ask("SELECT 1", "+OK")
	go func() {
		var unsent strings.Builder
		for _, o := range operations {
			unsent.WriteString(o.text())
			if s.draw(100) < pausePercent {
				_, _ = io.WriteString(s.conn, unsent.String()) // after an error, replies are missing
				unsent.Reset()
				time.Sleep(time.Duration(s.draw(int(10 * time.Millisecond))))
			}
		}
		_, _ = io.WriteString(s.conn, unsent.String()+"QUIT\r\n")
	}()
	replies, err := io.ReadAll(s.replies)
	if err != nil {
		s.t.Fatal(err)
	}
	s.server.Runner.Wait()
	return string(replies)
}

// operation reads its keys with MGET, or appends a word of its own to each of them.
type operation struct {
	form string // MGET, APPEND, EVAL or MULTI
	keys []string
	word string
	// undeclared is the number of keys at the end that EVAL names only in its arguments.
	undeclared int
}

// randomOperations returns operations that often have the keys of the one before them.
// With overtaking, no command declares a key that an earlier script has used without declaring it.
func randomOperations(seed uint64, overtaking bool) (all []operation) {
	random := rand.New(rand.NewPCG(seed, 2))
	pool := []string{"a", "b", "c", "d", "e"}
	count := 1
	swap := func(i, j int) { pool[i], pool[j] = pool[j], pool[i] }
	const operations = 32
	for i := range operations {
		if random.IntN(2) == 0 {
			random.Shuffle(len(pool), swap)
			count = 1 + random.IntN(3)
		}
		random.Shuffle(count, swap)
		o := operation{form: []string{"MGET", "APPEND", "EVAL", "MULTI"}[random.IntN(4)], keys: slices.Clone(pool[:count]), word: fmt.Sprint(i, ",")}
		switch {
		case overtaking && i >= operations-4:
			o.form = "EVAL"
			o.keys = append(o.keys, pool[count])
			o.undeclared = 1
			if i < operations-1 {
				o.keys[count] = "shared"
			}
		case o.form == "APPEND":
			o.keys = o.keys[:1]
		case o.form == "EVAL" && !overtaking && random.IntN(2) == 0:
			o.keys = append(o.keys, pool[count])
			o.undeclared = []int{1, 1, len(o.keys)}[random.IntN(3)]
		}
		all = append(all, o)
	}
	return all
}

func (o operation) text() string {
	const script = "local r = {} for i = 2, #ARGV do r[i-1] = redis.call('append', ARGV[i], ARGV[1]) end return r"
	var appends strings.Builder
	for _, key := range o.keys {
		fmt.Fprintf(&appends, "APPEND %s %s\r\n", key, o.word)
	}
	switch o.form {
	case "MGET":
		return "MGET " + strings.Join(o.keys, " ") + "\r\n"
	case "EVAL":
		declared := o.keys[:len(o.keys)-o.undeclared]
		return fmt.Sprintf("EVAL %q %d %s %s %s\r\n", script, len(declared), strings.Join(declared, " "), o.word, strings.Join(o.keys, " "))
	case "MULTI":
		return "MULTI\r\n" + appends.String() + "EXEC\r\n"
	}
	return appends.String()
}

// applyTo executes the operation on the model, and returns its last reply.
func (o operation) applyTo(model map[string]string) string {
	var reply strings.Builder
	if o.form != "APPEND" {
		fmt.Fprintf(&reply, "*%d\r\n", len(o.keys))
	}
	for _, key := range o.keys {
		switch {
		case o.form != "MGET":
			model[key] += o.word
			fmt.Fprintf(&reply, ":%d\r\n", len(model[key]))
		case model[key] == "":
			reply.WriteString("$-1\r\n")
		default:
			fmt.Fprintf(&reply, "$%d\r\n%s\r\n", len(model[key]), model[key])
		}
	}
	return reply.String()
}

// compare checks replies and values against a model that executes one operation after the other. It adds what it has met to seen.
func (s *faultyStore) compare(operations []operation, replies string, seen map[string]int) {
	model := map[string]string{}
	latestWrite := uint64(0)
	for _, o := range operations {
		if o.form == "MULTI" {
			replies = strings.TrimPrefix(replies, "+OK\r\n"+strings.Repeat("+QUEUED\r\n", len(o.keys)))
		}
		write := s.writeOf[o.word]
		want, _, _ := strings.Cut(replies, "\n")
		switch want += "\n"; {
		case want[0] != '-':
			want = o.applyTo(model)
		case write == 0:
			seen["a failure"]++
		case strings.Contains(want, ifUnknown):
			seen["a failure that took effect"]++
			o.applyTo(model)
		}
		var matches bool
		if replies, matches = strings.CutPrefix(replies, want); !matches {
			s.t.Fatalf("%v gets %.60q; want %q, in %v", o, replies, want, operations)
		}
		switch {
		case write == 0:
		case write == latestWrite && len(o.keys) > 1:
			seen["a shared write of several keys"]++
		case write < latestWrite:
			seen["overtaking"]++
			if s.server.Unordered == nil {
				s.t.Errorf("%v has overtaken an earlier write, in %v", o, operations)
			}
		}
		latestWrite = max(latestWrite, write)
	}
	for _, o := range operations {
		for _, key := range o.keys {
			if got := string(s.values[key].Data); got != model[key] {
				s.t.Fatalf("%s is %q; want %q, after %v", key, got, model[key], operations)
			}
		}
	}
}

// The seed decides the operations. The faults also depend on the order in which goroutines run.
func TestOrderAgainstModel(t *testing.T) {
	seeds := long.Or(600, 60)
	for name, unordered := range map[string][]kvstore.Database{"ordered": nil, "unordered": {1}} {
		seen := map[string]int{}
		for seed := range uint64(seeds) {
			t.Run(fmt.Sprint(name, "-seed-", seed), func(t *testing.T) {
				withStepper(t, func(b *stepper) {
					b.server.Unordered = unordered
					store, operations := newFaultyStore(b, seed, int(seed%3)*10), randomOperations(seed, unordered != nil)
					store.compare(operations, store.play(operations, 25), seen)
					seen["seeds"]++
				})
			})
		}
		wanted := []string{"a failure", "a failure that took effect", "a shared write of several keys"}
		if unordered != nil {
			wanted = append(wanted, "overtaking")
		}
		for _, event := range wanted {
			if seen["seeds"] == seeds && seen[event] == 0 {
				t.Errorf("%s: no seed had %s", name, event)
			}
		}
		t.Log(name, seen)
	}
}

func TestSameKeysShareOneWrite(t *testing.T) {
	for _, unordered := range [][]kvstore.Database{nil, {1}} {
		withStepper(t, func(b *stepper) {
			b.server.Unordered = unordered
			var operations []operation
			for i := range 10 {
				operations = append(operations,
					operation{"EVAL", []string{"a", "b"}, fmt.Sprint(2*i, ","), 0}, operation{"MULTI", []string{"b", "a"}, fmt.Sprint(2*i+1, ","), 0})
			}
			store := newFaultyStore(b, 0, 0)
			store.compare(operations, store.play(operations, 0), map[string]int{})
			if store.writes != 1 {
				b.t.Errorf("with the unordered databases %v there were %d writes; want 1", unordered, store.writes)
			}
		})
	}
}

// Both scripts wait for the overloaded key, and the transaction between them returns to its pipeline.
func TestScriptDoesNotOvertakeACommandThatHasReturned(t *testing.T) {
	withStepper(t, func(b *stepper) {
		operations := []operation{
			{"EVAL", []string{"a", "b", "found"}, "0,", 1}, {"MULTI", []string{"a", "b"}, "1,", 0}, {"EVAL", []string{"a", "b", "found"}, "2,", 1},
		}
		store := newFaultyStore(b, 0, 0)
		store.overloaded = map[string]*sync.Once{"found": {}}
		store.compare(operations, store.play(operations, 0), map[string]int{})
	})
}
