package calls

import (
	"context"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// A waiter of this client learns first that a lock is free. Regular pauses let other clients win it too.
const (
	yieldEvery = time.Second
	yieldTime  = 50 * time.Millisecond
)

// lockQueues lets one waiter at a time ask the cluster for a lock. This only saves requests; the cluster decides who holds it.
type lockQueues struct {
	mu     sync.Mutex // guards queues, and their field users
	queues map[lockName]*lockQueue
}

type lockName struct {
	database kvstore.Database
	key      string
}

type lockQueue struct {
	users   int           // that wait or have the turn
	turn    chan struct{} // capacity 1; full while a user has the turn
	yielded time.Time     // belongs to the user that has the turn
}

// await implements request.GuardedKey.AwaitTurn.
func (l *lockQueues) await(ctx context.Context, name lockName) (pass func(), ok bool) {
	q, first := l.join(name)
	if !first {
		select {
		case q.turn <- struct{}{}:
		case <-ctx.Done():
			l.leave(name, q)
			return nil, false
		}
	}
	if time.Since(q.yielded) > yieldEvery {
		select {
		case <-time.After(yieldTime):
		case <-ctx.Done():
		}
		q.yielded = time.Now()
	}
	return sync.OnceFunc(func() {
		<-q.turn
		l.leave(name, q)
	}), true
}

// join adds a user to a queue. The first user has the turn at once.
func (l *lockQueues) join(name lockName) (q *lockQueue, first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q, found := l.queues[name]
	if !found {
		q = &lockQueue{turn: make(chan struct{}, 1), yielded: time.Now()}
		q.turn <- struct{}{}
		l.queues[name] = q
	}
	q.users++
	return q, !found
}

func (l *lockQueues) leave(name lockName, q *lockQueue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q.users--; q.users == 0 {
		delete(l.queues, name)
	}
}
