package storagetest

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// If these variables are set, the test is the process that will be killed. They have the
// directory, the number of the start, and the number of batches that must exist.
const (
	processDir        = "DYNAMO_STORAGETEST_PROCESS_DIR"
	processStart      = "DYNAMO_STORAGETEST_PROCESS_LIFE"
	processMinBatches = "DYNAMO_STORAGETEST_PROCESS_LEAST"
)

// Process starts and kills processes (SIGKILL): most of them while they commit, some
// while they start. Each process, and sometimes the test itself, checks the data of the
// one before. All acknowledged synced batches must exist, and the data must be a prefix
// of all batches. A killed process loses its memory, but not the page cache. So this
// test finds early acknowledgements and failing recoveries, but no missing fsyncs. It
// returns the number of acknowledged batches.
//
// open opens the engine in a folder of the directory, or creates it. Each start has its
// own number. The process runs the test binary, in which the test with this name calls
// Process again.
func Process(t *testing.T, loops int, open func(t testing.TB, dir string, start uint64) storage.Engine) (synced int) {
	if dir := os.Getenv(processDir); dir != "" {
		runUntilKilled(t, dir, open)
	}
	dir := t.TempDir()
	rng := rand.New(rand.NewPCG(11, 12))
	starts, least, start := 0, 0, uint64(0)
	for i := range loops {
		p := killedProcess{dir: dir, start: start, minBatches: least, killAfter: 1 + rng.IntN(60), delay: time.Duration(rng.Int64N(int64(maxDelay)))}
		if rng.IntN(5) == 0 {
			p.killAfter = 0
			starts++
		}
		acked := p.run(t)
		start++
		least = max(least, acked.last)
		synced += acked.count
		if rng.IntN(4) > 0 && i < loops-1 {
			continue // the next process checks the data
		}
		e := open(t, dir, start)
		start++
		least = checkSteps(t, e, least)
		mustClose(t, e)
		if t.Failed() {
			break
		}
	}
	t.Logf("%d processes were killed, %d of them in their first %v; all %d acknowledged batches exist; the last one is batch %d",
		loops, starts, maxDelay, synced, least)
	return synced
}

// maxDelay is the longest time after which a process is killed while it starts. A start
// takes about this long on a busy machine.
const maxDelay = 40 * time.Millisecond

// killedProcess is a process that is killed after some acknowledged batches. If
// killAfter is 0, it is killed after delay.
type killedProcess struct {
	dir        string
	start      uint64
	minBatches int
	killAfter  int
	delay      time.Duration
}

// ackedBatches has the number of acknowledged batches of a process, and the last of
// them.
type ackedBatches struct{ count, last int }

func (k killedProcess) run(t *testing.T) (acked ackedBatches) {
	t.Helper()
	var timer *time.Timer // of a process that is killed while it starts
	state, output := Spawn(t, []string{
		processDir + "=" + k.dir, fmt.Sprintf("%s=%d", processStart, k.start), fmt.Sprintf("%s=%d", processMinBatches, k.minBatches),
	}, func(line string, kill func()) bool {
		if line == "begins" && k.killAfter == 0 {
			timer = time.AfterFunc(k.delay, kill)
		}
		if _, err := fmt.Sscanf(line, "synced %d", &acked.last); err != nil {
			return false
		}
		if acked.count++; acked.count == k.killAfter {
			kill()
		}
		return true
	})
	if timer != nil {
		timer.Stop()
	}
	if state.ExitCode() != -1 { // -1 means that a signal ended the process
		t.Fatalf("the process of start %d was not killed, but ended after %d batches: %v\n%s", k.start, acked.count, state, output)
	}
	return acked
}

// runUntilKilled is the main function of a process that will be killed.
func runUntilKilled(t *testing.T, dir string, open func(t testing.TB, dir string, start uint64) storage.Engine) {
	fmt.Println("begins")
	var start uint64
	var least int
	_, err := fmt.Sscan(os.Getenv(processStart)+" "+os.Getenv(processMinBatches), &start, &least)
	must(t, "environment", err)
	e := open(t, dir, start)
	last := checkSteps(t, e, least)
	if t.Failed() {
		t.FailNow()
	}
	commitForever(e, last)
}

// stepKeys is the number of keys that commitForever uses.
const stepKeys = 40

// step returns batch n of a process. It writes n, so that the number of surviving
// batches can be read.
func step(n int) []kvstore.Write {
	return []kvstore.Write{
		set("last", fmt.Sprint(n)),
		set(fmt.Sprintf("key %02d", n%stepKeys), stepValue(n)),
		set("last again", fmt.Sprint(n)),
	}
}

// stepValue returns a small value, or one that needs several pages or a value log.
func stepValue(n int) string {
	size := 5
	if n%7 == 0 {
		size = 6000
	}
	return strings.Repeat(fmt.Sprintf("%d,", n), size)
}

// commitForever commits steps until the process is killed, and prints which of them are
// durable. Every third step is not synced.
func commitForever(e storage.Engine, last int) {
	const ahead = 8 // largest number of incomplete batches
	slots := make(chan struct{}, ahead)
	for n := last + 1; ; n++ {
		slots <- struct{}{}
		d := kvstore.Sync
		if n%3 == 0 {
			d = kvstore.NoSync
		}
		e.Commit(step(n), d, func(err error) {
			if err != nil {
				fmt.Fprintln(os.Stderr, err)
				os.Exit(3)
			}
			if d == kvstore.Sync {
				fmt.Printf("synced %d\n", n)
			}
			<-slots
		})
	}
}

// checkSteps checks that the engine has a prefix of all steps, and at least minBatches
// of them. It returns their number.
func checkSteps(t *testing.T, e storage.Engine, least int) int {
	t.Helper()
	last, err := checkPrefix(all(t, e), "last", least, math.MaxInt, func(last int) model {
		want := make(model)
		for n := max(1, last-stepKeys+1); n <= last; n++ {
			want = want.apply(step(n))
		}
		return want
	})
	check(t, "after a kill", err)
	if text, _ := get(t, e, "last"); cmp.Or(text, "0") != fmt.Sprint(last) {
		t.Errorf("a get says that the last batch is %q, and a scan that it is %d", text, last)
	}
	return last
}
