//go:build tier3

package cluster

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// The names are those of the release "kv" of the chart in the namespace "db".
const (
	podPeers   = "kv-nodes.db.svc"
	podDomain  = ".cluster.local."
	podDomains = "db.svc.cluster.local svc.cluster.local cluster.local"
	podExpect  = 3
	podHosts   = 6 // more than pods, so that each start gets another address
	// namesKept is how long DNS caches have the old addresses after an outage of all pods.
	namesKept = 2 * time.Second
	// A pod gets no more requests after unreadyAfter probes in a row have failed, as in the chart.
	// The probes are ten times as frequent.
	probePeriod  = 200 * time.Millisecond
	unreadyAfter = 2
)

// pods is what nodes notice of Kubernetes: pods with the arguments of the chart deploy/kubernetes,
// which get another IP address at each start; a DNS server for their names; probes; and a Service
// that leads clients to the pods that are ready.
type pods struct {
	t       *testing.T
	net     *network
	rng     *rand.Rand
	http    *http.Client
	dir     string
	args    []string // of the chart
	service balanced

	mu      sync.Mutex
	running []*pod         // in the order of their start
	last    map[string]int // host of the latest start, by ID
	// cached has the pods that the DNS server knows until cachedUntil. After that it knows those that
	// run.
	cached      []*pod
	cachedUntil time.Time
}

// pod is one run of a node.
type pod struct {
	*process
	host   int
	ending atomic.Bool   // it was told to end, or killed
	probed chan struct{} // closed when the probes have ended
	ready  bool          // guarded by pods.mu
}

func newPods(t *testing.T) *pods {
	t.Helper()
	t.Parallel()
	seed := *tier3Seed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("seed %d", seed)
	o := &pods{
		t: t, net: newNetwork(t, podHosts), rng: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(), args: chartArgs(t), last: make(map[string]int),
	}
	for host := range podHosts {
		o.unplug(host)
	}
	o.http = o.net.client()
	o.net.serveNames(podDomains, o.lookup)
	return o
}

// unplug drops all packets to a host without a pod, because nobody answers at such an address.
func (o *pods) unplug(host int) {
	o.t.Helper()
	o.net.ip(o.net.router, "rule", "add", "to", hostAddr(host), "blackhole")
}

