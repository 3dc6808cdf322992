package grpcapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

var testLimits = rules.Limits{Replicas: func() int { return 3 }, Partitions: func() int { return 16 }, MaxValueBytes: 1 << 20, Timeout: 2 * time.Second}

// fake is a backend that returns a fixed result, or holds the requests of streams until
// release.
type fake struct {
	mu       sync.Mutex
	result   clientop.Result
	status   telemetry.ClusterStatus
	changed  chan struct{}
	asked    []*clientop.Request
	timeout  time.Duration
	holds    bool
	held     []clientop.ResultReceiver
	full     map[string]bool // keys whose requests are refused as overloaded
	rejected int             // number of refused requests

	stopping chan struct{} // closed when the node begins to stop; may be nil
	busy     chan struct{} // Process returns when it is closed; may be nil
	uses     uses
}

func (f *fake) Refuses(_ clientop.Connection, _ clientop.Op, key kvstore.Key, _ time.Duration) contract.Code {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.full[key.String()] {
		f.rejected++
	}
	if f.full[key.String()] {
		return contract.CodeOverloaded
	}
	return contract.CodeOK
}

func (f *fake) take(q *clientop.Request, timeout time.Duration) clientop.Result {
	f.asked, f.timeout = append(f.asked, q), timeout
	return f.result
}

func (f *fake) Do(_ context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.take(q, timeout)
}

func (f *fake) Process() {
	if f.busy != nil {
		<-f.busy
	}
}

func (f *fake) Enqueue(q *clientop.Request, timeout time.Duration, to clientop.ResultReceiver) {
	f.mu.Lock()
	r := f.take(q, timeout)
	hold := f.holds
	if hold {
		f.held = append(f.held, to)
	}
	f.mu.Unlock()
	if !hold {
		give(to, r)
	}
}

func (f *fake) Status() telemetry.ClusterStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status
}

func (f *fake) Changed() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

// change sets the status and notifies the waiting calls.
func (f *fake) change(st telemetry.ClusterStatus) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status = st
	close(f.changed)
	f.changed = make(chan struct{})
}

// count returns the number of requests so far.
func (f *fake) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.asked)
}

// hold makes the backend hold further requests.
func (f *fake) hold() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.holds = true
}

// release completes the requests that are held, the latest first, and stops holding
// requests.
func (f *fake) release() {
	f.mu.Lock()
	held, r := f.held, f.result
	f.held, f.holds = nil, false
	f.mu.Unlock()
	for i := range held {
		give(held[len(held)-1-i], r)
	}
}

// give passes a result to its receiver and flushes it.
func give(to clientop.ResultReceiver, r clientop.Result) {
	if f := to.Take(&clientop.Reply{Result: r}); f != nil {
		f.Flush()
	}
}

// caller has the clients of the generated code.
type caller struct {
	dynamov1.KVClient
	dynamov1.ListsClient
	dynamov1.TypesClient
	guarded     dynamov1.GuardedClient
	collections dynamov1.CollectionsClient
}

// start serves a backend. It returns a client with the default codec of protobuf.
func start(tb testing.TB, f *fake) (caller, *Service) {
	tb.Helper()
	f.changed = make(chan struct{})
	var config net.ListenConfig
	ln, err := config.Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	s := New(Options{Backend: f, Limits: testLimits, Stopping: f.stopping, Connections: &f.uses, Logger: slog.New(slog.DiscardHandler)})
	to := grpc.NewServer(grpc.ForceServerCodecV2(frame.Codec{}), grpc.WaitForHandlers(true), grpc.MaxRecvMsgSize(64<<20))
	s.Register(to)
	served := make(chan error, 1)
	go func() { served <- to.Serve(ln) }()
	conn, err := grpc.NewClient(ln.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		_ = conn.Close()
		to.Stop()
		if err := <-served; err != nil && !errors.Is(err, grpc.ErrServerStopped) { // stopped before it served
			tb.Error(err)
		}
	})
	return caller{
		dynamov1.NewKVClient(conn), dynamov1.NewListsClient(conn), dynamov1.NewTypesClient(conn), dynamov1.NewGuardedClient(conn),
		dynamov1.NewCollectionsClient(conn),
	}, s
}

