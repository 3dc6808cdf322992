package grpcapi

import (
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// progressBytes is the part of a message that must arrive within silentFor.
const progressBytes = 1 << 20

// endIfStalled ends a call after silentFor, unless the caller stops the timer. That also ends its reads. Pings cannot find
// such a call, because a proxy answers them when its own client has gone.
func endIfStalled(raw rawStream) *time.Timer {
	return time.AfterFunc(silentFor, func() {
		// It fails only if the connection has ended.
		_ = raw.WriteStatus(status.Newf(codes.DeadlineExceeded, "the request is arriving too slowly; each MiB may take %v", silentFor))
	})
}

// timedStream is a stream that ends if a message stops arriving. The time between two messages has no limit.
type timedStream struct {
	rawStream
	timer *time.Timer // of endIfStalled; nil before the first byte of data
}

// Read returns the next n bytes of a message. The timer runs on until stop.
func (t *timedStream) Read(n int) (data mem.BufferSlice, err error) {
	if t.timer == nil {
		t.timer = endIfStalled(t.rawStream)
	}
	for ; n > 0 && err == nil; n -= progressBytes {
		t.timer.Reset(silentFor)
		var part mem.BufferSlice
		part, err = t.rawStream.Read(min(n, progressBytes))
		data = append(data, part...)
	}
	return data, err
}

func (t *timedStream) stop() {
	if t.timer != nil {
		t.timer.Stop()
	}
}
