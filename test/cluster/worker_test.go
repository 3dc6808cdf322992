//go:build long

package cluster

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/grpcstream"
	"github.com/dynamo-kv/dynamo/internal/osutil/self"
)

// nodeEnv makes the test program run a node for a benchmark. Its value is a workerSpec as JSON.
const nodeEnv = "DYNAMO_BENCH_NODE"

// benchKeys is the number of keys that the callers share.
const benchKeys = 10_000

// workerSpec configures a worker.
type workerSpec struct {
	ID, Engine, Seed string
	Partitions       int  // 0: the default
	Unlimited        bool // background work has no limit
}

// job is a line of JSON to a worker. The worker answers each with a jobReport.
type job struct {
	Op           string // "ready", "put", "get", "fill", "usage", "echo", "bare-http", "profile"
	Callers, Ops int
	ValueBytes   int
	Peer         string // "echo": address for replies; "profile": output folder, or empty to end the profile
}

type jobReport struct {
	Addr    string // address of the node in the first report, and of the new server for "echo" and "bare-http"
	CPU     time.Duration
	Mallocs uint64
	P50     time.Duration // median latency of an operation
	RSS     int64         // resident memory in bytes
	Failed  string        // error of the job, or empty
}

// workerMain runs a node and executes jobs until in ends. startWorker starts it as a process.
func workerMain(spec string, in io.Reader, out io.Writer) error {
	var s workerSpec
	if err := json.Unmarshal([]byte(spec), &s); err != nil {
		return err
	}
	cfg := config()
	cfg.StorageEngine, cfg.Partitions = s.Engine, cmp.Or(s.Partitions, cfg.Partitions)
	cfg.Admission.Enabled = !s.Unlimited
	cfg.GossipInterval, cfg.LayoutDelay = 200*time.Millisecond, 200*time.Millisecond
	if s.Seed != "" {
		cfg.Seeds = []string{s.Seed}
	}
	node, err := dynamo.NewNode(s.ID, "127.0.0.1:0", cfg)
	if err != nil {
		return err
	}
	if err := node.Start(); err != nil {
		return err
	}
	defer func() { _ = node.Stop() }()
	reports := json.NewEncoder(out)
	if err := reports.Encode(jobReport{Addr: node.Addr()}); err != nil {
		return err
	}
	jobs := json.NewDecoder(in)
	for {
		var j job
		if err := jobs.Decode(&j); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		r := j.run(node)
		r.CPU, r.Mallocs = usage()
		r.RSS = residentBytes()
		if err := reports.Encode(r); err != nil {
			return err
		}
	}
}

// usage returns the CPU time and the allocations of this process since its start.
func usage() (cpu time.Duration, mallocs uint64) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return self.CPU(), m.Mallocs
}

func (j *job) run(node *dynamo.Node) (r jobReport) {
	var err error
	ctx := context.Background()
	value := make([]byte, j.ValueBytes)
	switch j.Op {
	case "usage":
	case "ready":
		err = node.Ready(ctx)
	case "echo":
		r.Addr, err = echo(j.Peer)
	case "bare-http":
		r.Addr, err = bareHTTP(value)
	case "profile":
		err = profile(j.Peer, node.ID())
	case "put":
		r.P50, err = callers(j.Callers, j.Ops, func(key string) error {
			_, err := node.Put(ctx, key, value, nil, dynamo.Overwrite())
			return err
		})
	case "fill": // with keys and values of its own, which do not compress
		var next atomic.Int64
		r.P50, err = callers(j.Callers, j.Ops, func(string) error {
			value := make([]byte, j.ValueBytes)
			_, _ = rand.Read(value) // never fails
			_, err := node.Put(ctx, listedBenchKey(node.ID(), next.Add(1)), value, nil)
			return err
		})
	case "get":
		r.P50, err = callers(j.Callers, j.Ops, func(key string) error {
			_, err := node.Get(ctx, key)
			return err
		})
	default:
		err = fmt.Errorf("unknown job %q", j.Op)
	}
	if err != nil {
		r.Failed = err.Error()
	}
	return r
}

// callers executes ops operations with n concurrent callers and returns their median latency.
func callers(n, ops int, do func(key string) error) (p50 time.Duration, err error) {
	var next atomic.Int64
	errs := make([]error, n)
	took := make([][]time.Duration, n)
	var wg sync.WaitGroup
	for caller := range n {
		wg.Go(func() {
			took[caller] = make([]time.Duration, 0, 2*ops/n)
			for i := next.Add(1); i <= int64(ops) && errs[caller] == nil; i = next.Add(1) {
				began := time.Now()
				errs[caller] = do(benchKey(int(i)))
				took[caller] = append(took[caller], time.Since(began))
			}
		})
	}
	wg.Wait()
	all := slices.Concat(took...)
	if len(all) == 0 {
		return 0, errors.Join(errs...)
	}
	slices.Sort(all)
	return all[len(all)/2], errors.Join(errs...)
}

// allBenchKeys has the keys, so that operations do not need to format them.
var allBenchKeys = func() (keys [benchKeys]string) {
	for i := range keys {
		keys[i] = fmt.Sprint("key-", i)
	}
	return keys
}()

func benchKey(i int) string { return allBenchKeys[i%benchKeys] }

// echoer sends and answers requests over a stream without a database.
type echoer struct {
	streams *transport.Transport
	server  *grpcstream.Server
	peer    string // address for replies
	mono    func() time.Duration
	replied chan struct{} // signals replies to own requests
}