// dotted returns a set of values that were written without a context.
func dotted(values ...string) version.Siblings {
	var s version.Siblings
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}
	for i, v := range values {
		s, _ = s.Put(version.Clock{}, actor, version.Write{Timestamp: int64(i + 1), Data: []byte(v)})
	}
	return s
}

func found(s version.Siblings) clientop.Result {
	return clientop.Result{Code: contract.CodeOK, Set: s, Context: s.Clock, Acknowledged: 2, Required: 2, Fallbacks: 1}
}

func TestCalls(t *testing.T) {
	f := &fake{result: found(dotted("a", "b"))}
	kv, _ := start(t, f)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	got, err := kv.Get(ctx, &dynamov1.GetRequest{Key: []byte("k"), R: 2, Quorum: dynamov1.QuorumKind_QUORUM_KIND_STRICT, BlockingRepair: true})
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Values) != 2 || string(got.Values[0].Data) != "a" || string(got.Values[1].Data) != "b" ||
		got.Values[1].Timestamp != 2 || got.Replicas != 2 || got.Fallbacks != 1 || got.Required != 2 {
		t.Errorf("the reply is %v", got)
	}
	set := f.result.Set
	for i, v := range got.Values {
		if clock, _, err := version.DecodeClock(v.Clock); err != nil || clock.Compare(set.ClockOf(i)) != version.Equal {
			t.Errorf("the clock of value %d is %v, %v", i, clock, err)
		}
	}
	seen, err := version.DecodeContext(got.Context)
	if err != nil || seen.For(uint64(ring.Hash([]byte("k")))) != nil || seen.Clock.Compare(set.Clock) != version.Equal {
		t.Errorf("the context is %v, %v", seen, err)
	}
	q := f.asked[0]
	if q.Op != clientop.OpGet || q.HasContext || q.Options.R != 2 || q.Options.Quorum != clientop.QuorumStrict || q.Options.Repair != clientop.RepairBlocking {
		t.Errorf("the request is %+v", q)
	}
	if f.timeout > 30*time.Second || f.timeout < 20*time.Second {
		t.Errorf("the timeout is %v; want nearly 30 s", f.timeout)
	}
	id := bytes.Repeat([]byte{7}, 16)
	written, err := kv.Put(t.Context(), &dynamov1.PutRequest{
		Key: []byte("k"), Value: []byte("v"), Context: got.Context, W: 1, Quorum: dynamov1.QuorumKind_QUORUM_KIND_SLOPPY, WriteId: id,
	})
	if err != nil || written.Replicas != 2 || written.Hinted != 1 || written.Required != 2 || len(written.Context) == 0 {
		t.Fatalf("%v, %v", written, err)
	}
	q = f.asked[1]
	if q.Op != clientop.OpPut || string(q.Value) != "v" || !q.HasContext || q.Context.Compare(set.Clock) != version.Equal ||
		q.Options.W != 1 || q.Options.Quorum != clientop.QuorumSloppy || !bytes.Equal(q.Options.WriteID[:], id) {
		t.Errorf("the request is %+v", q)
	}
	if f.timeout != testLimits.Timeout {
		t.Errorf("without a deadline the timeout is %v", f.timeout)
	}
	if _, err = kv.Delete(t.Context(), &dynamov1.DeleteRequest{Key: []byte("k"), Overwrite: true}); err != nil {
		t.Fatal(err)
	}
	if q = f.asked[2]; q.Op != clientop.OpDelete || !q.Options.Overwrite || q.HasContext {
		t.Errorf("the request is %+v", q)
	}
	if _, err = kv.Get(ctx, &dynamov1.GetRequest{Key: []byte("k"), Seen: got.Context}); err != nil {
		t.Fatal(err)
	}
	if q = f.asked[3]; q.Op != clientop.OpGet || !q.HasContext || !q.Context.Equal(set.Clock) {
		t.Errorf("a read of a client that has seen the values is %+v", q)
	}
	if f.timeout > 30*time.Second-maxSeenMargin {
		t.Errorf("its timeout is %v, which leaves no time for the answer that it is stale", f.timeout)
	}
	f.result = clientop.Result{Code: contract.CodeNotFound, Context: set.Clock}
	if got, err = kv.Get(t.Context(), &dynamov1.GetRequest{Key: []byte("k")}); err != nil || len(got.Values) != 0 || len(got.Context) == 0 {
		t.Errorf("a key that does not exist: %v, %v", got, err)
	}
}

