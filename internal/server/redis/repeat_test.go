package redis

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// busy is a backend that refuses some requests as overloaded.
type busy struct {
	rules.Backend
	refusals atomic.Int32 // how many it still refuses
}

func (*busy) Process() {}

func (b *busy) Enqueue(q *clientop.Request, _ time.Duration, to clientop.ResultReceiver) {
	r := clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Acknowledged: 1, Required: 1}
	if b.refusals.Add(-1) >= 0 {
		r = clientop.Result{Code: contract.CodeOverloaded, Outcome: clientop.NotWritten}
	}
	go func() {
		if f := to.Take(&clientop.Reply{Request: q, Result: r}); f != nil {
			f.Flush()
		}
	}()
}

// An overloaded node refuses a single command, and takes its time for a pipeline.
func TestOverload(t *testing.T) {
	const set = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
	b := &busy{}
	s := New(Options{
		Backend: b, Runner: newRunner(b), Peers: noPeers{}, Logger: slog.New(slog.DiscardHandler),
		Limits: rules.Limits{Replicas: func() int { return 1 }, MaxValueBytes: 100, Timeout: time.Second},
	})
	t.Cleanup(s.broker.Close)
	here, there := net.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.serve(there, func() {})
	}()
	for _, tt := range []struct {
		refusals int32
		commands int
		want     string
	}{
		{1, 1, "-TRYAGAIN the node is overloaded; retry with exponential backoff\r\n"},
		{3, 1, "-TRYAGAIN the node is overloaded; retry with exponential backoff\r\n"},
		{5, 20, strings.Repeat("+OK\r\n", 20)},
	} {
		b.refusals.Store(tt.refusals)
		if _, err := io.WriteString(here, strings.Repeat(set, tt.commands)); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, len(tt.want))
		if _, err := io.ReadFull(here, got); err != nil || string(got) != tt.want {
			t.Errorf("%d commands: %q, %v", tt.commands, got, err)
		}
	}
	_ = here.Close()
	<-done
	if held := s.memory.Held(); held != 0 {
		t.Errorf("%d bytes are still reserved", held)
	}
}

// A pipeline runs fewer commands at a time when one of them was slow, before the node refuses any.
func TestSlowCommandSlowsPipelineDown(t *testing.T) {
	for _, tt := range []struct {
		pipelined bool
		took      time.Duration
		want      int
	}{{true, time.Second, maxRunning}, {true, 20 * time.Minute, 50}, {false, 20 * time.Minute, maxRunning}} {
		s := &session{server: &Server{Limits: rules.Limits{Timeout: time.Hour}}, window: maxRunning, running: 100}
		r := &request{call: &call{session: s, pipelined: tt.pipelined}, since: time.Now().Add(-tt.took)}
		if r.noteDelay(); s.window != tt.want {
			t.Errorf("%+v: %d commands may run", tt, s.window)
		}
	}
}
