package backup

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

const (
	// readersPerNode is the number of requests to read that each node gets at once. They use less than half of
	// its background slots.
	readersPerNode = 4
	// writersPerNode is that of requests to write. The second one uses the time in which the first one waits
	// for its last keys.
	writersPerNode = 2
	// maxWriters limits these requests in a large cluster, because each needs some 25 MiB of memory.
	maxWriters = 16
	// patience is the time without any success after which a command fails. It is enough for the restart of a
	// node.
	patience = 2 * time.Minute
	// The pause after failures in a row grows from firstPause to lastPause.
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
)

// readers and writers return the numbers of concurrent requests.
func (n *Nodes) readers() int { return readersPerNode * len(n.all) }
func (n *Nodes) writers() int { return min(maxWriters, writersPerNode*len(n.all)) }

// share does jobs at the nodes with a number of workers, and returns when all are done. do does a job
// at a node. It changes the job to what is left of it, so that another node can continue after an error.
func share[J any](
	ctx context.Context, n *Nodes, workers int, jobs iter.Seq[J], do func(ctx context.Context, addr string, job *J) error,
) error {
	n.noteSuccess()
	group, ctx := errgroup.WithContext(ctx)
	queue := make(chan J)
	group.Go(func() error {
		defer close(queue)
		for job := range jobs {
			select {
			case queue <- job:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	for worker := range workers {
		group.Go(func() error {
			for job := range queue {
				if err := n.complete(ctx, worker, func(addr string) error { return do(ctx, addr, &job) }); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// complete calls do until it succeeds, each time with a node that is likely to answer.
func (n *Nodes) complete(ctx context.Context, worker int, do func(addr string) error) error {
	for pause := firstPause; ; pause = min(lastPause, 2*pause) {
		at := n.pick(worker)
		err := do(at.addr)
		if err == nil {
			at.failing.Store(false)
			n.noteSuccess()
			return nil
		}
		if err := n.judge(ctx, at, err); err != nil {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (n *Nodes) noteSuccess() { n.succeeded.Store(time.Now().UnixNano()) }

// pick returns the node for a worker. Each worker has one of its own, and uses others while that one
// fails.
func (n *Nodes) pick(worker int) *node {
	now := time.Now().UnixNano()
	for i := range n.all {
		if at := n.all[(worker+i)%len(n.all)]; at.avoid.Load() <= now {
			return at
		}
	}
	return n.all[worker%len(n.all)]
}

// judge returns nil if a job is to be tried again after an error, or else why the command fails.
func (n *Nodes) judge(ctx context.Context, at *node, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if isFinal(err) {
		return err
	}
	at.avoid.Store(time.Now().Add(lastPause).UnixNano())
	if took := time.Since(time.Unix(0, n.succeeded.Load())); took > patience {
		return fmt.Errorf("nothing has succeeded for %v: %w", took.Round(time.Second), err)
	}
	if !at.failing.Swap(true) {
		n.tell(err.Error() + "; trying again")
	}
	return nil
}

// localError is an error on this machine, such as a full disk.
type localError struct{ error }

func (e *localError) Unwrap() error { return e.error }

// isFinal reports whether repeating a request is useless, also at another node.
func isFinal(err error) bool {
	if _, ok := errors.AsType[*localError](err); ok {
		return true
	}
	a, ok := errors.AsType[*answerError](err)
	return IsDenied(err) || ok && slices.Contains([]contract.Code{contract.CodeUnsupported, contract.CodeStorageFull, contract.CodeInvalidRequest, contract.CodeTooLarge}, contract.CodeNamed(a.code))
}

// IsDenied reports whether a node has refused the user, or found that the user lacks a right.
func IsDenied(err error) bool {
	a, ok := errors.AsType[*answerError](err)
	return ok && (a.code == contract.CodeForbidden.String() || a.code == contract.CodeUnauthenticated.String())
}
