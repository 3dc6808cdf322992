package grpckv

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/frame"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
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
type framed struct{ *frame.Conn }

// Next returns the next message, which is valid until the next call. It fails if the client
// has been silent for silentFor.
func (f *framed) Next() ([]byte, error) { return f.NextWithin(time.Now(), silentFor, silentFor/6) }

// serveFrames serves the requests of one connection until it ends.
func (s *service) serveFrames(conn net.Conn) {
	over := &framed{Conn: frame.NewConn(conn, maxFrame)}
	if err := s.handshake(over); err != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	t := s.newSession(ctx, maxFramedReply, over.Conn, s.sessionOn(conn))
	if s.connections != nil {
		t.from = conn.RemoteAddr()
		s.markIdle(t.from) // the listener has counted a request, which was only the preface
	}
	s.open.add(t)
	err := t.receive(ctx, over)
	s.open.remove(t)
	_ = conn.Close()
	cancel()
	t.end()
	if !errors.Is(err, io.EOF) {
		s.logger.Debug("client connection ended", "from", conn.RemoteAddr().String(), "error", err)
	}
}

// handshake reads the client's preface, which the listener has checked, and sends the ID of the
// cluster and the node's datacentre.
func (s *service) handshake(over *framed) error {
	if _, err := io.ReadFull(over.Conn.Conn, make([]byte, len(frame.ClientPreface))); err != nil {
		return err
	}
	st := s.backend.Status()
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

// sessions has the sessions of all connections that use frames.
type sessions struct {
	mu            sync.Mutex
	all           map[*session]struct{}
	stopAnnounced bool // clients were told that the node is stopping
}

func (o *sessions) add(t *session) {
	o.mu.Lock()
	o.all[t] = struct{}{}
	stopAnnounced := o.stopAnnounced
	o.mu.Unlock()
	if stopAnnounced {
		t.announceStop()
	}
}

func (o *sessions) remove(t *session) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.all, t)
}

// announceStop tells all clients that the node is stopping.
func (o *sessions) announceStop() {
	o.mu.Lock()
	o.stopAnnounced = true
	all := slices.Collect(maps.Keys(o.all))
	o.mu.Unlock()
	for _, t := range all {
		t.announceStop()
	}
}

// announceStop tells the client that the node is stopping.
func (t *session) announceStop() {
	t.mu.Lock()
	t.stopDue, t.messageDue = true, true
	t.mu.Unlock()
	t.Flush()
}
