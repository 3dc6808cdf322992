package transport

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// sendLarge queues an envelope with about this number of parts.
func (w *testTable) sendLarge(t *testing.T, n uint64, parts int, deadline time.Duration) {
	t.Helper()
	if !w.Send("a", envelope(n, parts*PartBytes-PartBytes/2, deadline)) {
		t.Fatalf("envelope %d is refused", n)
	}
	synctest.Wait()
}

// answer answers the oldest part without an answer.
func (w *testTable) answer(t *testing.T, refused bool) {
	t.Helper()
	w.mu.Lock()
	a := wire.PartAnswer{Message: w.parts[w.fromAnswered].Message, Refused: refused}
	w.fromAnswered++
	w.mu.Unlock()
	w.answers <- a
	synctest.Wait()
}

// offsets returns the sent parts of each message, in the order of their first parts.
func (w *testTable) offsets(t *testing.T) (order []uint64, got map[uint64]int) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	got = map[uint64]int{}
	for _, p := range w.parts {
		if p.Offset != got[p.Message]*PartBytes {
			t.Fatalf("a part begins at %d after %d parts", p.Offset, got[p.Message])
		}
		got[p.Message]++
		order = append(order, p.Message)
	}
	return order, got
}

// Large messages are sent alternately, with a limited number of unanswered parts. Small
// messages overtake them.
func TestPartsAlternate(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.sendLarge(t, 1, 8, time.Hour)
		w.sendLarge(t, 2, 2, time.Hour)
		w.send(t, "a", 3)
		w.requireCounts(t, 1, 0)
		if order, _ := w.offsets(t); len(order) != leastUnanswered {
			t.Fatalf("%d parts leave without an answer; want %d", len(order), leastUnanswered)
		}
		for range 10 {
			w.answer(t, false)
		}
		order, got := w.offsets(t)
		one, two := order[0], order[0]+1
		if got[one] != 8 || got[two] != 2 || !slices.Equal(order[leastUnanswered:], []uint64{two, one, two, one, one, one}) {
			t.Fatalf("the parts of messages %v were sent", order)
		}
		if !w.peers["a"].queue.CloseIfEmpty() {
			t.Error("there are messages left")
		}
		w.requireCounts(t, 1, 0)
	})
}

// If a peer refuses a part, the request comes back, even after its last part was sent.
func TestRefusedPartComesBack(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.sendLarge(t, 1, 2, time.Hour)
		w.answer(t, false)
		w.requireCounts(t, 0, 0)
		w.answer(t, true)
		w.requireCounts(t, 0, 1)
	})
}

// When a connection ends, requests come back if some of their parts were not sent. The peer
// may have received the others.
func TestPartsOfBrokenConnection(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.sendLarge(t, 1, 2, time.Hour)
		w.sendLarge(t, 2, 6, time.Hour)
		w.Redial("a")
		synctest.Wait()
		if w.requireCounts(t, 0, 1); w.failed[0] != 2 {
			t.Errorf("envelope %d comes back; want 2", w.failed[0])
		}
		w.fates = []fate{sent, unsent}
		w.sendLarge(t, 3, 2, time.Hour)
		w.requireCounts(t, 0, 2)
		w.Reach("a")
		w.fates = []fate{lost}
		w.sendLarge(t, 4, 2, time.Hour)
		w.requireCounts(t, 0, 3)
		w.Reach("a")
		w.fates = []fate{sent, lost}
		w.sendLarge(t, 5, 2, time.Hour)
		w.requireCounts(t, 0, 3)
	})
}

// A connection is closed if its large messages make no progress. The time for a whole
// message does not matter.
func TestPartsWithoutProgress(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.sendLarge(t, 1, 10, time.Hour)
		for range 3 {
			time.Sleep(Silence - time.Second)
			w.answer(t, false)
		}
		if _, dropped := w.state(); dropped != 0 {
			t.Fatal("a connection with progress is dropped")
		}
		time.Sleep(Silence + 2*checkInterval)
		if _, dropped := w.state(); dropped != 1 {
			t.Errorf("%d connections without progress are dropped; want 1", dropped)
		}
		w.requireCounts(t, 0, 1)
	})
}

// An expired request comes back, and the peer is told to drop it. If a part was already
// sent, the message has more time, which depends on its size.
func TestExpiredMessagesAreCancelled(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.sendLarge(t, 1, 10, time.Second)
		w.sendLarge(t, 2, 10, time.Second) // no part of it was sent
		w.now.Store(int64(time.Second))
		time.Sleep(2 * checkInterval)
		synctest.Wait()
		w.requireCounts(t, 0, 1)
		w.now.Store(int64(time.Second + 3*perMiB))
		time.Sleep(2 * checkInterval)
		synctest.Wait()
		w.requireCounts(t, 0, 2)
		if s := w.Stats(); s.Expired != 2 {
			t.Errorf("%d are counted as expired; want 2", s.Expired)
		}
		w.answer(t, false)
		last := w.parts[len(w.parts)-1]
		if len(w.parts) != leastUnanswered+1 || last.Message != w.parts[0].Message || last.Size != 0 {
			t.Errorf("the last of %d parts is of %d bytes; want one that cancels the message", len(w.parts), last.Size)
		}
	})
}

// If a repeated request needs the same large answer, or stores the same set, it is sent
// only once.
func TestRepeatedIsSentOnce(t *testing.T) {
	var set version.Siblings
	for range 2 {
		set, _ = set.Put(version.Clock{}, version.Actor{Node: "n1", Epoch: version.Epoch{Seq: 1}}, version.Write{Data: make([]byte, 4*PartBytes)})
	}
	other := version.Siblings{Clock: set.Clock, Versions: slices.Clone(set.Versions)}
	inBubble(t, func(t *testing.T, w *testTable) {
		send := func(req core.ReqID, m core.Message) int {
			_, reply := m.(*core.ReadReply)
			if !w.Send("a", &core.Envelope{From: "a", To: "b", Req: req, Reply: reply, Deadline: time.Hour, Msg: m}) {
				t.Fatalf("envelope %d is refused", req)
			}
			synctest.Wait()
			return len(w.peers["a"].splitter.transfers)
		}
		for i, c := range []struct {
			req  core.ReqID
			m    core.Message
			want int
		}{
			{1, &core.ReadReply{Set: set}, 1},
			{1, &core.ReadReply{Set: other}, 1},
			{2, &core.ReadReply{Set: set}, 2},
			{3, &core.Apply{Key: kvstore.NewKey("k"), Set: set}, 3},
			{3, &core.Apply{Key: kvstore.NewKey("k"), Set: set}, 3},
			{3, &core.Apply{Key: kvstore.NewKey("k"), Set: other}, 4}, // it may have other data
			{core.NewReqID(0, core.MachineHandoff, 1, 1), &core.ReadReply{Set: set}, 5},
			{core.NewReqID(0, core.MachineHandoff, 1, 1), &core.ReadReply{Set: set}, 6},
		} {
			if got := send(c.req, c.m); got != c.want {
				t.Errorf("after envelope %d, %d messages are being sent; want %d", i, got, c.want)
			}
		}
	})
}
