package grpcapi

import (
	"log/slog"
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// requestsOf encodes requests as one message.
func requestsOf(t testing.TB, all ...*dynamov1.Request) []byte {
	t.Helper()
	b, err := (&dynamov1.Requests{Requests: all}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestRejectedOnArrival checks that requests which the backend would refuse as overloaded
// are not started, and that other requests of the message are.
func TestRejectedOnArrival(t *testing.T) {
	f := &fake{result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}, full: map[string]bool{"full": true, "k": true}}
	kv, s := start(t, f)
	stream, err := kv.Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	remove := &dynamov1.Request{Id: 3, Op: &dynamov1.Request_Delete{Delete: &dynamov1.DeleteRequest{Key: []byte("full"), Overwrite: true}}}
	batch := []*dynamov1.Request{get(1, "full"), put(2, "v"), remove, get(4, "other"), {Id: 5}}
	if err := stream.Send(&dynamov1.Requests{Requests: batch}); err != nil {
		t.Fatal(err)
	}
	got := collect(t, stream.Recv, len(batch))
	for n, outcome := range map[uint64]dynamov1.WriteOutcome{
		1: dynamov1.WriteOutcome_WRITE_OUTCOME_UNSPECIFIED,
		2: dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN,
		3: dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN,
	} {
		if fail := got[n].GetFailure(); fail.GetReason() != dynamov1.Reason_REASON_OVERLOADED || fail.Outcome != outcome || fail.Message == "" {
			t.Errorf("request %d: %v", n, got[n])
		}
	}
	if got[4].GetGot() == nil || got[5].GetFailure().GetReason() != dynamov1.Reason_REASON_INVALID_REQUEST {
		t.Errorf("the accepted requests: %v, %v", got[4], got[5])
	}
	if f.count() != 1 || f.rejected != 3 {
		t.Errorf("%d requests were started and %d rejected; want 1 and 3", f.count(), f.rejected)
	}
	wantEnd(t, stream)
	wantFree(t, s)
}

// TestRejectedRequestsCount checks that rejected requests count as running until their
// replies are sent. Otherwise a client that reads no replies could make the node store any
// number of them.
func TestRejectedRequestsCount(t *testing.T) {
	s := New(Options{Backend: &fake{full: map[string]bool{"k": true}}, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)})
	session := unsent(s)
	var all []*dynamov1.Request
	for n := range uint64(maxRequests) {
		all = append(all, get(n, "k"))
	}
	if err := session.acceptAll(t.Context(), new(decoder), requestsOf(t, all...)); err != nil {
		t.Fatal(err)
	}
	if len(session.rejections) != maxRequests || session.running != maxRunning {
		t.Errorf("%d replies wait and %d requests are running", len(session.rejections), session.running)
	}
	for to := new(nowhere); session.Next(to.Alloc, true) == frame.Written; {
		session.Sent()
	}
	if session.running != 0 {
		t.Errorf("%d requests are running", session.running)
	}
}

// BenchmarkReject measures the cost of a refused request, from its message to its reply. It
// compares requests that are rejected on arrival with requests that the backend refuses
// later.
func BenchmarkReject(b *testing.B) {
	const each = 64
	var all []*dynamov1.Request
	for n := range uint64(each) {
		r := put(n, string(make([]byte, 100)))
		r.Timeout = uint64(time.Second)
		all = append(all, r)
	}
	message := requestsOf(b, all...)
	for name, full := range map[string]bool{"on arrival": true, "after start": false} {
		b.Run(name, func(b *testing.B) {
			f := &rejecting{fake{result: overloaded()}, full}
			s := New(Options{Backend: f, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)})
			session, to := unsent(s), new(nowhere)
			var d decoder
			b.ReportAllocs()
			for i := 0; i < b.N; i += each {
				if err := session.acceptAll(b.Context(), &d, message); err != nil {
					b.Fatal(err)
				}
				for session.Next(to.Alloc, false) == frame.Written {
					session.Sent()
				}
			}
		})
	}
}

// rejecting is a backend that refuses all requests, on arrival or after their start.
type rejecting struct {
	fake
	early bool
}

func (f *rejecting) Refuses(clientop.Connection, clientop.Op, kvstore.Key, time.Duration) contract.Code {
	if f.early {
		return contract.CodeOverloaded
	}
	return contract.CodeOK
}

func (f *rejecting) Enqueue(_ *clientop.Request, _ time.Duration, to clientop.ResultReceiver) {
	give(to, f.result)
}
