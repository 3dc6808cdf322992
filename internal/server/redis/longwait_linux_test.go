package redis

import (
	"bufio"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// closeDuringPipeline sends two writes, and calls end with the client's socket while the first one runs. Each wait counts as long. The
// channel is closed when the session has ended.
func closeDuringPipeline(t *testing.T, end func(*net.TCPConn) error) (*stepper, <-chan struct{}) {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	here, err := net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = here.Close() })
	there, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	b := &stepper{t: t, conn: here, replies: bufio.NewReader(here), waiting: make(chan *clientop.Request, 2)}
	b.server = New(Options{
		Backend: b, Runner: runner.New(runner.Options{Backend: b, Timeout: time.Hour, MaxBytes: 100}),
		Peers: noPeers{}, Logger: slog.New(slog.DiscardHandler), Limits: rules.Limits{MaxValueBytes: 100, Timeout: time.Nanosecond},
	})
	t.Cleanup(b.server.broker.Close)
	ended := make(chan struct{})
	go b.server.serve(there, func() { close(ended) })

	b.send("SELECT 1")
	b.wantReply("+OK")
	b.send("SET a 1\r\nSET b 1")
	b.waiting <- <-b.waiting // the first write has begun
	if err := end(here); err != nil {
		t.Fatal(err)
	}
	eventually.Reaches(t, "the end arrives", func() bool { return poll.IsClosedAndSilent(there, 0) }, func(isClosed bool) bool { return isClosed })
	b.answerNext(storedResult())
	return b, ended
}

func storedResult() clientop.Result {
	return clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Guarded: &clientop.GuardedValue{}}
}

func TestLateCommandOfAClosedConnectionDoesNotRun(t *testing.T) {
	b, ended := closeDuringPipeline(t, (*net.TCPConn).Close)
	select {
	case <-ended:
	case q := <-b.waiting:
		t.Fatalf("the write of %v has begun", q.Key)
	}
}

func TestLateCommandRunsIfItsClientStillReads(t *testing.T) {
	b, ended := closeDuringPipeline(t, (*net.TCPConn).CloseWrite)
	b.answerNext(storedResult())
	b.wantReply("+OK")
	b.wantReply("+OK")
	<-ended
}
