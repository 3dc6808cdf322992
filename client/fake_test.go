package client_test

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport/mux"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// fakeClock is the time of the fake nodes, which stands still.
const fakeClock = time.Hour

// fakeNode answers requests with a function and records them.
type fakeNode struct {
	dynamov1.UnimplementedKVServer
	addr     string
	topology *dynamov1.TopologyReply
	// answer returns the reply. If it returns nil, the node stays silent. A reply without a
	// result closes the connection.
	answer   func(*dynamov1.Request) *dynamov1.Reply
	noise    []uint64 // IDs of unexpected replies that are sent with each reply
	onlyGRPC bool     // it does not understand frames, like a proxy

	mu    sync.Mutex
	ended int                 // number of connections with frames that have ended
	leave func()              // announces the node's stop on the latest connection
	takes string              // the largest message that the client accepts, as it announced it over gRPC
	asked []*dynamov1.Request // all requests so far
	more  chan struct{}       // closed and replaced when asked grows
}

func (f *fakeNode) Watch(_ *dynamov1.TopologyRequest, stream grpc.ServerStreamingServer[dynamov1.TopologyReply]) error {
	if err := stream.Send(f.topology); err != nil {
		return err
	}
	<-stream.Context().Done()
	return nil
}

func (f *fakeNode) Stream(stream grpc.BidiStreamingServer[dynamov1.Requests, dynamov1.Replies]) error {
	f.mu.Lock()
	f.takes = strings.Join(metadata.ValueFromIncomingContext(stream.Context(), frame.MaxMessageKey), " ")
	f.mu.Unlock()
	return f.answerAll(stream.Recv, stream.Send)
}

// frames serves a connection with frames.
func (f *fakeNode) frames(conn net.Conn) {
	over := frame.NewConn(conn, 1<<30)
	send := func(m interface {
		SizeVT() int
		MarshalToSizedBufferVT(b []byte) (int, error)
	},
	) error {
		if _, err := m.MarshalToSizedBufferVT(over.Alloc(m.SizeVT())); err != nil {
			return err
		}
		return over.Send()
	}
	if _, err := io.ReadFull(conn, make([]byte, len(frame.ClientPreface))); err != nil {
		return
	}
	if err := send(&dynamov1.TopologyReply{Cluster: f.topology.Cluster, Datacentre: f.topology.Datacentre, Clock: int64(fakeClock)}); err != nil {
		return
	}
	f.mu.Lock()
	f.leave = func() { _ = send(&dynamov1.Replies{Leaving: true}) }
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		f.ended++
		f.mu.Unlock()
	}()
	_ = f.answerAll(func() (*dynamov1.Requests, error) {
		b, err := over.Next()
		if err != nil {
			return nil, err
		}
		m := new(dynamov1.Requests)
		return m, m.UnmarshalVT(b)
	}, func(m *dynamov1.Replies) error { return send(m) })
	_ = conn.Close()
}

// answerAll answers the requests that recv returns, until recv fails or an answer closes
// the connection.
func (f *fakeNode) answerAll(recv func() (*dynamov1.Requests, error), send func(*dynamov1.Replies) error) error {
	var sending sync.Mutex
	var answers sync.WaitGroup
	defer answers.Wait()
	broken := make(chan error, 1)
	end := func(err error) {
		select {
		case broken <- err:
		default:
		}
	}
	go func() {
		for {
			m, err := recv()
			if err != nil {
				end(err)
				return
			}
			if len(m.Requests) == 0 { // a ping
				sending.Lock()
				_ = send(&dynamov1.Replies{})
				sending.Unlock()
			}
			for _, r := range m.Requests {
				f.mu.Lock()
				f.asked = append(f.asked, r)
				close(f.more)
				f.more = make(chan struct{})
				f.mu.Unlock()
				answers.Go(func() {
					reply := f.answer(r)
					if reply == nil {
						return
					}
					if reply.Result == nil {
						end(nil)
						return
					}
					reply.Id = r.Id
					sending.Lock()
					defer sending.Unlock()
					_ = send(&dynamov1.Replies{Replies: f.noisy(reply), Clock: int64(fakeClock)})
				})
			}
		}
	}()
	return <-broken
}

// noisy returns the reply together with unexpected ones and a duplicate. The unexpected
// ones come first, because the client may use their IDs for its next requests as soon as it
// has the reply.
func (f *fakeNode) noisy(reply *dynamov1.Reply) []*dynamov1.Reply {
	var out []*dynamov1.Reply
	for _, id := range f.noise {
		if id != reply.Id {
			out = append(out, &dynamov1.Reply{Id: id})
		}
	}
	return append(out, reply, &dynamov1.Reply{Id: reply.Id})
}

// requests returns all requests so far.
func (f *fakeNode) requests() []*dynamov1.Request {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.asked)
}

// puts returns all puts so far. The client also sends reads of its own, to measure the
// latency of owners.
func (f *fakeNode) puts() []*dynamov1.Request {
	return slices.DeleteFunc(f.requests(), func(r *dynamov1.Request) bool { return !isPut(r) })
}

// await waits until the node has got n requests of a kind, and returns them.
func (f *fakeNode) await(n int, kind func(*dynamov1.Request) bool) []*dynamov1.Request {
	for {
		f.mu.Lock()
		asked, more := slices.Clone(f.asked), f.more
		f.mu.Unlock()
		asked = slices.DeleteFunc(asked, func(r *dynamov1.Request) bool { return !kind(r) })
		if len(asked) >= n {
			return asked
		}
		<-more
	}
}