func newEchoer(self id.Node) (*echoer, string, error) {
	began := time.Now()
	e := &echoer{mono: func() time.Duration { return time.Since(began) }, replied: make(chan struct{}, 1)}
	var err error
	if e.streams, err = transport.New(transport.Options{Self: self, Handler: e, Mono: e.mono, Carrier: grpcstream.Carrier()}); err != nil {
		return nil, "", err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0") //nolint:noctx // it does not block
	if err != nil {
		return nil, "", err
	}
	e.server = grpcstream.NewServer(e.streams)
	go func() { _ = e.server.Serve(l) }() // ends when the server is closed
	return e, l.Addr().String(), nil
}

// echo starts an echoer that answers the requests of a peer.
func echo(peer string) (addr string, err error) {
	e, addr, err := newEchoer("far")
	if err == nil {
		e.peer = peer
	}
	return addr, err
}

func (e *echoer) Deliver(in *core.Envelope) {
	if in.Reply {
		e.replied <- struct{}{}
		return
	}
	e.streams.Send(e.peer, &core.Envelope{
		From: in.To, To: in.From, Cluster: in.Cluster, Req: in.Req, Reply: true, Partition: in.Partition,
		Deadline: e.mono() + time.Minute, Msg: &core.Applied{},
	})
}

func (*echoer) Process() {}

func (e *echoer) SendFailed(*core.Envelope) {}

// ask sends a value to a peer and waits for its reply.
func (e *echoer) ask(peer string, set version.Siblings) error {
	sent := e.streams.Send(peer, &core.Envelope{
		From: "near", To: "far", Cluster: 1, Req: 1, Deadline: e.mono() + time.Minute,
		Msg: &core.Apply{Key: core.NewKey("a key of usual length"), Set: set},
	})
	if !sent {
		return errors.New("the queue is full")
	}
	<-e.replied
	return nil
}

// worker is a node in a process of its own, as a benchmark sees it.
type worker struct {
	b    *testing.B
	in   *json.Encoder
	out  *json.Decoder
	addr string
}

// startThreeWorkers starts three nodes like spec.
func startThreeWorkers(b *testing.B, spec workerSpec) (workers []*worker) {
	b.Helper()
	for _, spec.ID = range []string{"n1", "n2", "n3"} {
		workers = append(workers, startWorker(b, spec))
		spec.Seed = workers[0].addr
	}
	for _, w := range workers {
		w.do(job{Op: "ready"})
	}
	return workers
}

// startWorkers starts three nodes and writes all keys.
func startWorkers(b *testing.B, engine string, valueBytes int) []*worker {
	b.Helper()
	workers := startThreeWorkers(b, workerSpec{Engine: engine})
	workers[0].do(job{Op: "put", Callers: 64, Ops: benchKeys, ValueBytes: valueBytes})
	return workers
}

func startWorker(b *testing.B, s workerSpec) *worker {
	b.Helper()
	spec, err := json.Marshal(s)
	if err != nil {
		b.Fatal(err)
	}
	cmd := exec.Command(os.Args[0]) //nolint:gosec,noctx // this program; it ends with its input
	cmd.Dir = b.TempDir()
	cmd.Env = append(os.Environ(), nodeEnv+"="+string(spec))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = in.Close() // ends the worker
		if err := cmd.Wait(); err != nil {
			b.Errorf("node %s: %v", s.ID, err)
		}
	})
	w := &worker{b: b, in: json.NewEncoder(in), out: json.NewDecoder(bufio.NewReader(out))}
	w.addr = w.end().Addr
	return w
}

// begin sends a job to the worker, and end waits for its report.
func (w *worker) begin(j job) {
	w.b.Helper()
	if err := w.in.Encode(j); err != nil {
		w.b.Fatal(err)
	}
}

func (w *worker) end() jobReport {
	w.b.Helper()
	var r jobReport
	if err := w.out.Decode(&r); err != nil {
		w.b.Fatal(err)
	}
	if r.Failed != "" {
		w.b.Fatal(r.Failed)
	}
	return r
}

func (w *worker) do(j job) jobReport {
	w.b.Helper()
	w.begin(j)
	return w.end()
}

// profileEnv names a folder for CPU profiles of the workers, with a file for each node and
// measurement.
const profileEnv = "DYNAMO_BENCH_PROFILES"

// profile starts a CPU profile in a folder, or ends it if folder is empty.
func profile(folder, node string) error {
	if folder == "" {
		pprof.StopCPUProfile()
		return nil
	}
	f, err := os.CreateTemp(folder, node+"-*.pprof")
	if err != nil {
		return err
	}
	return pprof.StartCPUProfile(f)
}

// measureCPU returns the CPU time of the workers' processes during work, including callers in
// these processes.
func measureCPU(workers []*worker, work func()) (cpu time.Duration) {
	if root := os.Getenv(profileEnv); root != "" {
		name := workers[0].b.Name()
		folder := filepath.Join(root, strings.ReplaceAll(name, "/", "_"))
		if err := os.MkdirAll(folder, 0o755); err != nil {
			workers[0].b.Fatal(err)
		}
		for _, w := range workers {
			w.do(job{Op: "profile", Peer: folder})
			defer w.do(job{Op: "profile"})
		}
	}
	for _, w := range workers {
		cpu -= w.do(job{Op: "usage"}).CPU
	}
	work()
	for _, w := range workers {
		cpu += w.do(job{Op: "usage"}).CPU
	}
	return cpu
}
