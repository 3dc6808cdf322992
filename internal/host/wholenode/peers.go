package wholenode

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/grpcstream"
	"github.com/dynamo-kv/dynamo/internal/net/transport/httpjson"
	"github.com/dynamo-kv/dynamo/internal/net/transport/tcpframes"
)

// Peers are the connections to other nodes. A node sends with one protocol and receives with all
// of them, because the others may use another one.
type Peers struct {
	*transport.Transport

	TCP  *frame.Server
	GRPC *grpcstream.Server
	HTTP *httpjson.Server
}

func (s *Service) newPeers(h runtime.Handler, mono func() time.Duration, pollers *poll.Group) (*Peers, error) {
	carriers := map[string]transport.Carrier{"tcp": tcpframes.Carrier(h.DistanceTo), "grpc": grpcstream.Carrier(), "http": httpjson.Carrier()}
	t, err := transport.New(transport.Options{
		Self: s.id, Handler: h, Mono: mono, Carrier: carriers[s.options.Transport],
		Logger: s.logger, Dial: s.dialPeer, DialAt: s.dialPeerAt, Rule: s.options.PeerRule,
		ConnectFailed: h.ConnectFailed, OlderRelease: h.OlderRelease,
		QueueBytes: s.options.RequestMemory, // the writes that the budget admits fit in, but not all answers to a burst of large reads
	})
	if err != nil {
		return nil, err
	}
	grpc := grpcstream.NewServer(t, s.options.streamWindow())
	return &Peers{Transport: t, TCP: tcpframes.NewServer(t, pollers), GRPC: grpc, HTTP: httpjson.NewServer(t, s.logger)}, nil
}

// Close closes all connections.
func (p *Peers) Close() error {
	p.TCP.Close()
	p.GRPC.Close()
	p.HTTP.Close()
	p.Transport.Close()
	return nil
}
