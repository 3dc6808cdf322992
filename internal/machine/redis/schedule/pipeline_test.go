package schedule

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// firstBlock gives a new pipeline jobs for the keys 1 to n, and returns the number of members of the block that it starts, or 0.
func firstBlock(ps *Pipelines, now time.Duration, c clientop.Connection, n int) int {
	p := ps.New(func(*Job) {})
	p.Begin(Scope{Policy: InOrder})
	for i := range n {
		p.Add(&Job{Key: fmt.Append(nil, i+1), Database: 1, Connection: c})
	}
	if b := p.Next(now, false)[0].block; b != nil {
		return len(b.members)
	}
	return 0
}

func noUser(kvstore.Database, string) (clientop.Connection, bool) { return 0, false }

func TestSizeOfBlocks(t *testing.T) {
	for jobs, want := range map[int]int{minSaved - 1: 0, minSaved: minSaved, 1000: clientop.SmallTransactionKeys} {
		if got := firstBlock(NewPipelines(NewScheduler(Limits{}, newRandom()), noUser), 0, 1, jobs); got != want {
			t.Errorf("%d jobs give a block of %d; want %d", jobs, got, want)
		}
	}
}

func TestBlocksAvoidTheKeysOfOtherConnections(t *testing.T) {
	queued := "21"
	s := NewScheduler(Limits{}, newRandom())
	s.Add(&Job{Key: []byte("31"), Others: [][]byte{[]byte("x")}, Database: 1, Connection: 2})
	ps := NewPipelines(s, func(_ kvstore.Database, key string) (clientop.Connection, bool) { return 2, key == queued })
	want := func(situation string, now time.Duration, c clientop.Connection, members int) {
		t.Helper()
		if got := firstBlock(ps, now, c, 40); got != members {
			t.Errorf("%s: the block has %d members; want %d", situation, got, members)
		}
	}
	want("its own connection uses the keys", 0, 2, 40)
	want("another connection uses key 21", 0, 1, 20)
	queued = ""
	want("it has recently used that key", hotFor/2, 1, 20)
	want("only its transaction with key 31 is left", hotFor, 1, 30)
}

func TestBusyNodeFormsNoBlocks(t *testing.T) {
	ps := NewPipelines(NewScheduler(Limits{}, newRandom()), noUser)
	for busy := 1; busy <= maxBusyPipelines+1; busy++ {
		if hasBlock := firstBlock(ps, 0, 1, minSaved) > 0; hasBlock != (busy <= maxBusyPipelines) {
			t.Errorf("pipeline %d has a block: %v", busy, hasBlock)
		}
	}
}

func TestWatchOfMissingKeyKeepsItsPlaceInAPipeline(t *testing.T) {
	set := &Job{Command: parse("set k 1")}
	transaction := &Job{Command: exec.Transaction([]exec.Command{parse("set k 2")}, []*exec.Watch{{Key: []byte("k")}})}
	if !transaction.NeedsTransaction() || sharesRequest(transaction, set) || sharesRequest(set, transaction) {
		t.Error("the transaction starts together with a command that runs in the queue of its key")
	}
}
