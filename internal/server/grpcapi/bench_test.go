package grpcapi

import (
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// instant is a backend that returns its reply at once.
type instant struct {
	fake
	reply clientop.Reply
}

func (f *instant) Enqueue(_ *clientop.Request, _ time.Duration, to clientop.ResultReceiver) {
	to.Take(&f.reply)
}

// nowhere is a connection that drops all messages. It reuses its memory.
type nowhere struct{ out []byte }

func (n *nowhere) Alloc(size int) []byte {
	n.out = slices.Grow(n.out[:0], size)[:size]
	return n.out
}
func (*nowhere) Next() ([]byte, error) { return nil, io.EOF }
func (*nowhere) More() bool            { return false }
func (*nowhere) Send() error           { return nil }
func (*nowhere) Close() error          { return nil }

// received returns a function that handles a message with size requests and encodes their
// replies, without gRPC and without a node. Each request has a value of 100 bytes.
func received(tb testing.TB, op clientop.Op, size int) (once func()) {
	tb.Helper()
	set := dotted(string(make([]byte, 100)))
	f := &instant{reply: clientop.Reply{Result: found(set)}}
	if op == clientop.OpPut {
		f.reply.Result = clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Context: set.Clock, Acknowledged: 2, Required: 2}
	}
	message := messageOf(tb, op, size)
	service := New(Options{Backend: f, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)})
	s := unsent(service)
	var d decoder
	to := new(nowhere)
	return func() {
		if err := s.acceptAll(s.ctx, &d, message); err != nil {
			tb.Fatal(err)
		}
		if s.Next(to.Alloc, true) != frame.Written {
			tb.Fatal("Next has written no message")
		}
		s.Sent()
	}
}

// TestAllocations limits the allocations for a request in a stream: the request, its key
// and its value.
func TestAllocations(t *testing.T) {
	const size = 64
	for op, most := range map[clientop.Op]float64{clientop.OpGet: 2, clientop.OpPut: 3} {
		n := testing.AllocsPerRun(100, received(t, op, size)) / size
		if n > most+0.2 { // 0.2 for the share of the message
			t.Errorf("a %s allocates %v times; want at most %v", op, n, most)
		}
	}
}

// BenchmarkReceive measures a request with a value of 100 bytes, from its message to its
// reply. Each message has eight requests.
func BenchmarkReceive(b *testing.B) {
	const size = 8
	for _, op := range []clientop.Op{clientop.OpGet, clientop.OpPut} {
		b.Run(op.String(), func(b *testing.B) {
			once := received(b, op, size)
			b.ReportAllocs()
			for n := 0; b.Loop(); n++ {
				if n%size == 0 { // one call handles a whole message
					once()
				}
			}
		})
	}
}

// messageOf returns a message with size requests.
func messageOf(tb testing.TB, op clientop.Op, size int) []byte {
	tb.Helper()
	var batch dynamov1.Requests
	for n := range uint64(size) {
		r := get(n+1, "key-1234")
		if op == clientop.OpPut {
			r = put(n+1, string(make([]byte, 100)))
			m := r.GetPut()
			m.Key, m.Overwrite, m.WriteId = []byte("key-1234"), true, []byte("0123456789abcdef")
		}
		r.Timeout = uint64(2 * time.Second)
		batch.Requests = append(batch.Requests, r)
	}
	return encoded(tb, &batch)
}

// BenchmarkDecode compares the decoder, which reuses structs, with new ones, for a message with eight requests.
func BenchmarkDecode(b *testing.B) {
	for _, op := range []clientop.Op{clientop.OpGet, clientop.OpPut} {
		message := messageOf(b, op, 8)
		b.Run(op.String()+"/reused", func(b *testing.B) {
			var d decoder
			for b.Loop() {
				if _, err := d.decode(message); err != nil {
					b.Fatal(err)
				}
				d.clear()
			}
		})
		b.Run(op.String()+"/new", func(b *testing.B) {
			var m dynamov1.Requests
			for b.Loop() {
				m.Requests = m.Requests[:0]
				if err := m.UnmarshalVT(message); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
