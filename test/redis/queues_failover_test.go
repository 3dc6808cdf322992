package redis

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

var comparesQueues = flag.Bool("queues.failover", false, "run TestQueuesUnderFaults, which takes a quarter of an hour")

const (
	queueFaults  = 10
	jobsPerFault = 500
	jobInterval  = 10 * time.Millisecond
	faultLength  = 4 * time.Second
)

// sentinelServers are three servers, each of which is also a sentinel. A fault returns the function that ends it.
type sentinelServers interface {
	sentinels() []string
	// awaitMaster waits until all servers work, and returns the index of the master.
	awaitMaster(t *testing.T) int
	kill(t *testing.T, i int) (end func())
	freeze(t *testing.T, i int) (end func())
	cut(t *testing.T, i int) (end func())
}

// TestQueuesUnderFaults adds jobs while the master is killed, frozen and cut off in turns, and logs what becomes of them.
func TestQueuesUnderFaults(t *testing.T) {
	if !*comparesQueues {
		t.Skip("run make queues-failover")
	}
	logging.Disable()
	for _, file := range []string{"bullmq.js", "celery_jobs.py"} {
		t.Run(file+"/Redis", func(t *testing.T) { runQueueFaults(t, file, startRedisMachines(t)) })
		t.Run(file+"/cluster", func(t *testing.T) {
			c := &sentinelCluster{name: "mymaster"}
			c.start(t)
			awaitGuardedKeys(t, c.nodes)
			lost, allowed := runQueueFaults(t, file, c), 0
			if file == "celery_jobs.py" {
				allowed = queueFaults // its worker has one pop in flight, of which no copy exists
			}
			if lost > allowed {
				t.Errorf("%d acknowledged jobs are lost; at most %d may be", lost, allowed)
			}
		})
	}
}

// runQueueFaults returns the number of acknowledged jobs that have never run.
func runQueueFaults(t *testing.T, file string, servers sentinelServers) (lost int) {
	servers.awaitMaster(t)
	q, url := newQueue(t, file), "sentinel://"+strings.Join(servers.sentinels(), ";sentinel://")
	workerExited := q.startWorker(url)
	p := &pacedProducer{producer: q.startProducer(url)}
	must(t, p.add("first"))
	await(t, "the worker runs", func() error { return q.lacks([]string{"first"}) })

	faults := []func(*testing.T, int) func(){servers.kill, servers.freeze, servers.cut}
	var pauses []string
	for round := range queueFaults {
		master := servers.awaitMaster(t)
		var adding sync.WaitGroup
		adding.Go(func() { pauses = append(pauses, fmt.Sprintf("%.1f", p.addMany(jobsPerFault).Seconds())) })
		time.Sleep(time.Second) // real time: the fault meets a busy queue
		end := faults[round%len(faults)](t, master)
		ranBefore := len(q.runs())
		time.Sleep(faultLength) // real time: the length of the fault
		end()
		ranAfter := len(q.runs())
		adding.Wait()
		t.Logf("fault %d: %d jobs had run at its beginning, and %d at its end; %d are refused so far, the latest with: %v",
			round+1, ranBefore, ranAfter, p.refused, p.refusal)
	}
	servers.awaitMaster(t)
	select {
	case <-workerExited:
		t.Error("the worker has exited")
	default:
	}

	q.startWorker(url)                                                                                      // Celery looks for abandoned jobs when a worker starts
	for before := -1; len(q.missing(p.added)) > 0 && len(q.runs()) > before; time.Sleep(20 * time.Second) { // real time: a lost job never comes
		before = len(q.runs())
	}
	repeated := 0
	for _, count := range q.runs() {
		repeated += min(1, count-1)
	}
	missing := q.missing(p.added)
	lost = len(missing)
	for _, name := range missing[:min(lost, queueFaults)] {
		// Jobs run in their order, so this number shows whether the worker was about to get the job when a fault began.
		t.Logf("%s is lost; %d jobs were acknowledged before it", name, 1+slices.Index(p.added, name))
	}
	t.Logf("acknowledged %d, refused %d, lost %d, ran twice %d; the producer's longest pause in each fault, in s: %s",
		len(p.added), p.refused, lost, repeated, strings.Join(pauses, " "))
	return lost
}

// lacks returns an error if one of some jobs has not run.
func (q *jobQueue) lacks(names []string) error {
	if missing := q.missing(names); len(missing) > 0 {
		return fmt.Errorf("the jobs %v have not run", missing)
	}
	return nil
}

// pacedProducer remembers which jobs were acknowledged.
type pacedProducer struct {
	producer
	added   []string
	refused int
	refusal error // the latest one
}

// addMany tries to add some jobs, and returns the longest time without an acknowledgement.
func (p *pacedProducer) addMany(count int) (longest time.Duration) {
	pace := time.NewTicker(jobInterval)
	defer pace.Stop()
	latest := time.Now()
	for range count {
		<-pace.C
		name := fmt.Sprint("job-", len(p.added)+p.refused)
		if err := p.add(name); err != nil {
			p.refused++
			p.refusal = err
			continue
		}
		p.added = append(p.added, name)
		longest, latest = max(longest, time.Since(latest)), time.Now()
	}
	return max(longest, time.Since(latest))
}

func (c *sentinelCluster) sentinels() []string { return c.nodes.Addrs() }

func (c *sentinelCluster) awaitMaster(t *testing.T) int {
	master := agreedMaster(t, c.sentinels())
	return slices.IndexFunc(c.nodes, func(n *procs.Node) bool { return n.Addr == master })
}

func (c *sentinelCluster) kill(t *testing.T, i int) (end func()) {
	must(t, c.nodes[i].Kill())
	return func() { restart(t, c.nodes[i]) }
}

func (c *sentinelCluster) freeze(t *testing.T, i int) (end func()) {
	must(t, c.nodes[i].Suspend())
	return func() { must(t, c.nodes[i].Resume()) }
}

func (c *sentinelCluster) cut(_ *testing.T, i int) (end func()) {
	c.network.Cut(c.nodes[i].ID)
	return c.network.Heal
}