// failureOf returns the code and the details of a call's error.
func failureOf(t *testing.T, err error) (codes.Code, *dynamov1.Failure) {
	t.Helper()
	s, ok := status.FromError(err)
	if !ok || len(s.Details()) != 1 {
		t.Fatalf("%v has no details", err)
	}
	f, ok := s.Details()[0].(*dynamov1.Failure)
	if !ok || f.Message != s.Message() {
		t.Fatalf("%v has the details %v", err, s.Details())
	}
	return s.Code(), f
}

func TestStatuses(t *testing.T) {
	f := &fake{}
	kv, _ := start(t, f)
	for result, want := range map[contract.Code]struct {
		code   codes.Code
		reason dynamov1.Reason
	}{
		contract.CodeQuorum:          {codes.Unavailable, dynamov1.Reason_REASON_QUORUM},
		contract.CodeTimeout:         {codes.DeadlineExceeded, dynamov1.Reason_REASON_TIMEOUT},
		contract.CodeOverloaded:      {codes.ResourceExhausted, dynamov1.Reason_REASON_OVERLOADED},
		contract.CodeTooManySiblings: {codes.FailedPrecondition, dynamov1.Reason_REASON_TOO_MANY_SIBLINGS},
		contract.CodeSetTooLarge:     {codes.FailedPrecondition, dynamov1.Reason_REASON_SET_TOO_LARGE},
		contract.CodeClockTooLong:    {codes.FailedPrecondition, dynamov1.Reason_REASON_CLOCK_TOO_LONG},
		contract.CodeStorageFull:     {codes.ResourceExhausted, dynamov1.Reason_REASON_STORAGE_FULL},
		contract.CodeNotReady:        {codes.Unavailable, dynamov1.Reason_REASON_NOT_READY},
		contract.CodeStopped:         {codes.Unavailable, dynamov1.Reason_REASON_STOPPED},
		contract.CodeWrongClock:      {codes.Unavailable, dynamov1.Reason_REASON_WRONG_CLOCK},
		contract.CodeUnsupported:     {codes.Unimplemented, dynamov1.Reason_REASON_UNSUPPORTED},
		contract.CodeStale:           {codes.Unavailable, dynamov1.Reason_REASON_STALE},
		contract.CodeNoMajority:      {codes.Unavailable, dynamov1.Reason_REASON_NO_MAJORITY},
		contract.CodeRefused:         {codes.Internal, dynamov1.Reason_REASON_UNSPECIFIED},
	} {
		f.result = clientop.Result{Code: result, Outcome: clientop.Unknown, Acknowledged: 1, Required: 2}
		_, err := kv.Put(t.Context(), &dynamov1.PutRequest{Key: []byte("k")})
		code, detail := failureOf(t, err)
		if code != want.code || detail.Reason != want.reason || detail.Outcome != dynamov1.WriteOutcome_WRITE_OUTCOME_UNKNOWN ||
			detail.Replicas != 1 || detail.Required != 2 {
			t.Errorf("%v: %v, %v", result, code, detail)
		}
		_, err = kv.Get(t.Context(), &dynamov1.GetRequest{Key: []byte("k")})
		if code, detail = failureOf(t, err); code != want.code || detail.Outcome != 0 {
			t.Errorf("%v: %v, %v", result, code, detail)
		}
	}
}

