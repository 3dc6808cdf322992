package coordinator

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// newCounterBench returns an owner of a counter. Its peers store nothing.
func newCounterBench(t *testing.T) *bench {
	b := newBench(t, "a", 3)
	return b
}

// unnamed returns an increment without a write ID, as a client of Redis sends it.
func (b *bench) unnamed(n int64) clientop.Request {
	return clientop.Request{Op: clientop.OpUpdate, Key: newKey(b.key(true)), Update: increment(n)}
}

// drain submits some requests in one drain.
func (b *bench) drain(requests ...clientop.Request) {
	for i, r := range requests {
		r.Req = clientop.ID(i)
		b.submit(r)
	}
	b.pass(0)
}

// serveAll answers all reads and writes as peers without data do. It returns how many writes peer b has got.
func (b *bench) serveAll() (writes int) {
	for b.commit(); len(b.sent) > 0; b.commit() {
		e := b.take(b.sent[0].To)
		if _, isRead := e.Msg.(*core.Read); isRead {
			b.answer(e, &core.ReadReply{})
		} else if b.answer(e, &core.Applied{}); e.To == "b" {
			writes++
		}
		b.pass(0)
	}
	return writes
}

// numbers returns the number or the error of each reply, in the order of the requests.
func (b *bench) numbers() string {
	slices.SortFunc(b.replies, func(x, y clientop.Reply) int { return int(x.Request.Req) - int(y.Request.Req) })
	var all []any
	for _, r := range b.replies {
		if r.Result.Code == contract.CodeOK {
			all = append(all, r.Result.Number)
		} else {
			all = append(all, r.Result.Code)
		}
	}
	b.replies = nil
	return fmt.Sprint(all)
}

// goneClient is a client that has given up.
type goneClient struct{}

func (goneClient) Begins() bool { return false }

func TestIncrementsOfOneDrainAreCombined(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(last *clientop.Request)
		writes  int
		numbers string
	}{
		"alike":          {func(*clientop.Request) {}, 1, "[1 3 7]"},
		"write ID":       {func(r *clientop.Request) { r.Options.WriteID = version.WriteID{1} }, 2, "[5 7 4]"},
		"other quorum":   {func(r *clientop.Request) { r.Options.W = 3 }, 2, "[1 3 7]"},
		"other timeout":  {func(r *clientop.Request) { r.Deadline = 2 * time.Second }, 2, "[1 3 7]"},
		"other key":      {func(r *clientop.Request) { r.Key = newKey("other") }, 2, "[1 3 4]"},
		"decrement":      {func(r *clientop.Request) { r.Update = increment(-4) }, 2, "[1 3 -1]"},
		"client is gone": {func(r *clientop.Request) { r.Client = goneClient{} }, 1, "[1 3 timeout]"},
		"other type": {func(r *clientop.Request) {
			r.Update = &types.Update{Type: types.Map, Changes: r.Update.Changes}
		}, 1, "[1 3 wrong_type]"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newCounterBench(t)
			last := b.unnamed(4)
			c.change(&last)
			b.drain(b.unnamed(1), b.unnamed(2), last)
			if writes, numbers := b.serveAll(), b.numbers(); writes != c.writes || numbers != c.numbers {
				t.Errorf("%d writes answer %s; want %d and %s", writes, numbers, c.writes, c.numbers)
			}
			if b.HasClients() || len(b.increments.parts) > 0 {
				t.Error("a request is left")
			}
		})
	}
}

func TestRefusalOfOneConnectionSparesTheOtherIncrements(t *testing.T) {
	b := newCounterBench(t)
	busy, quiet := b.unnamed(1), b.unnamed(2)
	busy.Connection, quiet.Connection = 1, 2
	b.submit(busy)
	b.submit(quiet)
	var out core.Out
	whole := b.combine(b.increments.waiting, &out)
	b.increments.waiting = nil
	b.refuseRequest(whole, contract.CodeOverloaded, &out)
	b.pass(0)
	b.serveAll()
	if numbers := b.numbers(); len(out.Replies) != 1 || numbers != "[2]" {
		t.Errorf("%d increments are refused, and the others get %s", len(out.Replies), numbers)
	}
}

