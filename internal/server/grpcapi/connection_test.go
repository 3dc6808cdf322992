package grpcapi

import (
	"net"
	"strconv"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// uses counts the running requests of each connection.
type uses struct {
	mu   sync.Mutex
	now  map[string]int
	most int
}

func (u *uses) change(from net.Addr, by int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.now == nil {
		u.now = make(map[string]int)
	}
	u.now[from.String()] += by
	u.most = max(u.most, u.now[from.String()])
}

func (u *uses) BeginRequest(from net.Addr) { u.change(from, 1) }
func (u *uses) EndRequest(from net.Addr)   { u.change(from, -1) }

// sum returns the number of connections and of their running requests.
func (u *uses) sum() (connections, requests int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, n := range u.now {
		requests += n
	}
	return len(u.now), requests
}

// A connection counts as busy while a request in a stream or a unary call is running.
func TestConnectionsAreIdleWithoutRequests(t *testing.T) {
	f := &fake{result: found(dotted("v"))}
	kv, _ := start(t, f)
	if _, err := kv.Get(t.Context(), &dynamov1.GetRequest{Key: []byte("k")}); err != nil {
		t.Fatal(err)
	}
	stream, err := kv.Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	f.hold()
	if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{put(1, "v"), put(2, "v")}}); err != nil {
		t.Fatal(err)
	}
	for f.count() < 3 {
		if t.Context().Err() != nil {
			t.Fatal("the requests do not arrive")
		}
	}
	if n, requests := f.uses.sum(); n != 1 || requests != 1 {
		t.Errorf("%d connections have %d running requests; want one of each", n, requests)
	}
	f.release()
	for got := 0; got < 2; {
		replies, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		got += len(replies.Replies)
	}
	if err := stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); err == nil {
		t.Error("the stream continues after CloseSend")
	}
	if _, requests := f.uses.sum(); requests != 0 || f.uses.most != 1 {
		t.Errorf("%d requests are running at the end, and the maximum was %d; want 0 and 1", requests, f.uses.most)
	}
}

// When the node is stopping, streams refuse new requests, and Watch ends so that the client
// watches another node.
func TestStreamsWhileStopping(t *testing.T) {
	f := &fake{result: found(dotted("v")), stopping: make(chan struct{})}
	kv, _ := start(t, f)
	stream, err := kv.Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	watch, err := kv.Watch(t.Context(), &dynamov1.TopologyRequest{})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(id uint64) *dynamov1.Reply {
		if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{put(id, "v")}}); err != nil {
			t.Fatal(err)
		}
		replies, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return replies.Replies[0]
	}
	if r := ask(1); r.GetWritten() == nil {
		t.Errorf("before the stop the reply is %v", r)
	}
	close(f.stopping)
	if r := ask(2).GetFailure(); r.GetReason() != dynamov1.Reason_REASON_STOPPED || r.GetOutcome() != dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN {
		t.Errorf("after the stop the failure is %v", r)
	}
	if _, err := watch.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the watch ends with %v", err)
	}
	if _, err := kv.Get(t.Context(), &dynamov1.GetRequest{Key: []byte("k")}); err != nil {
		t.Errorf("a unary call, whose connection announces its end, fails: %v", err)
	}
}

// A read whose siblings exceed the limit for messages fails with a hint what to do, and the
// stream continues.
func TestVeryLargeReplies(t *testing.T) {
	memory := make([]byte, id.MaxValueBytes)
	var set version.Siblings
	for i := range usualMessage/id.MaxValueBytes + 1 {
		set.Versions = append(set.Versions, version.Version{Data: memory[i:]})
	}
	f := &fake{result: clientop.Result{Code: contract.CodeOK, Set: set}}
	kv, s := start(t, f)
	if _, err := kv.Get(t.Context(), &dynamov1.GetRequest{Key: []byte("k")}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a unary call ends with %v", err)
	}
	sized := metadata.AppendToOutgoingContext(t.Context(), frame.MaxMessageKey, strconv.Itoa(usualMessage-spareBytes))
	stream, err := kv.Stream(sized)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		get := &dynamov1.Request{Id: 1, Timeout: 1e9, Op: &dynamov1.Request_Get{Get: &dynamov1.GetRequest{Key: []byte("k")}}}
		if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{get}}); err != nil {
			t.Fatal(err)
		}
		replies, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if got := replies.Replies[0].GetFailure().GetReason(); got != dynamov1.Reason_REASON_SET_TOO_LARGE {
			t.Errorf("the reason is %v", got)
		}
	}
	wantFree(t, s)
}