// chartArgs returns the arguments of the program in the chart, with settings.insecure.
func chartArgs(t *testing.T) []string {
	t.Helper()
	chart, err := os.ReadFile(filepath.Join("..", "..", "deploy", "kubernetes", "templates", "statefulset.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(chart), " args:\n")
	list, _, found := strings.Cut(rest, " env:\n")
	if !found {
		t.Fatal("the chart has no arguments")
	}
	list, _, _ = strings.Cut(list, "{{- if $clusterSecret }}") // these pods are open; package pods tests the secret
	list = strings.NewReplacer(`{{ include "dynamo.peers" . }}`, podPeers, "$(EXPECT)", fmt.Sprint(podExpect)).Replace(list)
	var args []string
	for line := range strings.Lines(list) {
		if arg, ok := strings.CutPrefix(strings.TrimSpace(line), "- "); ok {
			args = append(args, arg)
		}
	}
	return args
}

// keepNames lets the DNS server give the present addresses for a while longer.
func (o *pods) keepNames() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cached, o.cachedUntil = slices.Clone(o.running), time.Now().Add(namesKept)
}

// lookup returns the addresses of the pods with a name. Pods have names also while they are not
// ready.
func (o *pods) lookup(name string) (found [][4]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	known := o.running
	if time.Now().Before(o.cachedUntil) {
		known = o.cached
	}
	for _, p := range known {
		if name == podPeers+podDomain || name == p.ID+"."+podPeers+podDomain {
			found = append(found, netip.MustParseAddr(hostAddr(p.host)).As4())
		}
	}
	rand.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
	return found
}

func podID(number int) string { return fmt.Sprint("kv-", number) }

// pod returns the running pod with a number.
func (o *pods) pod(number int) *pod {
	o.t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	i := slices.IndexFunc(o.running, func(p *pod) bool { return p.ID == podID(number) })
	if i < 0 {
		o.t.Fatalf("%s does not run", podID(number))
	}
	return o.running[i]
}

// start starts a pod with its old disk, if it has one, and a random address that no pod has.
func (o *pods) start(number int) {
	o.t.Helper()
	id := podID(number)
	args := make([]string, 0, len(o.args))
	for _, arg := range o.args {
		args = append(args, strings.NewReplacer("$(POD_NAME)", id, "/data", filepath.Join(o.dir, id)).Replace(arg))
	}
	args = append(args, "--gossip-interval=200ms", "--layout-delay=500ms", "--anti-entropy-interval=2s", "--partitions=64",
		"--insecure", "--stop-delay=2s", "--log-level=info", "--request-timeout="+patientRequest.String())

	p := &pod{process: &process{t: o.t, http: o.http}, probed: make(chan struct{})}
	p.ID, p.Program, p.Args = id, mustBinary(o.t), args
	o.mu.Lock()
	p.host = o.chooseHost(id)
	p.Addr, p.Spawn = hostAddr(p.host)+":7171", o.net.hosts[p.host].start
	o.running = append(o.running, p)
	o.mu.Unlock()

	o.net.ip(o.net.router, "rule", "del", "to", hostAddr(p.host), "blackhole")
	if err := p.Start(o.t.Context(), ":7171"); err != nil {
		o.t.Fatal(err)
	}
	go o.probe(p)
	o.t.Cleanup(func() {
		p.ending.Store(true)
		p.end()
		<-p.probed
	})
}

// chooseHost returns a host without a pod, and not the one that the pod had before.
func (o *pods) chooseHost(id string) int {
	var free []int
	for host := range podHosts {
		taken := slices.ContainsFunc(o.running, func(p *pod) bool { return p.host == host })
		if last, ok := o.last[id]; !taken && (!ok || last != host) {
			free = append(free, host)
		}
	}
	host := free[o.rng.IntN(len(free))]
	o.last[id] = host
	return host
}

// kill kills a pod, and stop lets it end as Kubernetes does.
func (o *pods) kill(number int) { p := o.pod(number); o.end(p, p.kill) }
func (o *pods) stop(number int) { p := o.pod(number); o.end(p, p.stop) }

func (o *pods) end(p *pod, how func()) {
	p.ending.Store(true)
	how()
	<-p.probed
	o.mu.Lock()
	o.running = slices.DeleteFunc(o.running, func(other *pod) bool { return other == p })
	o.mu.Unlock()
	o.unplug(p.host)
}

// probe asks a pod whether it is alive and whether it is ready, as its kubelet does, until it ends.
// It is alive all the time.
func (o *pods) probe(p *pod) {
	defer close(p.probed)
	defer o.setReady(p, false)
	monitor := &process{t: o.t, Addr: hostAddr(p.host) + ":9090", http: o.http}
	tick := time.NewTicker(probePeriod)
	defer tick.Stop()
	for refusals := 0; ; {
		live, err := monitor.request(patientRequest, http.MethodGet, "/live", nil, nil)
		if err != nil && (p.ending.Load() || o.t.Context().Err() != nil) {
			return
		}
		if err != nil || live.Status != http.StatusOK {
			o.t.Errorf("%s is not alive: %d %s, %v", p.ID, live.Status, live.Body, err)
			return
		}
		health, err := monitor.request(patientRequest, http.MethodGet, "/health?peers=1", nil, nil)
		if err == nil && health.Status == http.StatusOK {
			refusals = 0
			o.setReady(p, true)
		} else if refusals++; refusals == unreadyAfter {
			o.setReady(p, false)
		}
		<-tick.C
	}
}

// setReady adds a pod to the Service, or removes it.
func (o *pods) setReady(p *pod, ready bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	p.ready = ready
	var serving []*process
	for _, p := range o.running {
		if p.ready {
			serving = append(serving, p.process)
		}
	}
	if len(serving) > 0 {
		o.service.use(serving...)
	}
}

// exec runs a command of dynamo in a pod that is ready, as 'kubectl exec statefulset/kv' does.
func (o *pods) exec(args ...string) {
	o.t.Helper()
	path := mustBinary(o.t)
	o.mu.Lock()
	i := slices.IndexFunc(o.running, func(p *pod) bool { return p.ready })
	if i < 0 {
		o.mu.Unlock()
		o.t.Fatal("no pod is ready")
	}
	p := o.running[i]
	o.mu.Unlock()
	ctx, cancel := context.WithTimeout(o.t.Context(), patience)
	defer cancel()
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = append(os.Environ(), "DYNAMO_ADDR="+p.ID+"."+podPeers+":7171")
	cmd.Stdout, cmd.Stderr = &out, &out
	began := time.Now()
	err := o.net.hosts[p.host].start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		o.t.Fatalf("dynamo %s in %s: %v: %s", strings.Join(args, " "), p.ID, err, out.Bytes())
	}
	o.t.Logf("dynamo %s in %s, %v: %s", strings.Join(args, " "), p.ID, time.Since(began).Round(time.Millisecond), bytes.TrimSpace(out.Bytes()))
}

