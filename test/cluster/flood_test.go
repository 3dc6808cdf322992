//go:build long

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// floodTimeout is the timeout of requests in a flood.
const floodTimeout = 500 * time.Millisecond

// floodTick is the interval between messages of a flood. It is a tenth of the latency of a
// request without load.
const floodTick = time.Millisecond

// flooder sends puts to one node over one stream. It does as little work as possible for each
// put, so that the benchmark measures the capacity of the node and not of the sender.
type flooder struct {
	stream grpc.ClientStream
	value  []byte
	began  time.Time

	requests dynamov1.Requests
	slots    []floodSlot
	next     uint64 // ID of the latest request

	pending  atomic.Int64
	answered chan struct{} // signals a reply; capacity 1

	mu  sync.Mutex               // guards the fields below
	due map[uint64]time.Duration // intended send times of pending requests, since began
	out floodResult
}

type floodSlot struct {
	request dynamov1.Request
	put     dynamov1.PutRequest
	of      dynamov1.Request_Put
}

// newFlooders opens a stream to each address.
func newFlooders(b *testing.B, addrs []string, valueBytes int) (all []*flooder) {
	b.Helper()
	for _, addr := range addrs {
		target := url.URL{Scheme: "passthrough", Path: "/" + addr}
		conn, err := grpc.NewClient(target.String(),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.ForceCodecV2(frame.Codec{})),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", addr)
			}),
			grpc.WithInitialWindowSize(4<<20), grpc.WithInitialConnWindowSize(4<<20),
			grpc.WithReadBufferSize(64<<10), grpc.WithWriteBufferSize(64<<10),
		)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = conn.Close() })
		stream, err := dynamov1.NewKVClient(conn).Stream(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		f := &flooder{
			stream: stream, value: make([]byte, valueBytes), began: time.Now(),
			answered: make(chan struct{}, 1), due: make(map[uint64]time.Duration),
		}
		go f.receive() // ends when the connection is closed
		all = append(all, f)
	}
	return all
}

// sendAtRate sends rate puts a second for the given time.
func (f *flooder) sendAtRate(rate float64, length time.Duration) error {
	ticker := time.NewTicker(floodTick)
	defer ticker.Stop()
	begin := time.Since(f.began)
	for sent := 0; ; {
		<-ticker.C
		now := time.Since(f.began)
		n := min(int((now-begin).Seconds()*rate), int(length.Seconds()*rate))
		for ; sent < n; sent++ {
			if err := f.add(now, begin+time.Duration(float64(sent)/rate*float64(time.Second))); err != nil {
				return err
			}
		}
		if err := f.send(); err != nil || now-begin >= length {
			return err
		}
	}
}

// keepPending keeps n puts pending for the given time.
func (f *flooder) keepPending(n int64, length time.Duration) error {
	end := time.Since(f.began) + length
	for {
		now := time.Since(f.began)
		if now >= end {
			return nil
		}
		for range n - f.pending.Load() {
			if err := f.add(now, now); err != nil {
				return err
			}
		}
		if err := f.send(); err != nil {
			return err
		}
		<-f.answered
	}
}

// add adds a put to the next message, unless its deadline is too near. due is when it should have
// been sent.
func (f *flooder) add(now, due time.Duration) error {
	left := due + floodTimeout - now
	if left < 2*time.Millisecond {
		f.mu.Lock()
		f.out.Unsent++
		f.mu.Unlock()
		return nil
	}
	n := len(f.requests.Requests)
	if n == len(f.slots) {
		f.slots = append(f.slots, floodSlot{})
	}
	s := &f.slots[n]
	f.next++
	s.put = dynamov1.PutRequest{Key: []byte(benchKey(int(f.next))), Value: f.value, Overwrite: true}
	s.of.Put = &s.put
	s.request = dynamov1.Request{Id: f.next, Timeout: uint64(left - left/100), Op: &s.of}
	f.requests.Requests = append(f.requests.Requests, nil)
	f.pending.Add(1)
	f.mu.Lock()
	f.due[f.next] = due
	f.mu.Unlock()
	if n+1 == maxFloodBatch {
		return f.send()
	}
	return nil
}

// maxFloodBatch is the maximum number of puts in a message.
const maxFloodBatch = 512

func (f *flooder) send() error {
	if len(f.requests.Requests) == 0 {
		return nil
	}
	for i := range f.requests.Requests {
		f.requests.Requests[i] = &f.slots[i].request
	}
	var m frame.Message
	if _, err := f.requests.MarshalToSizedBufferVT(m.Alloc(f.requests.SizeVT())); err != nil {
		return err
	}
	f.requests.Requests = f.requests.Requests[:0]
	return f.stream.SendMsg(&m)
}

