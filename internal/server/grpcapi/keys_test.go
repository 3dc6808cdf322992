package grpcapi

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// TestExpiringValues checks when the values of puts expire, and that reads show it.
func TestExpiringValues(t *testing.T) {
	f := &fake{result: clientop.Result{Code: contract.CodeOK}}
	kv, _ := start(t, f)
	const hour = int64(time.Hour)
	end := time.Now().UnixNano() + hour
	stream, err := kv.Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, m := range []*dynamov1.PutRequest{{Key: []byte("k"), Ttl: uint64(hour)}, {Key: []byte("k"), Expires: end}, {Key: []byte("k")}} {
		before := time.Now().UnixNano()
		if _, err := kv.Put(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		for n, op := range []*dynamov1.Request{{Op: &dynamov1.Request_Put{Put: m}}, {Op: &dynamov1.Request_EndingPut{EndingPut: m}}} {
			op.Id = uint64(i*2 + n)
			if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{op}}); err != nil {
				t.Fatal(err)
			}
			if got := collect(t, stream.Recv, 1)[op.Id]; got.GetWritten() == nil {
				t.Errorf("%v: %v", m, got)
			}
		}
		after := time.Now().UnixNano()
		for _, q := range f.asked[3*i:] {
			got := q.Options.Expires
			switch {
			case m.Ttl != 0 && (got < before+hour || got > after+hour), m.Ttl == 0 && got != m.Expires:
				t.Errorf("%v: it ends at %d", m, got)
			}
		}
	}
	wantEnd(t, stream)
	set, _ := version.Siblings{}.Put(version.Clock{}, version.Actor{Node: "n1", Epoch: version.Epoch{Seq: 1}}, version.Write{Expires: end, Data: []byte("v")})
	f.result = found(set)
	if got, err := kv.Get(t.Context(), &dynamov1.GetRequest{Key: []byte("k")}); err != nil || got.Values[0].Expires != end {
		t.Errorf("%v, %v; want a value that ends at %d", got, err, end)
	}
}

// listed answers a query with its own fields as keys.
func listed(_ context.Context, _ rules.Backend, q rules.KeysQuery) (rules.KeysPage, clientop.Result, error) {
	if q.Cursor == "bad" {
		return rules.KeysPage{}, clientop.Result{}, &rules.Refused{Code: contract.CodeInvalidRequest, Message: "the cursor is malformed"}
	}
	if q.Cursor == "down" {
		return rules.KeysPage{}, clientop.Result{Code: contract.CodeQuorum, Required: 2}, nil
	}
	return rules.KeysPage{Keys: [][]byte{q.Prefix, []byte(q.Timeout.String())}, Cursor: q.Cursor + "+"}, clientop.Result{Code: contract.CodeOK}, nil
}

func TestKeys(t *testing.T) {
	kv, s := start(t, &fake{})
	s.list = listed
	for name, c := range map[string]struct {
		ask    *dynamov1.KeysRequest
		code   codes.Code
		reason dynamov1.Reason
	}{
		"a page":            {ask: &dynamov1.KeysRequest{Prefix: []byte("p"), Cursor: []byte("c"), Limit: 5, R: 2}},
		"a bad cursor":      {&dynamov1.KeysRequest{Cursor: []byte("bad")}, codes.InvalidArgument, dynamov1.Reason_REASON_INVALID_REQUEST},
		"no quorum":         {&dynamov1.KeysRequest{Cursor: []byte("down")}, codes.Unavailable, dynamov1.Reason_REASON_QUORUM},
		"r above N":         {&dynamov1.KeysRequest{R: 4}, codes.InvalidArgument, dynamov1.Reason_REASON_INVALID_REQUEST},
		"an unknown quorum": {&dynamov1.KeysRequest{Quorum: 9}, codes.InvalidArgument, dynamov1.Reason_REASON_INVALID_REQUEST},
	} {
		stream, err := kv.Stream(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{{Id: 7, Op: &dynamov1.Request_Keys{Keys: c.ask}}}}); err != nil {
			t.Fatal(err)
		}
		streamed := collect(t, stream.Recv, 1)[7]
		wantEnd(t, stream)
		page, err := kv.Keys(t.Context(), c.ask)
		if c.reason == 0 {
			for _, got := range []*dynamov1.KeysReply{page, streamed.GetKeys()} {
				if err != nil || len(got.GetKeys()) != 2 || string(got.Keys[0]) != "p" || string(got.Keys[1]) != rules.KeysTimeout.String() || string(got.Cursor) != "c+" {
					t.Errorf("%s: %v, %v", name, got, err)
				}
			}
			continue
		}
		code, failure := failureOf(t, err)
		if code != c.code || failure.Reason != c.reason || streamed.GetFailure().GetReason() != c.reason ||
			failure.Outcome != 0 || streamed.GetFailure().Outcome != 0 {
			t.Errorf("%s: %v %v, and %v in a stream", name, code, failure, streamed)
		}
	}
	wantFree(t, s)
}

