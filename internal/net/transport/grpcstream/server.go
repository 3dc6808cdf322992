package grpcstream

import (
	"cmp"
	"errors"
	"io"
	"net"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// Server receives the streams of peers. It is safe for concurrent use.
type Server struct {
	server  *grpc.Server
	leaving sync.WaitGroup // the goroutine of Leave
}

// NewServer returns a server that passes the messages of peers to t. streamWindow lowers the bytes that each stream may
// send before they are read; 0 keeps the default.
func NewServer(t *transport.Transport, streamWindow int64) *Server {
	streamWindow = min(max(cmp.Or(streamWindow, window), minWindow), window)
	s := grpc.NewServer(
		grpc.Creds(certs.Reporting()),
		grpc.ForceServerCodecV2(frame.Codec{}),
		grpc.ConnectionTimeout(transport.ConnectTimeout),
		grpc.MaxRecvMsgSize(id.MaxMessageBytes+messageSlack),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.InitialWindowSize(int32(streamWindow)),
		grpc.InitialConnWindowSize(window),
		grpc.ReadBufferSize(ioBuffer),
		grpc.WriteBufferSize(ioBuffer),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: transport.PingAfter, Timeout: transport.PingTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPing, PermitWithoutStream: true}),
		grpc.WaitForHandlers(true),
	)
	peerpb.RegisterPeerServer(s, &service{t: t})
	return &Server{server: s}
}

// Serve receives from the connections that ln accepts until Close, which also closes ln.
// Then it returns nil. The same connections serve further services, which may use
// frame.Message. Serve may be called once.
func (s *Server) Serve(ln net.Listener, services ...func(grpc.ServiceRegistrar)) error {
	for _, register := range services {
		register(s.server)
	}
	err := s.server.Serve(ln)
	if errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// Leave announces to all clients and peers that their connections will end (GOAWAY), and
// accepts no new ones. Running streams and calls continue until they end or Close ends
// them. Leave does not wait.
func (s *Server) Leave() { s.leaving.Go(s.server.GracefulStop) }

// Close closes all connections and waits until their calls have ended. It is idempotent.
func (s *Server) Close() {
	s.server.Stop()
	s.leaving.Wait()
}

// service implements the gRPC service for peers.
type service struct {
	peerpb.UnimplementedPeerServer
	t *transport.Transport
}

// Stream sends the hello to a peer and delivers its messages, until one of the two nodes
// ends the stream.
func (s *service) Stream(stream grpc.BidiStreamingServer[peerpb.Batch, peerpb.Batch]) error {
	in, err := s.t.Accept(certs.State(stream.Context()), addrOf(stream))
	if err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	for err = stream.SendMsg(frame.Of(in.Hello())); err == nil; {
		err = receiveNext(stream, in)
	}
	in.Close(err)
	switch {
	case errors.Is(err, wire.ErrInvalid):
		return status.Error(codes.InvalidArgument, err.Error())
	case errors.Is(err, io.EOF):
		return nil
	}
	return err
}

// receiveNext processes the next message of a stream.
func receiveNext(stream grpc.ServerStream, in *transport.Inbound) error {
	var m frame.Message
	if err := stream.RecvMsg(&m); err != nil {
		return err
	}
	defer m.Free()
	if err := in.CheckAge(); err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	answer, err := in.Receive(m.Bytes(), len(m.Bytes()))
	in.Process()
	if err != nil || answer == nil {
		return err
	}
	return stream.SendMsg(frame.Of(answer))
}

// addrOf returns the address from which a stream comes.
func addrOf(stream grpc.ServerStream) string {
	if p, ok := grpcpeer.FromContext(stream.Context()); ok {
		return p.Addr.String()
	}
	return "unknown"
}