// awaitCluster waits until all pods serve as members of one cluster, each with partitions, and
// returns the name of the cluster.
func (o *pods) awaitCluster(size int) (cluster string) {
	o.t.Helper()
	for i := range size {
		p := o.pod(i)
		until(o.t, fmt.Sprintf("%s to serve in a cluster of %d", p.ID, size), func() error {
			s, err := p.status()
			if err == nil {
				err = testclient.Unsettled(&s, size)
			}
			if err != nil {
				return err
			}
			if s.Reachable != size-1 || s.UnownedPartitions > 0 || len(s.Hints.Pending) > 0 {
				return fmt.Errorf("it reaches %d others, and has hints for %v and keys in %d partitions that it does not own",
					s.Reachable, s.Hints.Pending, s.UnownedPartitions)
			}
			for _, m := range s.Members {
				if m.State != "active" {
					return fmt.Errorf("%s is %s", m.ID, m.State)
				}
			}
			if cluster == "" {
				cluster = s.Cluster
			}
			if s.Cluster != cluster {
				o.t.Fatalf("%s is in cluster %s, and kv-0 in %s", p.ID, s.Cluster, cluster)
			}
			return nil
		})
	}
	until(o.t, "all pods to be ready", func() error {
		o.mu.Lock()
		defer o.mu.Unlock()
		for _, p := range o.running {
			if !p.ready {
				return fmt.Errorf("%s is not ready", p.ID)
			}
		}
		return nil
	})
	return cluster
}

const podKeys = 200

func podKey(i int) string { return fmt.Sprint("key-", i) }

// write writes all keys through all pods that are ready.
func (o *pods) write(value string) {
	o.t.Helper()
	each(o.t, podKeys, func(i int) error { return o.service.put(podKey(i), value+podKey(i)) })
}

// delete deletes the first keys.
func (o *pods) delete(keys int) {
	o.t.Helper()
	each(o.t, keys, func(i int) error {
		p := o.service.pick()
		a, err := p.do(http.MethodDelete, "/v1/kv/"+podKey(i)+"?overwrite=true&quorum=strict&w=3", nil)
		if err == nil && a.Status != http.StatusNoContent {
			err = fmt.Errorf("%s answers %d %s", p.ID, a.Status, a.Body)
		}
		return err
	})
}

// check reads all keys. The first ones were deleted.
func (o *pods) check(deleted int, value string) {
	o.t.Helper()
	each(o.t, podKeys, func(i int) error {
		p := o.service.pick()
		code, body, _, err := p.get(podKey(i), "?quorum=strict")
		if err == nil && (i < deleted && code != http.StatusNotFound || i >= deleted && (code != http.StatusOK || body != value+podKey(i))) {
			err = fmt.Errorf("%s answers %d %.100s", p.ID, code, body)
		}
		return err
	})
}

// TestTier3Pods does what docs/kubernetes.md describes: the installation, scaling up and
// down, and a rolling restart. Clients work meanwhile, and no request fails.
func TestTier3Pods(t *testing.T) {
	o := newPods(t)
	cluster := o.install()
	o.write("one-")
	o.restartAll()
	if again := o.awaitCluster(podExpect); again != cluster {
		t.Fatalf("the cluster is %s after the outage, and was %s", again, cluster)
	}
	o.check(0, "one-")

	load := startSteady(t, 100, &o.service)
	for _, more := range o.rng.Perm(2) {
		o.start(podExpect + more)
	}
	o.awaitCluster(5)
	for number := range 5 {
		o.exec("status", "--may-stop", podID(number), "--wait")
		o.stop(number)
		o.start(number)
	}
	o.awaitCluster(5)

	o.write("two-")
	o.exec("leave", podID(4), "--wait")
	o.stop(4)
	o.awaitCluster(4)
	const deleted = podKeys / 2
	o.delete(deleted)
	o.start(4) // with its old disk
	o.awaitCluster(5)
	if old, err := filepath.Glob(filepath.Join(o.dir, podID(4), "aside-*")); err != nil || len(old) == 0 {
		t.Errorf("a node that has left does not set its old data aside: %v", err)
	}
	load.end()
	o.check(deleted, "two-")
}

// install starts the first pods in a random order. One of them is killed when it and another one
// wait for the third.
func (o *pods) install() (cluster string) {
	o.t.Helper()
	order := o.rng.Perm(podExpect)
	for _, number := range order[:2] {
		o.start(number)
	}
	for _, number := range order[:2] {
		p := o.pod(number)
		until(o.t, p.ID+" to hear another new node", func() error {
			s, err := p.status()
			if err != nil {
				return err
			}
			return unless(strings.Contains(s.WaitsFor, "it has found only"), "it waits for %q", s.WaitsFor)
		})
	}
	killed := order[o.rng.IntN(2)]
	o.kill(killed)
	for _, i := range o.rng.Perm(2) {
		o.start([]int{killed, order[2]}[i])
	}
	return o.awaitCluster(podExpect)
}

// restartAll kills all pods and starts them again. For a while their names lead to the old
// addresses, which other pods may have by then.
func (o *pods) restartAll() {
	o.t.Helper()
	o.keepNames()
	for number := range podExpect {
		o.kill(number)
	}
	for _, number := range o.rng.Perm(podExpect) {
		o.start(number)
	}
}
