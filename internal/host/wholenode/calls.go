package wholenode

import (
	"context"
	"iter"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// joinTimeout limits the time of Join. It is enough for some tens of gossip rounds, and for two
// nodes to store the layout.
const joinTimeout = 30 * time.Second

// Do executes a client's request, with a trace if tracing is on.
func (s *Service) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) (clientop.Result, error) {
	p, err := s.running()
	if err != nil {
		return clientop.Result{}, err
	}
	if p.tracer == nil {
		return p.backend.Do(ctx, q, timeout), nil
	}
	trace, end := p.tracer.Begin(ctx, q.Op, "", "")
	q.Trace = trace
	result := p.backend.Do(ctx, q, timeout)
	end(result)
	return result, nil
}

// Status returns what the node knows of its cluster.
func (s *Service) Status() (telemetry.ClusterStatus, error) {
	p, err := s.running()
	if err != nil {
		return telemetry.ClusterStatus{}, err
	}
	return p.Runtime.Status(), nil
}

// Await waits until ready accepts the status of the node. It returns the error of ctx if that ends
// before.
func (s *Service) Await(ctx context.Context, ready func(telemetry.ClusterStatus) bool) error {
	p, err := s.running()
	for err == nil {
		changed := p.Runtime.Changed()
		if ready(p.Runtime.Status()) {
			return nil
		}
		select {
		case <-changed:
		case <-p.replaced:
		case <-s.done:
		case <-ctx.Done():
			return ctx.Err()
		}
		p, err = s.running()
	}
	return err
}

// Join makes the node a member of the cluster at these addresses, and waits until it has the
// layout. The reply says whether this was possible.
func (s *Service) Join(seeds []string) (clientop.Reply, error) {
	p, err := s.running()
	for err == nil {
		reply := p.Runtime.Join(context.Background(), seeds, joinTimeout)
		if reply.Result.Code != contract.CodeStopped {
			return reply, nil
		}
		select {
		case <-p.replaced:
		case <-s.done:
		}
		p, err = s.running()
	}
	return clientop.Reply{}, err
}

// Watch returns the changes of the health of peers from now on. With each of them comes the number
// of changes that were dropped before it, because the caller was too slow. The sequence ends with
// ctx, or after the last change before the node stopped.
func (s *Service) Watch(ctx context.Context) (iter.Seq2[runtime.Change, int], error) {
	if _, err := s.running(); err != nil {
		return nil, err
	}
	changes := s.options.Runtime.Watches.Add(s.done)
	context.AfterFunc(ctx, changes.Close)
	return func(yield func(runtime.Change, int) bool) {
		for {
			change, missed, ok := changes.Next(ctx)
			if !ok || !yield(change, missed) {
				return
			}
		}
	}, nil
}

// Watches returns what runs the watches of the node's clients.
func (s *Service) Watches() (*rules.Watches, error) {
	p, err := s.running()
	if err != nil {
		return nil, err
	}
	return p.watches, nil
}