func TestRefusals(t *testing.T) {
	f := &fake{}
	kv, _ := start(t, f)
	key := []byte("k")
	other := version.NewContext([]byte("other"), dotted("a").Clock).AppendBinary(nil)
	mine := version.NewContext(key, dotted("a").Clock).AppendBinary(nil)
	for name, c := range map[string]struct {
		put    *dynamov1.PutRequest
		reason dynamov1.Reason
	}{
		"no key":                {&dynamov1.PutRequest{}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"a long key":            {&dynamov1.PutRequest{Key: make([]byte, id.MaxKeyBytes+1)}, dynamov1.Reason_REASON_TOO_LARGE},
		"a large value":         {&dynamov1.PutRequest{Key: key, Value: make([]byte, testLimits.MaxValueBytes+1)}, dynamov1.Reason_REASON_TOO_LARGE},
		"w above N":             {&dynamov1.PutRequest{Key: key, W: 4}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"w far above N":         {&dynamov1.PutRequest{Key: key, W: 1<<32 - 1}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"an unknown quorum":     {&dynamov1.PutRequest{Key: key, Quorum: 9}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"a short write ID":      {&dynamov1.PutRequest{Key: key, WriteId: make([]byte, 15)}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"a long write ID":       {&dynamov1.PutRequest{Key: key, WriteId: make([]byte, 17)}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"a zero write ID":       {&dynamov1.PutRequest{Key: key, WriteId: make([]byte, 16)}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"nonsense as a context": {&dynamov1.PutRequest{Key: key, Context: []byte("nonsense")}, dynamov1.Reason_REASON_INVALID_CONTEXT},
		"another key's context": {&dynamov1.PutRequest{Key: key, Context: other}, dynamov1.Reason_REASON_INVALID_CONTEXT},
		"a long ttl":            {&dynamov1.PutRequest{Key: key, Ttl: 1 << 63}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"a past end":            {&dynamov1.PutRequest{Key: key, Expires: 1}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"a negative end":        {&dynamov1.PutRequest{Key: key, Expires: -1}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"ttl and expires":       {&dynamov1.PutRequest{Key: key, Ttl: 1, Expires: 1 << 62}, dynamov1.Reason_REASON_INVALID_REQUEST},
		"context and overwrite": {&dynamov1.PutRequest{Key: key, Context: mine, Overwrite: true}, dynamov1.Reason_REASON_INVALID_REQUEST},
	} {
		_, err := kv.Put(t.Context(), c.put)
		code, detail := failureOf(t, err)
		if code != codes.InvalidArgument || detail.Reason != c.reason || detail.Outcome != dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN {
			t.Errorf("%s: %v, %v", name, code, detail)
		}
	}
	_, err := kv.Delete(t.Context(), &dynamov1.DeleteRequest{Key: key})
	if code, detail := failureOf(t, err); code != codes.InvalidArgument || !strings.Contains(detail.Message, "a delete needs a context") {
		t.Errorf("a delete without a context: %v, %v", code, detail)
	}
	_, err = kv.Get(t.Context(), &dynamov1.GetRequest{Key: key, BlockingRepair: true, Quorum: dynamov1.QuorumKind_QUORUM_KIND_SLOPPY})
	if code, detail := failureOf(t, err); code != codes.InvalidArgument || detail.Outcome != 0 {
		t.Errorf("a blocking read with a sloppy quorum: %v, %v", code, detail)
	}
	for name, seen := range map[string][]byte{"nonsense": []byte("nonsense"), "the context of another key": other} {
		_, err = kv.Get(t.Context(), &dynamov1.GetRequest{Key: key, Seen: seen})
		if code, detail := failureOf(t, err); code != codes.InvalidArgument || detail.Reason != dynamov1.Reason_REASON_INVALID_CONTEXT {
			t.Errorf("a read of a client that has seen %s: %v, %v", name, code, detail)
		}
	}
	if n := f.count(); n > 0 {
		t.Errorf("the backend was asked %d times", n)
	}
}

// TestTopology checks that the topology has the owners of each partition in order, and no
// member that has left.
func TestTopology(t *testing.T) {
	f := &fake{}
	kv, _ := start(t, f)
	if _, err := kv.Topology(t.Context(), &dynamov1.TopologyRequest{}); status.Code(err) != codes.Unavailable {
		t.Errorf("a node without a layout: %v", err)
	}
	watch, err := kv.Watch(t.Context(), &dynamov1.TopologyRequest{})
	if err != nil {
		t.Fatal(err)
	}
	layout, err := ring.Form(8, 2, []ring.Member{{ID: "a", Weight: 1}, {ID: "b", Weight: 1}, {ID: "c", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	st := telemetry.ClusterStatus{Self: "a", Cluster: 77, Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}}
	for _, m := range []struct {
		id     id.Node
		state  core.State
		status core.Status
	}{{"a", core.Active, core.NoStatus}, {"b", core.Active, core.Suspected}, {"gone", core.Left, core.NoStatus}, {"c", core.Active, core.Dead}} {
		st.Members = append(st.Members, telemetry.MemberStatus{
			ID: m.id, Addr: string(m.id) + ":1", Zone: "z", State: m.state, Status: m.status,
		})
	}
	f.change(st)
	f.change(st) // no change for clients
	st.Members = append(st.Members[:3:3], st.Members[3])
	st.Members[3].Status = core.Alive
	topology, err := watch.Recv()
	if err != nil {
		t.Fatal(err)
	}
	f.change(st)
	again, err := watch.Recv()
	if err != nil {
		t.Fatal(err)
	}
	if topology.Cluster != 77 || topology.Layout != 1 || topology.Partitions != 8 || topology.Replicas != 2 || topology.Width != 2 || len(topology.Nodes) != 3 {
		t.Fatalf("the topology is %v", topology)
	}
	healths := []dynamov1.NodeHealth{
		dynamov1.NodeHealth_NODE_HEALTH_ALIVE, dynamov1.NodeHealth_NODE_HEALTH_SUSPECTED, dynamov1.NodeHealth_NODE_HEALTH_DEAD,
	}
	for i, n := range topology.Nodes {
		if n.Id != string("abc"[i]) || n.Address != n.Id+":1" || n.Zone != "z" || n.Health != healths[i] {
			t.Errorf("node %d is %v", i, n)
		}
	}
	for p := range 8 {
		for i, owner := range layout.Owners(ring.Partition(p)) {
			if got := topology.Nodes[topology.Owners[p*2+i]].Id; got != string(owner) {
				t.Errorf("owner %d of partition %d is %s, want %s", i, p, got, owner)
			}
		}
	}
	if again.Nodes[2].Health != dynamov1.NodeHealth_NODE_HEALTH_ALIVE {
		t.Errorf("the changed topology is %v", again)
	}
	single, err := kv.Topology(t.Context(), &dynamov1.TopologyRequest{})
	if err != nil || fmt.Sprint(single) != fmt.Sprint(again) {
		t.Errorf("%v, %v", single, err)
	}
}

// TestDatacentresInTopology checks which datacentre each node of a divided cluster serves, as nodes of two
// datacentres see it. ap still waits for enough nodes, and uses the copies of eu.
func TestDatacentresInTopology(t *testing.T) {
	members := []core.Member{{ID: "ap1", Datacentre: "ap"}, {ID: "eu1", Datacentre: "eu"}, {ID: "us1", Datacentre: "us", HomeID: "us"}}
	for _, test := range []struct {
		self, home string
		want       []string
	}{
		{"eu1", "eu", []string{"eu", "eu", "us"}},
		{"ap1", "eu", []string{"eu", "eu", "us"}},
		{"us1", "us", []string{"ap", "eu", "us"}}, // it need not know where ap1 gets its copies
		{"eu1", "", []string{"", "", ""}},
	} {
		layout, err := ring.Form(1, 1, []ring.Member{{ID: id.Node(test.self), Weight: 1}})
		if err != nil {
			t.Fatal(err)
		}
		st := telemetry.ClusterStatus{Self: id.Node(test.self), Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}}
		st.Decisions.Home = test.home
		for _, m := range members {
			if test.home == "" {
				m.HomeID = ""
			}
			st.Members = append(st.Members, telemetry.MemberStatus{Member: m})
		}
		got := topologyOf(st)
		if got.Datacentre != test.home {
			t.Errorf("%s sends a topology of %q; want %q", test.self, got.Datacentre, test.home)
		}
		for i, n := range got.Nodes {
			if n.Datacentre != test.want[i] {
				t.Errorf("%s says that %s serves %q; want %q", test.self, n.Id, n.Datacentre, test.want[i])
			}
		}
	}
}

// TestSameTopology checks that sameTopology detects each change of the topology, and
// ignores changes that are frequent under load.
func TestSameTopology(t *testing.T) {
	members := []ring.Member{{ID: "a", Weight: 1}, {ID: "b", Weight: 1}, {ID: "c", Weight: 1}}
	layout, err := ring.Form(8, 2, members[:2])
	if err != nil {
		t.Fatal(err)
	}
	next, err := ring.Form(8, 2, members)
	if err != nil {
		t.Fatal(err)
	}
	base := func() telemetry.ClusterStatus {
		st := telemetry.ClusterStatus{Self: "a", Cluster: 77, Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}}
		for _, m := range members {
			st.Members = append(st.Members, telemetry.MemberStatus{
				ID: m.ID, Addr: string(m.ID) + ":1", Zone: "z", State: core.Active, Status: core.Alive,
			})
		}
		return st
	}
	for name, c := range map[string]struct {
		same   bool
		change func(st *telemetry.ClusterStatus)
	}{
		"nothing":         {true, func(*telemetry.ClusterStatus) {}},
		"latencies":       {true, func(st *telemetry.ClusterStatus) { st.Members[1].P99 = time.Second }},
		"a heartbeat":     {true, func(st *telemetry.ClusterStatus) { st.Members[1].Heartbeat++ }},
		"copying":         {true, func(st *telemetry.ClusterStatus) { st.Pulls, st.UnownedPartitions = 3, 4 }},
		"leaving":         {true, func(st *telemetry.ClusterStatus) { st.Members[1].State = core.Leaving }},
		"an address":      {false, func(st *telemetry.ClusterStatus) { st.Members[1].Addr = "b:2" }},
		"a zone":          {false, func(st *telemetry.ClusterStatus) { st.Members[1].Zone = "y" }},
		"a datacentre":    {false, func(st *telemetry.ClusterStatus) { st.Members[1].Datacentre = "eu" }},
		"a division":      {false, func(st *telemetry.ClusterStatus) { st.Decisions.Home = "eu" }},
		"a move":          {false, func(st *telemetry.ClusterStatus) { st.Members[1].HomeID = "us" }},
		"a health":        {false, func(st *telemetry.ClusterStatus) { st.Members[1].Status = core.Suspected }},
		"left":            {false, func(st *telemetry.ClusterStatus) { st.Members[1].State = core.Left }},
		"one member less": {false, func(st *telemetry.ClusterStatus) { st.Members = st.Members[:2] }},
		"another cluster": {false, func(st *telemetry.ClusterStatus) { st.Cluster++ }},
		"another layout":  {false, func(st *telemetry.ClusterStatus) { st.Layouts.Live = []*ring.Layout{next} }},
		"a second layout": {false, func(st *telemetry.ClusterStatus) { st.Layouts.Live = []*ring.Layout{next, layout} }},
		"a phase": {false, func(st *telemetry.ClusterStatus) {
			st.Layouts.Live, st.Layouts.Phase = []*ring.Layout{layout, next}, core.PhaseMoved
		}},
	} {
		a, b := base(), base()
		if name == "a phase" {
			a.Layouts.Live = []*ring.Layout{layout, next}
		}
		c.change(&b)
		if sameTopology(&a, &b) != c.same {
			t.Errorf("%s: sameTopology returns %v", name, !c.same)
		}
		if equal := fmt.Sprint(topologyOf(a)) == fmt.Sprint(topologyOf(b)); c.same && !equal {
			t.Errorf("%s changes the topology, but sameTopology returns true", name)
		}
	}
}
