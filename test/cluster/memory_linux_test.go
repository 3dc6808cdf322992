//go:build long

package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	encoding "encoding/binary"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

const (
	smallNodeBytes = 256 << 20
	stalledClients = 200
	stalledValue   = 1 << 20
	// stalledKeys is the number of large values that the clients read. They exceed the node's caches.
	stalledKeys = 128
	// stalledRequests is the number of requests of each client. Their replies exceed the buffers of its sockets.
	stalledRequests = 16
	// sendWithin limits the time for which the test waits for the clients to send. The node stops reading from some of them.
	sendWithin = 6 * time.Second
	// smallWrites is the number of writes over each protocol that must succeed while the other clients stall.
	smallWrites = 50
)

// The garbage collector can fall behind on a busy machine, and GOMEMLIMIT does not stop allocations. Without its budget, a node needs
// at least 100 MiB more than the limit.
var memoryTolerance = flag.Int("memory.tolerance", 64, "MiB by which a small node may exceed its limit; 0 needs an idle machine")

// stall says what the clients do. None of them reads a reply.
type stall struct {
	members int  // of the cluster
	writes  bool // the requests are puts, and otherwise gets
	cutAt   int  // bytes after which a client sends nothing more; 0: it sends all
}

// TestStalledClientsOfSmallNode checks that the memory of a node is enough for clients that do not read their replies.
func TestStalledClientsOfSmallNode(t *testing.T) {
	for name, how := range map[string]stall{
		"writes":              {members: 1, writes: true},
		"reads":               {members: 1},
		"partial writes":      {members: 1, writes: true, cutAt: stalledValue * 9 / 10},
		"writes in a cluster": {members: 3, writes: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSmallNode(t, how.members)
			for i := range stalledKeys {
				until(t, "a large value to be written", func() error { return s.putRedis(fmt.Sprint("large", i)) })
			}
			disconnect := s.stallClients(how)
			if how.cutAt > 0 { // only these clients are sure to keep their memory for longer than the check takes
				s.wantRefusals()
			}
			s.awaitSmallWrites()
			disconnect()
			s.awaitLargeWrites()
			s.checkPeak()
		})
	}
}

// TestLargestValueOnSmallNode checks that a value which exceeds an interface's share of the memory can be written and read.
func TestLargestValueOnSmallNode(t *testing.T) {
	s := newSmallNode(t, 1, "--max-value-bytes", "16MiB")
	s.value = bytes.Repeat(s.value, 16)
	// A request may have to be repeated, because the node releases the memory of the previous one after its reply.
	for name, put := range s.puts() {
		untilRarely(t, "a write over "+name, func() error { return put(name) })
		untilRarely(t, "a read over Redis", func() error {
			got, err := connectRedis(t, s.process).do(patientRequest, "GET", name)
			return unless(err == nil && got[0] == string(s.value), "another value, or %v", err)
		})
	}
	untilRarely(t, "a read over HTTP", func() error {
		a, err := s.do(http.MethodGet, "/v1/kv/HTTP", nil)
		return unless(err == nil && bytes.Equal(a.Body, s.value), "status %d, %v", a.Status, err)
	})
	untilRarely(t, "a read over gRPC", func() error {
		_, err := s.kv.Get(t.Context(), &dynamov1.GetRequest{Key: []byte("gRPC")}, grpc.MaxCallRecvMsgSize(2*len(s.value)))
		return err
	})
	guarded := connectRedis(t, s.process)
	for _, command := range [][]string{{"SELECT", "1"}, {"SET", "k", string(s.value)}, {"GETSET", "k", string(s.value)}, {"MGET", "k"}} {
		untilRarely(t, command[0]+" in a guarded database", func() error {
			_, err := guarded.do(patientRequest, command...)
			return err
		})
	}
}

// smallNode is a node with little memory.
type smallNode struct {
	*process
	members []*process // of its cluster
	value   []byte     // cannot be compressed
	kv      dynamov1.KVClient
}