// isPut reports whether r is a put. Reads may be probes that the client sends itself.
func isPut(r *dynamov1.Request) bool { return r.GetPut() != nil }

// startFakes starts a fake node for each answer, and a client of them. All nodes own all
// keys, in this order.
func startFakes(t *testing.T, cfg *client.Config, answers ...func(*dynamov1.Request) *dynamov1.Reply) ([]*fakeNode, *client.Client) {
	t.Helper()
	fakes, c := startNodes(t, cfg, false, answers...)
	awaitConnections(t, c)
	return fakes, c
}

// awaitConnections connects a client to all nodes. A request skips a node whose first connection is slow, so on a busy
// machine the nodes would otherwise be asked in another order.
func awaitConnections(t *testing.T, c *client.Client) {
	t.Helper()
	eventually.True(t, "connections to all nodes", func() bool { return client.Connect(c) })
}

// startNodes is like startFakes, but does not connect to the nodes. The nodes understand no frames if onlyGRPC is true.
func startNodes(t *testing.T, cfg *client.Config, onlyGRPC bool, answers ...func(*dynamov1.Request) *dynamov1.Reply) ([]*fakeNode, *client.Client) {
	t.Helper()
	topology := &dynamov1.TopologyReply{Layout: 1, Partitions: 1, Replicas: uint32(len(answers)), Width: uint32(len(answers))}
	var fakes []*fakeNode
	for i, answer := range answers {
		var config net.ListenConfig
		ln, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		f := &fakeNode{addr: ln.Addr().String(), topology: topology, answer: answer, onlyGRPC: onlyGRPC, more: make(chan struct{})}
		topology.Owners = append(topology.Owners, uint32(i))
		topology.Nodes = append(topology.Nodes, &dynamov1.TopologyNode{Id: f.addr, Address: f.addr})
		fakes = append(fakes, f)
		server := grpc.NewServer(grpc.ForceServerCodecV2(frame.Codec{}))
		dynamov1.RegisterKVServer(server, f)
		serve(t, server, ln, f)
	}
	c, err := client.New(t.Context(), []string{fakes[0].addr}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return fakes, c
}

// serve serves a node at ln until the test ends, with gRPC and, if the node understands
// them, with frames.
func serve(t *testing.T, server *grpc.Server, ln net.Listener, f *fakeNode) {
	t.Helper()
	served := make(chan error, 2)
	frames := frame.NewServer(f.frames)
	if f.onlyGRPC {
		served <- nil
	} else {
		split := mux.New(ln, mux.LimitsFor(0, 0), slog.New(slog.DiscardHandler))
		t.Cleanup(func() { _ = split.Close() })
		ln = split.HTTP2()
		go func() { served <- frames.Serve(split.ClientFrames()) }()
	}
	go func() { served <- server.Serve(ln) }()
	t.Cleanup(func() {
		server.Stop()
		frames.Close()
		for range cap(served) {
			if err := <-served; err != nil && !errors.Is(err, grpc.ErrServerStopped) { // stopped before it served
				t.Error(err)
			}
		}
	})
}

// key is the key of all requests to fake nodes.
const key = "k"

var seen = version.NewContext([]byte(key), version.Clock{})

// succeeds answers a read with the value "v", and a write with success.
func succeeds(r *dynamov1.Request) *dynamov1.Reply {
	if r.GetGet() != nil {
		return &dynamov1.Reply{Result: &dynamov1.Reply_Got{Got: &dynamov1.GetReply{
			Values:  []*dynamov1.Value{{Data: []byte("v"), Clock: version.Clock{}.AppendBinary(nil), Timestamp: 1}},
			Context: seen.AppendBinary(nil),
		}}}
	}
	return &dynamov1.Reply{Result: &dynamov1.Reply_Written{Written: &dynamov1.WriteReply{
		Context: seen.AppendBinary(nil), Replicas: 2, Required: 2,
	}}}
}

// silent never answers.
func silent(*dynamov1.Request) *dynamov1.Reply { return nil }

// breaks closes the connection when it gets the request.
func breaks(*dynamov1.Request) *dynamov1.Reply { return &dynamov1.Reply{} }

// fails answers with a failure.
func fails(reason dynamov1.Reason, outcome dynamov1.WriteOutcome) func(*dynamov1.Request) *dynamov1.Reply {
	return func(*dynamov1.Request) *dynamov1.Reply {
		return &dynamov1.Reply{Result: &dynamov1.Reply_Failure{Failure: &dynamov1.Failure{
			Reason: reason, Outcome: outcome, Message: "failure of the test", Replicas: 1, Fallbacks: 1, Required: 2,
		}}}
	}
}

// first answers the first n requests with one function and later ones with another one.
func first(n int, one, later func(*dynamov1.Request) *dynamov1.Reply) func(*dynamov1.Request) *dynamov1.Reply {
	var mu sync.Mutex
	return func(r *dynamov1.Request) *dynamov1.Reply {
		mu.Lock()
		n--
		early := n >= 0
		mu.Unlock()
		if early {
			return one(r)
		}
		return later(r)
	}
}