// TestManyLists checks that further pages are refused while maxLists are read, and that other requests
// are not.
func TestManyLists(t *testing.T) {
	kv, s := start(t, &fake{result: found(dotted("v"))})
	begun, release := make(chan struct{}), make(chan struct{})
	s.list = func(ctx context.Context, b rules.Backend, q rules.KeysQuery) (rules.KeysPage, clientop.Result, error) {
		begun <- struct{}{}
		<-release
		return listed(ctx, b, q)
	}
	stream, err := kv.Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ask := func(n int) *dynamov1.Request {
		return &dynamov1.Request{Id: uint64(n), Op: &dynamov1.Request_Keys{Keys: &dynamov1.KeysRequest{Prefix: []byte(strings.Repeat("p", n))}}}
	}
	var all []*dynamov1.Request
	for n := range maxLists {
		all = append(all, ask(n))
	}
	if err := stream.Send(&dynamov1.Requests{Requests: all}); err != nil {
		t.Fatal(err)
	}
	for range maxLists {
		<-begun
	}
	if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{ask(maxLists), get(maxLists+1, "k")}}); err != nil {
		t.Fatal(err)
	}
	got := collect(t, stream.Recv, 2)
	if got[maxLists].GetFailure().GetReason() != dynamov1.Reason_REASON_OVERLOADED || got[maxLists+1].GetGot() == nil {
		t.Errorf("one more page and a get: %v", got)
	}
	close(release)
	for n, reply := range collect(t, stream.Recv, maxLists) {
		if keys := reply.GetKeys().GetKeys(); len(keys) != 2 || len(keys[0]) != int(n) {
			t.Errorf("request %d: %v", n, reply)
		}
	}
	wantEnd(t, stream)
	wantFree(t, s)
}

// TestListsEndWithTheirSession checks that the end of a connection ends its pages, and that nothing
// refers to the session after it.
func TestListsEndWithTheirSession(t *testing.T) {
	s := New(Options{Backend: &fake{}, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)})
	begun := make(chan struct{})
	s.list = func(ctx context.Context, _ rules.Backend, _ rules.KeysQuery) (rules.KeysPage, clientop.Result, error) {
		close(begun)
		<-ctx.Done()
		return rules.KeysPage{}, clientop.Result{Code: contract.CodeTimeout}, nil
	}
	session := unsent(s)
	ctx, cancel := context.WithCancel(t.Context())
	var d decoder
	message := requestsOf(t, &dynamov1.Request{Id: 1, Op: &dynamov1.Request_Keys{Keys: &dynamov1.KeysRequest{}}})
	if err := session.acceptAll(ctx, &d, message); err != nil {
		t.Fatal(err)
	}
	<-begun
	cancel()
	session.end()
	if held := s.memory.Held(); held != 0 || !s.lists.TryAcquire(maxLists) {
		t.Errorf("%d bytes are held, or a page is still read", held)
	}
}

// A page of keys does not refer to the memory of its request, which is reused.
func TestListsOutliveTheirMessage(t *testing.T) {
	s := New(Options{Backend: &fake{}, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)})
	message := requestsOf(t, &dynamov1.Request{Op: &dynamov1.Request_Keys{Keys: &dynamov1.KeysRequest{Prefix: []byte("prefix"), Cursor: []byte("cursor")}}})
	var d decoder
	requests, err := d.decode(message)
	if err != nil {
		t.Fatal(err)
	}
	q, err := s.parseKeys(requests[0].GetKeys())
	clear(message)
	if err != nil || !slices.Equal(q.Prefix, []byte("prefix")) || q.Cursor != "cursor" {
		t.Errorf("%+v, %v", q, err)
	}
}
