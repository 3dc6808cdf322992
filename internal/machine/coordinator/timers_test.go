package coordinator

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// A request that has ended must not leave a timer, because this would wake the loop once more
// for each request.
func TestNoTimerAfterTheLastRequest(t *testing.T) {
	b := newBench(t, "a", 3)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true))})
	if _, ok := b.Next(); !ok {
		t.Fatal("a request under way has no time limit")
	}
	b.commit()
	b.answer(b.take(b.targets()[0]), &core.ReadReply{})
	b.result()
	if b.Active() != 0 {
		t.Fatal("the read has not ended")
	}
	if at, ok := b.Next(); ok {
		t.Errorf("a timer is due at %v, but no request is running", at)
	}

	b.submit(b.put(true))
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	b.answer(b.take("c"), &core.Applied{})
	b.result()
	if at, ok := b.Next(); ok {
		t.Errorf("a timer is due at %v, but no request is running", at)
	}
}

// TestTimersMatchReference compares the heap with a list that is searched.
func TestTimersMatchReference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var (
			h     timers
			slots [8]request
			list  []*request // armed, in the order of arming
		)
		remove := func(s *request) {
			for i := range list {
				if list[i] == s {
					list = append(list[:i], list[i+1:]...)
					return
				}
			}
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			s := &slots[rapid.IntRange(0, len(slots)-1).Draw(t, "slot")]
			at := time.Duration(rapid.IntRange(0, 9).Draw(t, "at"))
			switch rapid.IntRange(0, 2).Draw(t, "step") {
			case 0:
				h.arm(s, at)
				remove(s)
				list = append(list, s)
			case 1:
				h.disarm(s)
				remove(s)
			case 2:
				var first *request
				for _, one := range list {
					if one.timer.at <= at && (first == nil || one.timer.at < first.timer.at) {
						first = one
					}
				}
				if got := h.pop(at); got != first {
					t.Fatalf("popped %p at %v, want %p of %d", got, at, first, len(list))
				}
				remove(first)
			}
		}
		if len(h.heap) != len(list) {
			t.Fatalf("%d are armed, want %d", len(h.heap), len(list))
		}
	})
}