// newSmallNode starts a cluster of small nodes, in which each has all keys, and returns the first one.
func newSmallNode(t *testing.T, members int, args ...string) *smallNode {
	t.Helper()
	majority := strconv.Itoa(members/2 + 1)
	args = append(args, "--n", strconv.Itoa(members), "--r", majority, "--w", majority, "--layout-delay", "200ms", "--request-timeout", patientRequest.String())
	args = append(args, "--redis-database-0", "ordinary")
	s := &smallNode{value: make([]byte, stalledValue)}
	_, _ = rand.Read(s.value) // it never returns an error
	for i := range members {
		p := newProcess(t, fmt.Sprint("n", i+1), t.TempDir(), args...)
		p.Spawn = func(cmd *exec.Cmd) error {
			cmd.Env = append(cmd.Environ(), fmt.Sprint("GOMEMLIMIT=", smallNodeBytes))
			return cmd.Start()
		}
		p.start(ownHost() + ":0")
		s.members = append(s.members, p)
		args = append(args, "--join", p.Addr)
	}
	awaitSettled(s.members)
	s.process = s.members[0]
	conn, err := grpc.NewClient(s.Addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	s.kv = dynamov1.NewKVClient(conn)
	return s
}

// puts returns a function for each protocol that writes the value.
func (s *smallNode) puts() map[string]func(key string) error {
	return map[string]func(string) error{"HTTP": s.putHTTP, "gRPC": s.putGRPC, "Redis": s.putRedis}
}

func (s *smallNode) putHTTP(key string) error {
	a, err := s.do(http.MethodPut, "/v1/kv/"+key, s.value)
	if err != nil {
		return err
	}
	return unless(a.Status == http.StatusNoContent, "status %d: %s", a.Status, a.Body)
}

func (s *smallNode) putGRPC(key string) error {
	if _, err := s.kv.Put(s.t.Context(), &dynamov1.PutRequest{Key: []byte(key), Value: s.value}); err != nil {
		return fmt.Errorf("%w: %v", err, status.Convert(err).Details())
	}
	return nil
}

func (s *smallNode) putRedis(key string) error {
	conn := connectRedis(s.t, s.process)
	defer func() { _ = conn.Close() }()
	_, err := conn.do(patientRequest, "SET", key, string(s.value))
	return err
}

// wantRefusals checks that each protocol refuses a large write with its error for overload.
func (s *smallNode) wantRefusals() {
	s.t.Helper()
	wanted := map[string]string{"HTTP": `"overloaded"`, "gRPC": "REASON_OVERLOADED", "Redis": "TRYAGAIN"}
	for name, put := range s.puts() {
		// An interface that holds no memory is always served, so one of several concurrent writes may succeed.
		errs := make([]error, stalledRequests)
		var writers sync.WaitGroup
		for i := range errs {
			writers.Go(func() { errs[i] = put(fmt.Sprint("refused", name, i)) })
		}
		writers.Wait()
		if errors.Join(errs...) == nil {
			s.t.Errorf("no write over %s was refused", name)
		}
		for _, err := range errs {
			if err != nil && !strings.Contains(err.Error(), wanted[name]) {
				s.t.Errorf("a write over %s has failed without %s: %v", name, wanted[name], err)
			}
		}
	}
}

// awaitSmallWrites checks that the stalled clients do not keep others out.
func (s *smallNode) awaitSmallWrites() {
	s.t.Helper()
	small := &smallNode{process: s.process, value: []byte("small"), kv: s.kv}
	for i := range smallWrites {
		for name, put := range small.puts() {
			until(s.t, "a small write over "+name, func() error { return put(fmt.Sprint("small", name, i)) })
		}
	}
}

func (s *smallNode) awaitLargeWrites() {
	s.t.Helper()
	for name, put := range s.puts() {
		untilRarely(s.t, "a large write over "+name, func() error { return put("afterwards" + name) })
	}
}

func (s *smallNode) checkPeak() {
	s.t.Helper()
	for _, p := range s.members {
		peak := peakMemory(s.t, p)
		s.t.Logf("%s has used %d MiB", p.ID, peak>>20)
		if peak > smallNodeBytes+*memoryTolerance<<20 {
			s.t.Errorf("%s has exceeded its limit of %d MiB", p.ID, smallNodeBytes>>20)
		}
	}
}

// peakMemory returns the largest resident size of a node's process, in bytes.
func peakMemory(t *testing.T, p *process) int {
	t.Helper()
	report, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Process().PID()))
	if err != nil {
		t.Fatal(err)
	}
	kib, err := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(report)[1]))
	if err != nil {
		t.Fatal(err)
	}
	return kib << 10
}

