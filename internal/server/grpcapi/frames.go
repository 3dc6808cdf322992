package grpcapi

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

const (
	// maxFrame limits a message of requests. It is enough for the largest value and some
	// small ones.
	maxFrame = id.MaxMessageBytes

	// silentFor is the time after which the connection of a silent client is closed. The Go
	// client sends a ping after 10 s.
	silentFor = 30 * time.Second

	// greetWithin limits the time to send the node's first message.
	greetWithin = 5 * time.Second

	// maxFramedReply is the largest reply that a client of frames accepts. It is enough for
	// any sibling set.
	maxFramedReply = (ring.MaxReplicas + 1) * id.MaxSetBytes
)

// framed is the connection of a client that uses frames.
type framed struct {
	*frame.Conn
	arrival
	ctx    context.Context //nolint:containedctx // ends with the connection
	cancel context.CancelFunc
}

// Next returns the next message, which is valid until the next call. It fails if that takes longer than silentFor.
func (f *framed) Next() ([]byte, error) {
	f.release()
	if err := f.ReadWithin(time.Now(), silentFor, silentFor/6); err != nil {
		return nil, err
	}
	size, err := f.NextSize()
	if err == nil && size > rules.SmallBytes {
		if _, err = f.Peek(rules.SmallBytes); err == nil {
			err = f.reserve(f.ctx, int64(size))
		}
	}
	if err != nil {
		return nil, err
	}
	return f.Conn.Next()
}

// Close closes the connection, and ends all that waits for it.
func (f *framed) Close() error {
	f.cancel()
	return f.Conn.Close()
}

// serveFrames serves the requests of one connection until it ends.
func (s *Service) serveFrames(conn net.Conn) {
	client := top.Client{Interface: top.Frames, Address: conn.RemoteAddr().String()}
	ctx, cancel := context.WithCancel(top.WithClient(context.Background(), client))
	defer cancel()
	ctx = rules.WithOrigin(ctx, &rules.Origin{Conn: conn, IsStream: true})
	over := &framed{Conn: frame.NewConn(conn, maxFrame), arriving: s.arriving, ctx: ctx, cancel: cancel}
	if err := s.handshake(over); err != nil {
		return
	}
	t := s.newSession(ctx, maxFramedReply, over, s.sessionOn(conn))
	t.socket = conn
	over.Writes = t.watchWrites(over, &over.arrival)
	if s.Connections != nil {
		t.from = conn.RemoteAddr()
		s.markIdle(t.from) // the listener has counted a request, which was only the preface
	}
	if !s.open.Add(t) {
		t.announceStop()
	}
	err := t.receive(ctx, over, s.Backend.Process)
	s.open.Remove(t)
	_ = over.Close()
	over.release()
	t.end()
	if !errors.Is(err, io.EOF) {
		s.Logger.Debug("client connection ended", "from", conn.RemoteAddr().String(), "error", err)
	}
}

// handshake reads the client's preface, which the listener has checked, and sends the ID of the
// cluster and the node's datacentre.
func (s *Service) handshake(over *framed) error {
	if _, err := io.ReadFull(over.Conn.Conn, make([]byte, len(frame.ClientPreface))); err != nil {
		return err
	}
	st := s.Backend.Status()
	if st.Layouts.Reading() == nil || s.isStopping() {
		return errors.New("the node is not ready or is stopping")
	}
	hello := &dynamov1.TopologyReply{Cluster: st.Cluster, Datacentre: st.Decisions.Home, Clock: s.now()}
	if _, err := hello.MarshalToSizedBufferVT(over.Alloc(hello.SizeVT())); err != nil {
		return err
	}
	if err := over.SetWriteDeadline(time.Now().Add(greetWithin)); err != nil {
		return err
	}
	if err := over.Send(); err != nil {
		return err
	}
	return over.SetWriteDeadline(time.Time{})
}

// announceStop tells the client that the node is stopping.
func (t *session) announceStop() {
	t.mu.Lock()
	t.stopDue, t.messageDue = true, true
	t.mu.Unlock()
	t.Flush()
}
