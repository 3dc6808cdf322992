package grpcapi

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// arrival is the memory of the latest large message of a connection or stream. A message reserves it after its first
// rules.SmallBytes, so that a length alone reserves nothing.
type arrival struct {
	arriving *rules.Memory // Service.arriving
	held     atomic.Int64  // bytes
}

// reserve waits for the memory of a message. The node cannot refuse its requests, because it does not know their IDs
// yet. It reserves all at once, since messages that have a part each could wait for each other.
func (a *arrival) reserve(ctx context.Context, size int64) error {
	if !a.arriving.Reserve(0, size) {
		ctx, cancel := context.WithTimeout(ctx, silentFor)
		defer cancel()
		if !a.arriving.Await(ctx, size) {
			return status.Errorf(codes.ResourceExhausted, "the node had no memory for a message of %d bytes: %v", size, ctx.Err())
		}
	}
	a.held.Store(size)
	return nil
}

// release releases the memory of the latest message.
func (a *arrival) release() {
	if a.held.Load() > 0 {
		a.arriving.Release(a.held.Swap(0))
	}
}

// rawStream is the stream below a call. gRPC has no hook between the length of a message and its data, so the service reads
// both with these methods. gRPC does not promise to keep them; without them the service works, but has no limit.
type rawStream interface {
	RecvCompress() string
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	WriteStatus(*status.Status) error
}

// headerBytes is the size of what precedes a message in gRPC: a flag for compression, and the length.
const headerBytes = 5

// rawStreamOf returns the stream of a call, or nil.
func rawStreamOf(ctx context.Context) rawStream {
	raw, _ := grpc.ServerTransportStreamFromContext(ctx).(rawStream)
	return raw
}

// isCompressed reports whether gRPC must read the messages of a stream.
func isCompressed(raw rawStream) bool {
	return raw.RecvCompress() != "" && raw.RecvCompress() != "identity"
}

// readMessage decodes the next message of a stream into m. It returns io.EOF if there is none. For a large message it
// calls reserve, whose error it returns.
func readMessage(from rawStream, m any, reserve func(size int64) error) error {
	var header [headerBytes]byte
	if err := from.ReadMessageHeader(header[:]); err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(header[1:]))
	switch {
	case header[0] != 0:
		return status.Error(codes.Internal, "the message is compressed, but the call names no compression")
	case size > maxFrame:
		return status.Errorf(codes.ResourceExhausted, "the message has %d bytes; at most %d are allowed", size, maxFrame)
	}
	data, err := from.Read(int(min(size, rules.SmallBytes)))
	defer func() { data.Free() }()
	if err == nil && size > rules.SmallBytes {
		if err := reserve(size); err != nil {
			return err
		}
		var rest mem.BufferSlice
		rest, err = from.Read(int(size - rules.SmallBytes))
		data = append(data, rest...)
	}
	if err == nil {
		err = frame.Codec{}.Unmarshal(data, m)
	}
	if _, hasCode := status.FromError(err); !hasCode {
		return status.Errorf(codes.Internal, "cannot read the message: %v", err)
	}
	return err
}

// readRequest decodes the only request of a call into m. decode is gRPC's way to do that. A large request is refused
// at once if there is no memory, because gRPC buffers megabytes for each call that waits.
func (s *Service) readRequest(ctx context.Context, m any, decode func(any) error) error {
	raw := rawStreamOf(ctx)
	if raw == nil {
		return decode(m)
	}
	timed := &timedStream{raw, endIfStalled(raw)}
	defer timed.stop()
	if isCompressed(raw) {
		return decode(m)
	}
	held := int64(0)
	err := readMessage(timed, m, func(size int64) error {
		if !s.arriving.Reserve(0, size) {
			op := opOf(ctx, m)
			return s.turnAway(ctx, op, failed(op, overloaded()))
		}
		held = size
		return nil
	})
	if held > 0 {
		defer s.arriving.Release(held) // m has the data while the client delays the end of its call
	}
	if errors.Is(err, io.EOF) || err == nil && !errors.Is(raw.ReadMessageHeader(make([]byte, headerBytes)), io.EOF) {
		return status.Error(codes.Internal, "the call must have exactly one request")
	}
	return err
}

// singleRequest is a stream in which only the node sends several messages.
type singleRequest struct {
	grpc.ServerStream
	service *Service
}

// RecvMsg implements grpc.ServerStream.
func (s singleRequest) RecvMsg(m any) error {
	return s.service.readRequest(s.Context(), m, s.ServerStream.RecvMsg)
}

// limitedStream is a stream whose large messages wait for their memory, and count until they are sent.
type limitedStream struct {
	grpc.ServerStream
	arrival
	service *Service
	conn    net.Conn // nil if the listener does not tell it
}

// RecvMsg implements frame.Stream. It releases the memory of the previous message.
func (l *limitedStream) RecvMsg(m any) error {
	l.release()
	ctx := l.Context()
	raw := rawStreamOf(ctx)
	if raw == nil || isCompressed(raw) {
		return l.ServerStream.RecvMsg(m)
	}
	timed := &timedStream{rawStream: raw}
	defer timed.stop()
	return readMessage(timed, m, func(size int64) error {
		timed.stop() // the client is not to blame for this wait
		return l.reserve(ctx, size)
	})
}