func TestCombinedIncrementsAreCountedEach(t *testing.T) {
	b := newCounterBench(t)
	b.drain(b.unnamed(1), b.unnamed(1), b.unnamed(1))
	b.serveAll()
	if n := b.counters().Requests[clientop.OpUpdate][contract.CodeOK]; n != 3 {
		t.Errorf("%d requests are counted; want 3", n)
	}
}

func TestAllClientsOfACombinedIncrementLearnOfItsFailure(t *testing.T) {
	for name, c := range map[string]struct {
		fail func(*bench)
		want string
	}{
		"timeout": {func(b *bench) { b.pass(time.Minute) }, "[quorum quorum]"},
		"stop":    {func(b *bench) { b.Abandon(&b.out); b.collect() }, "[stopped stopped]"},
	} {
		b := newCounterBench(t)
		b.drain(b.unnamed(1), b.unnamed(1))
		if c.fail(b); b.numbers() != c.want {
			t.Errorf("%s: the clients do not get %s", name, c.want)
		}
	}
}

func TestIncrementsThatFitSucceedBesideAnOverflow(t *testing.T) {
	b := newCounterBench(t)
	b.drain(b.unnamed(math.MaxInt64 - 1))
	b.serveAll()
	b.replies = nil
	b.drain(b.unnamed(1), b.unnamed(1), b.unnamed(math.MaxInt64))
	b.serveAll()
	ok := slices.DeleteFunc(slices.Clone(b.replies), func(r clientop.Reply) bool { return r.Result.Code == contract.CodeNotNumber })
	if len(b.replies) != 3 || len(ok) != 1 || ok[0].Result.Number != math.MaxInt64 {
		t.Errorf("the replies are %s; want the highest number and two errors", b.numbers())
	}
}

// hiddenOverflow is the scenario hidden-overflow: the sum of an increment and a decrement fits, and the increment does not.
func hiddenOverflow(t *testing.T) string {
	b := newCounterBench(t)
	b.drain(b.unnamed(math.MaxInt64))
	b.serveAll()
	b.replies = nil
	b.drain(b.unnamed(1), b.unnamed(-1))
	b.serveAll()
	if got, want := b.numbers(), fmt.Sprint([]any{contract.CodeNotNumber, int64(math.MaxInt64 - 1)}); got != want {
		return fmt.Sprintf("the replies are %s; want %s", got, want)
	}
	return ""
}

// contextOfAnother is the scenario context-of-another: one client has seen a version that only a silent node may have.
func contextOfAnother(t *testing.T) string {
	b := newCounterBench(t)
	waits := b.unnamed(1)
	waits.Context = versionOf("c", 1, version.Clock{}, false).Clock
	b.drain(b.unnamed(1), waits)
	for b.commit(); slices.Contains(b.targets(), "b"); b.commit() {
		e := b.take("b")
		if _, isRead := e.Msg.(*core.Read); isRead {
			b.answer(e, &core.ReadReply{})
		} else {
			b.answer(e, &core.Applied{})
		}
	}
	if got := b.numbers(); got != "[1]" {
		return fmt.Sprintf("the replies are %s; want 1 for the client without a context", got)
	}
	return ""
}

func TestScenariosOfShortcuts(t *testing.T) {
	for name, run := range map[string]func(*testing.T) string{
		"hidden-overflow": hiddenOverflow, "context-of-another": contextOfAnother, "delete-missed": deleteMissed, "delete-repeated": deleteRepeated,
		"delete-retried": deleteRetried, "read-unconfirmed": readUnconfirmed, "list-unconfirmed": listUnconfirmed, "large-difference": largeDifference,
	} {
		t.Run(name, func(t *testing.T) {
			if failure := run(t); failure != "" {
				t.Error(failure)
			}
		})
	}
}