// stallClients returns when the clients have sent what they can. They stay connected until disconnect.
func (s *smallNode) stallClients(how stall) (disconnect func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var clients sync.WaitGroup
	finished := make(chan struct{}, stalledClients)
	for i := range stalledClients {
		c := &stalledClient{stall: how, Conn: connectRedis(s.t, s.process).Conn, number: i, value: s.value, ended: ctx.Done()}
		c.finish = sync.OnceFunc(func() { finished <- struct{}{} })
		context.AfterFunc(ctx, func() { _ = c.Close() })
		protocols := []func(context.Context){c.sendHTTP, c.sendHTTP, c.sendRedis, c.sendGuarded, c.sendCalls, c.sendStream, c.sendFrames}
		clients.Go(func() {
			protocols[i%len(protocols)](ctx)
			c.finish()
		})
	}
	sending, stopWaiting := context.WithTimeout(ctx, sendWithin)
	defer stopWaiting()
	for range stalledClients {
		select {
		case <-finished:
		case <-sending.Done():
		}
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

// stalledClient sends requests and reads no replies. It ignores errors, because the node may close its connection.
type stalledClient struct {
	stall
	net.Conn
	number int
	value  []byte
	sent   int    // bytes
	finish func() // tells the test that the client sends nothing more
	ended  <-chan struct{}
}

// Write waits for the end of the test when it reaches cutAt.
func (c *stalledClient) Write(b []byte) (int, error) {
	if c.cutAt == 0 || c.sent+len(b) <= c.cutAt {
		c.sent += len(b)
		return c.Conn.Write(b)
	}
	n, _ := c.Conn.Write(b[:c.cutAt-c.sent])
	c.sent = c.cutAt
	c.finish()
	<-c.ended
	return n, net.ErrClosed
}

// key returns the key of a request. Each put has its own, because it would otherwise add a sibling.
func (c *stalledClient) key(request int) string {
	if c.writes {
		return fmt.Sprint("new", c.number, "-", request)
	}
	return fmt.Sprint("large", (c.number+request)%stalledKeys)
}

// send sends the value between two texts.
func (c *stalledClient) send(before, after string) {
	for _, part := range [][]byte{[]byte(before), c.value, []byte(after)} {
		_, _ = c.Write(part)
	}
}

func (c *stalledClient) sendHTTP(context.Context) {
	for i := range stalledRequests {
		if c.writes {
			c.send(fmt.Sprintf("PUT /v1/kv/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", c.key(i), len(c.value)), "")
		} else {
			_, _ = fmt.Fprintf(c, "GET /v1/kv/%s HTTP/1.1\r\nHost: localhost\r\n\r\n", c.key(i))
		}
	}
}

func (c *stalledClient) sendRedis(context.Context) {
	for i := range stalledRequests {
		key := c.key(i)
		if c.writes {
			c.send(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n", len(key), key, len(c.value)), "\r\n")
		} else {
			_, _ = fmt.Fprintf(c, "*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", len(key), key)
		}
	}
}

// sendGuarded is sendRedis with writes of guarded keys. Only database 0 has values to read.
func (c *stalledClient) sendGuarded(ctx context.Context) {
	if c.writes {
		_, _ = fmt.Fprint(c, "*2\r\n$6\r\nSELECT\r\n$1\r\n1\r\n")
	}
	c.sendRedis(ctx)
}

// message returns a message with one request.
func (c *stalledClient) message(request int) *dynamov1.Requests {
	key := []byte(c.key(request))
	r := &dynamov1.Request{Id: uint64(request), Op: &dynamov1.Request_Get{Get: &dynamov1.GetRequest{Key: key}}}
	if c.writes {
		r.Op = &dynamov1.Request_Put{Put: &dynamov1.PutRequest{Key: key, Value: c.value}}
	}
	return &dynamov1.Requests{Requests: []*dynamov1.Request{r}}
}

func (c *stalledClient) sendFrames(context.Context) {
	_, err := fmt.Fprint(c, frame.ClientPreface)
	for i := 0; i < stalledRequests && err == nil; i++ {
		message, _ := c.message(i).MarshalVT()
		_, _ = c.Write(encoding.BigEndian.AppendUint32(nil, uint32(len(message))))
		_, err = c.Write(message)
	}
}

// overGRPC calls send with a gRPC connection, which accepts only 64 KiB of each reply that nobody reads.
func (c *stalledClient) overGRPC(ctx context.Context, send func(*grpc.ClientConn)) {
	conn, err := grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return c, nil }))
	if err != nil {
		panic(err) // the options are constant
	}
	send(conn)
	c.finish()
	<-ctx.Done()
	_ = conn.Close()
}

func (c *stalledClient) sendStream(ctx context.Context) {
	c.overGRPC(ctx, func(conn *grpc.ClientConn) {
		stream, err := dynamov1.NewKVClient(conn).Stream(ctx)
		for i := 0; i < stalledRequests && err == nil; i++ {
			err = stream.Send(c.message(i))
		}
	})
}

// sendCalls makes unary calls. It uses them as streams, which do not wait for the reply.
func (c *stalledClient) sendCalls(ctx context.Context) {
	c.overGRPC(ctx, func(conn *grpc.ClientConn) {
		for i := range stalledRequests {
			r := c.message(i).Requests[0]
			method, request := dynamov1.KV_Get_FullMethodName, any(r.GetGet())
			if c.writes {
				method, request = dynamov1.KV_Put_FullMethodName, r.GetPut()
			}
			if call, err := conn.NewStream(ctx, new(grpc.StreamDesc), method); err == nil {
				_ = call.SendMsg(request)
			}
		}
	})
}
