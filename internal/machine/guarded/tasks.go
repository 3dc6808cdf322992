package guarded

import (
	"container/heap"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// task is something that waits for answers and for a time.
type task interface {
	deliver(now core.Now, e *core.Envelope, out *core.Out)
	sendFailed(now core.Now, e *core.Envelope, out *core.Out)
	wake(now core.Now, out *core.Out)
	current() *ticket
}

// ticket names the present question of a task. It is zero while there is none.
type ticket struct {
	id  core.ReqID
	due time.Duration // Mono
}

func (t *ticket) current() *ticket { return t }

// start gives a task a new ticket, so that answers to its earlier questions do not reach it.
func (m *Machine) start(of task) {
	t := of.current()
	m.end(t)
	t.id = m.sender.NewWideID()
	invariant.Check(m.tasks[t.id] == nil, "no two tasks share a ticket")
	m.tasks[t.id] = of
}

func (m *Machine) end(t *ticket) {
	delete(m.tasks, t.id)
	*t = ticket{}
}

// wakeAt sets when a task is woken, in place of any earlier choice.
func (m *Machine) wakeAt(t *ticket, at time.Duration) {
	invariant.Check(t.id != 0, "only a task with a ticket is woken")
	if at != t.due {
		t.due = at
		m.timers = append(m.timers, *t) // heap.Push would allocate the ticket
		heap.Fix(&m.timers, len(m.timers)-1)
	}
}

// nextTask returns the task that is due first, or nil.
func (m *Machine) nextTask() task {
	for len(m.timers) > 0 {
		if t := m.tasks[m.timers[0].id]; t != nil && t.current().due == m.timers[0].due {
			return t
		}
		heap.Pop(&m.timers)
	}
	return nil
}

// timers is a heap of tickets by their times. It may have tickets that are no longer current.
type timers []ticket

func (h timers) Len() int           { return len(h) }
func (h timers) Less(i, j int) bool { return h[i].due < h[j].due }
func (h timers) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *timers) Push(t any)        { *h = append(*h, t.(ticket)) }

func (h *timers) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}