// receive handles replies until the stream ends.
func (f *flooder) receive() {
	for {
		var m frame.Message
		if f.stream.RecvMsg(&m) != nil {
			return
		}
		f.countReplies(m.Bytes())
		m.Free()
		select {
		case f.answered <- struct{}{}:
		default:
		}
	}
}

// countReplies counts the replies in a message.
func (f *flooder) countReplies(b []byte) {
	now := time.Since(f.began)
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(b) > 0 {
		_, kind, n := protowire.ConsumeTag(b)
		if kind == protowire.VarintType { // the node's clock, or a flag
			_, m := protowire.ConsumeVarint(b[n:])
			b = b[n+m:]
			continue
		}
		reply, m := protowire.ConsumeBytes(b[n:])
		b = b[n+m:]
		_, _, n = protowire.ConsumeTag(reply)
		id, m := protowire.ConsumeVarint(reply[n:])
		field, _, n2 := protowire.ConsumeTag(reply[n+m:])
		result, _ := protowire.ConsumeBytes(reply[n+m+n2:])
		due, ok := f.due[id]
		if !ok {
			continue // finish has stopped waiting for it
		}
		delete(f.due, id)
		f.pending.Add(-1)
		f.count(field, result, now-due)
	}
}

// count counts one reply. field is the number of the field in a Reply that has the result.
func (f *flooder) count(field protowire.Number, result []byte, took time.Duration) {
	reason := dynamov1.Reason_REASON_UNSPECIFIED
	if field == 4 && len(result) > 1 {
		reason = dynamov1.Reason(result[1])
	}
	switch {
	case field != 4 && took <= floodTimeout:
		f.out.OK++
		f.out.took = append(f.out.took, took)
	case reason == dynamov1.Reason_REASON_OVERLOADED:
		f.out.Overloaded++
		f.out.rejected = append(f.out.rejected, took)
	case field != 4 || reason == dynamov1.Reason_REASON_TIMEOUT:
		f.out.Late++
	default:
		f.out.Other++
	}
}

// finish waits until all pending requests are answered or past their deadlines. It returns the
// results since the last call.
func (f *flooder) finish() floodResult {
	// Requests that stay pending are no error here: the result counts them as unanswered.
	_ = eventually.Within(context.Background(), 2*floodTimeout, floodTick, func() error {
		return unless(f.pending.Load() <= 0, "requests are pending")
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	out := f.out
	out.Unanswered = int64(len(f.due))
	clear(f.due)
	f.pending.Store(0)
	f.out = floodResult{}
	return out
}

// flood calls do for all flooders at once and returns the sum of their results.
func flood(all []*flooder, do func(f *flooder) error) (out floodResult, err error) {
	began := time.Now()
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, f := range all {
		wg.Go(func() { errs[i] = do(f) })
	}
	wg.Wait()
	out.Took = time.Since(began)
	for _, f := range all {
		one := f.finish()
		out.plus(&one)
	}
	out.P50, out.P99 = percentiles(out.took)
	_, out.RejectedP99 = percentiles(out.rejected)
	return out, errors.Join(errs...)
}

func percentiles(all []time.Duration) (p50, p99 time.Duration) {
	slices.Sort(all)
	if n := len(all); n > 0 {
		return all[n/2], all[n*99/100]
	}
	return 0, 0
}

// floodResult is the result of an open-loop load, in which the times of requests do not depend on
// earlier replies.
type floodResult struct {
	OK, Overloaded, Late, Other int64
	Unsent                      int64         // past their deadline before they could be sent
	Unanswered                  int64         // no reply soon after the deadline
	Took                        time.Duration // from the first request to the last
	P50, P99                    time.Duration // latency of successful requests, since their intended send time
	RejectedP99                 time.Duration // latency of overloaded errors

	took, rejected []time.Duration
}

// plus adds the results of another flooder.
func (f *floodResult) plus(o *floodResult) {
	f.OK += o.OK
	f.Overloaded += o.Overloaded
	f.Late += o.Late
	f.Other += o.Other
	f.Unsent += o.Unsent
	f.Unanswered += o.Unanswered
	f.Took = max(f.Took, o.Took)
	f.P50, f.P99 = max(f.P50, o.P50), max(f.P99, o.P99)
	f.took, f.rejected = append(f.took, o.took...), append(f.rejected, o.rejected...)
}

func (f *floodResult) goodput() float64 { return float64(f.OK) / f.Took.Seconds() }

func (f *floodResult) String() string {
	return fmt.Sprintf("p50 %v, p99 %v; %d overloaded (p99 %v), %d late, %d unsent, %d unanswered, %d other",
		f.P50.Round(time.Microsecond), f.P99.Round(time.Microsecond), f.Overloaded, f.RejectedP99.Round(time.Microsecond),
		f.Late, f.Unsent, f.Unanswered, f.Other)
}
