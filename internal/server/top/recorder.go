package top

import (
	"context"
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

const (
	// Window is the time that a report covers at most. It moves in steps of one interval.
	Window   = time.Minute
	interval = 5 * time.Second
	// pastPeriods is the number of intervals that a report has beside the present one.
	pastPeriods = int(Window/interval) - 1

	// MaxRows limits the rows of each table in a report.
	MaxRows = 100
	// DefaultRows is their number unless the client chooses one.
	DefaultRows = 10
)

// Beyond exactRequests in an interval, one in sampleEach of the requests with less than smallBytes and smallCPU counts, with that weight.
const (
	exactRequests = 2000
	sampleEach    = 16
	smallBytes    = 16 << 10
	smallCPU      = 500 * time.Microsecond
)

// Source has what a node measures anyway.
type Source interface {
	Status() telemetry.ClusterStatus
	StorageStats() storage.Stats
}

// Recorder keeps the load and the slow requests of one node. It is safe for concurrent use. A nil Recorder ignores all requests.
type Recorder struct {
	node   id.Node
	source Source
	slow   slowLog

	// These fields count the present interval.
	keys, clients table
	slowCount     atomic.Uint64
	exact         atomic.Uint64 // small requests that were counted one by one

	mu    sync.Mutex // guards the fields below, and is held while the tables are read
	began reading    // at the beginning of the present interval
	past  []period   // the oldest first; at most pastPeriods
}

// period has the counts of one interval, or of several.
type period struct {
	began         reading
	keys, clients loads
	total         Load
	slow          uint64
}

// NewRecorder returns the Recorder of a node. The caller must call Run.
func NewRecorder(node id.Node, source Source) *Recorder {
	return &Recorder{
		node: node, source: source, began: reading{at: time.Now()},
		keys: table{seed: maphash.MakeSeed()}, clients: table{seed: maphash.MakeSeed()},
	}
}

// Count adds a request to the loads of its client and of its key.
func (r *Recorder) Count(q *Request) {
	if r == nil {
		return
	}
	l := Load{Requests: 1, Bytes: uint64(len(q.Target.Name) + q.Bytes), CPU: q.estimatedCPU(), Size: q.size()}
	switch {
	case l.Bytes >= smallBytes, q.CPU >= smallCPU: // a few large requests can be the cause, and a sample would miss them
	case r.exact.Load() < exactRequests:
		r.exact.Add(1)
	case rand.N(sampleEach) == 0:
		l.Requests *= sampleEach
		l.Bytes *= sampleEach
		l.CPU *= sampleEach
	default:
		// The tables are seldom in the CPU's cache, so counting each get would take 1 % of its time.
		return
	}
	r.clients.add(Target{Name: q.Sender.id}, l)
	// The console reads a key in each database to show it, so the keys that an operator looks at would seem to be the hot ones.
	if len(q.Target.Name) > 0 && q.Sender.Interface != Console {
		r.keys.add(q.Target, l)
	}
}

// Run moves the window until ctx ends.
func (r *Recorder) Run(ctx context.Context) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.endInterval()
		case <-ctx.Done():
			return
		}
	}
}

// endInterval moves the present counts to the past.
func (r *Recorder) endInterval() {
	now := readingOf(new(r.source.Status()), new(r.source.StorageStats()))
	r.mu.Lock()
	defer r.mu.Unlock()
	keys, _ := r.keys.read(true)
	clients, total := r.clients.read(true)
	if len(r.past) == pastPeriods {
		r.past = slices.Delete(r.past, 0, 1)
	}
	r.past = append(r.past, period{began: r.began, keys: keys.trimmed(), clients: clients.trimmed(), total: total, slow: r.slowCount.Swap(0)})
	r.began = now
	r.exact.Store(0)
}

// sum returns the counts of the present interval and of up to n intervals before it.
func (r *Recorder) sum(n int) period {
	r.mu.Lock()
	defer r.mu.Unlock()
	sum := period{began: r.began, slow: r.slowCount.Load()}
	sum.keys, _ = r.keys.read(false)
	sum.clients, sum.total = r.clients.read(false)
	for _, p := range slices.Backward(r.past[max(0, len(r.past)-n):]) {
		sum.began = p.began
		sum.keys.add(p.keys)
		sum.clients.add(p.clients)
		sum.total = sum.total.plus(p.total)
		sum.slow += p.slow
	}
	return sum
}

// Report returns the report of this node alone, with all names.
func (r *Recorder) Report() *Report {
	minute := r.sum(pastPeriods)
	node := r.describeNode(&minute)
	out := &Report{
		Seconds:  seconds(min(time.Since(minute.began.at), Window)),
		Requests: node.Requests, Bytes: node.Bytes, CPU: minute.total.CPU, Nodes: []Node{node}, Slow: r.Slow(),
	}
	out.setTables(minute.keys, minute.clients, MaxRows)
	return out
}
