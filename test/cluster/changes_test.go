//go:build long

package cluster

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
)

// Tests of clusters whose nodes leave, join and are replaced while clients work. By default they
// are short. `make changes` runs them with more data.
var (
	changeKeys = flag.Int("changes.keys", 500, "number of keys of 1 KiB in the tests of changing clusters")
	changeRate = flag.Int("changes.rate", 100, "requests a second in these tests")
	changeCopy = flag.Int("changes.copy", 32<<20, "bytes a second that each node may copy; all nodes share the machine")
)

// startMembers starts a cluster that the flags above configure, and returns the arguments for more nodes.
func startMembers(t *testing.T, size int, args ...string) (nodes []*process, all []string) {
	t.Helper()
	all = append([]string{"--anti-entropy-interval", "5s", "--admission-bytes-per-second", fmt.Sprint(*changeCopy)}, args...)
	return startNodes(t, size, all...), all
}

// change sends a request that changes the cluster.
func (p *process) change(path string, query url.Values) (code int, body string) {
	p.t.Helper()
	a, err := p.do(http.MethodPost, path+"?"+query.Encode(), nil)
	if err != nil {
		p.t.Fatal(err)
	}
	return a.Status, string(a.Body)
}

// mustChange fails the test if the change is refused.
func (p *process) mustChange(path string, query url.Values) {
	p.t.Helper()
	if err := p.refuses(path, query); err != nil {
		p.t.Fatal(err)
	}
}

// refuses sends a request that changes the cluster, and returns an error if the node refuses it.
func (p *process) refuses(path string, query url.Values) error {
	p.t.Helper()
	code, body := p.change(path, query)
	return unless(code == http.StatusOK, "%s refuses %s?%s: %d %s", p.ID, path, query.Encode(), code, body)
}

// awaitMayStop waits until another node allows this one to stop.
func (p *process) awaitMayStop(other *process) {
	p.t.Helper()
	until(p.t, p.ID+" to be allowed to stop", func() error { return other.refuses("/v1/may-stop", node(p.ID)) })
}

func node(id string) url.Values { return url.Values{"node": {id}} }

// awaitState waits until the node lists a member with this state. It is empty for one that is not listed.
func (p *process) awaitState(id, want string) {
	p.t.Helper()
	until(p.t, fmt.Sprintf("%s to list %s as %q", p.ID, id, want), func() error {
		s, err := p.status()
		if err != nil {
			return err
		}
		state := ""
		for _, m := range s.Members {
			if m.ID == id {
				state = m.State
			}
		}
		return unless(state == want, "it is %q, and the layout is %s", state, s.Layout.Phase)
	})
}

// awaitLayout waits until the layout is stable and has this number of members with partitions.
func (p *process) awaitLayout(members int) {
	p.t.Helper()
	until(p.t, fmt.Sprintf("%s to have a stable layout of %d nodes", p.ID, members), func() error {
		s, err := p.status()
		if err != nil {
			return err
		}
		owners := 0
		for _, m := range s.Members {
			if m.Partitions > 0 {
				owners++
			}
		}
		return unless(owners == members && s.Layout.Phase == "stable", "it has %d nodes and is %s", owners, s.Layout.Phase)
	})
}

// moved returns how many bytes of keys and values the nodes have moved for layout changes.
func moved(nodes ...*process) (sum float64) {
	for _, p := range nodes {
		sum += p.metric("dynamo_transfer_bytes_total")
	}
	return sum
}

// TestNodesComeAndGo grows a cluster from three to five nodes and shrinks it again, under a steady
// load. No request fails, and no read is wrong. It prints the latencies and what was moved.
func TestNodesComeAndGo(t *testing.T) {
	t.Parallel()
	nodes, args := startMembers(t, 3)
	value := strings.Repeat("v", 1024)
	through := &balanced{nodes: nodes}
	each(t, *changeKeys, func(i int) error { return through.put(fmt.Sprint("key-", i), fmt.Sprint(i, value)) })
	load := startSteady(t, *changeRate, through)
	stable := make(map[int]time.Duration) // p99 while nothing changes, by the number of processes
	rest := func(running int) {
		for _, p := range nodes {
			p.awaitMetric("dynamo_leftover_partitions", 0)
		}
		load.awaitRequests(20 + *changeRate**changeKeys/10_000)
		stable[running] = load.p99()
		t.Logf("%d nodes at rest: p99 %v", running, stable[running].Round(100*time.Microsecond))
	}
	// changed compares a change with the time at rest, and what was moved with the least that had to
	// be: the partitions of the node that came or went.
	changed := func(what string, running int, took, p99 time.Duration, share, bytes float64) {
		least := share * float64(*changeKeys*(1024+10)+20*50*1000)
		t.Logf("%s in %v: p99 %v, %.1f times that at rest; %.0f MB moved, %.2f times the least",
			what, took.Round(100*time.Millisecond), p99.Round(100*time.Microsecond), float64(p99)/float64(stable[running]), bytes/1e6, bytes/least)
		if *changeKeys >= 100_000 && bytes > 1.2*least { // with few keys, the load moves more than the change
			t.Errorf("%s has moved %.2f times as much as necessary", what, bytes/least)
		}
	}
	rest(3)
	for size := 4; size <= 5; size++ {
		before, began := moved(nodes...), time.Now()
		nodes = append(nodes, startNode(t, fmt.Sprint("n", size), nodes, args...))
		nodes[0].awaitLayout(size)
		took, p99 := time.Since(began), load.p99()
		share := nodes[0].share(nodes[size-1].ID)
		rest(size)
		changed(fmt.Sprintf("%d to %d nodes", size-1, size), size, took, p99, share, moved(nodes...)-before)
	}
	for size := 5; size >= 4; size-- {
		leaving := nodes[size-1]
		share, before, began := nodes[0].share(leaving.ID), moved(nodes...), time.Now()
		nodes[0].mustChange("/v1/leave", node(leaving.ID))
		nodes[0].awaitState(leaving.ID, "left")
		changed(fmt.Sprintf("%d to %d nodes", size, size-1), size, time.Since(began), load.p99(), share, moved(nodes...)-before)
		leaving.stop()
		nodes = nodes[:size-1]
		nodes[0].awaitState(leaving.ID, "")
	}
	nodes[0].awaitLayout(3)
	load.end()
	through.use(nodes...)
	each(t, *changeKeys, func(i int) error { return through.want(fmt.Sprint("key-", i), fmt.Sprint(i, value)) })
}

// share returns how much of the data a member has: 1 if it has a copy of everything.
func (p *process) share(id string) float64 {
	p.t.Helper()
	s, err := p.status()
	if err != nil {
		p.t.Fatal(err)
	}
	for _, m := range s.Members {
		if m.ID == id {
			return float64(m.Partitions) / float64(s.Layout.Partitions)
		}
	}
	p.t.Fatalf("%s does not know %s", p.ID, id)
	return 0
}

// TestRollingRestart restarts five nodes one after the other, each when the cluster says that it may
// stop. No request over HTTP, over gRPC or through the Go client fails.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	nodes, _ := startMembers(t, 5)
	through := &balanced{nodes: nodes}
	load := startSteady(t, *changeRate, through, steadyClient{newClient(t, nodes[0], nodes[1])}, &steadyCalls{to: through, conns: make(map[string]*grpc.ClientConn)})
	for i, p := range nodes {
		other := nodes[(i+1)%len(nodes)]
		p.awaitMayStop(other)
		if code, body := nodes[(i+2)%len(nodes)].change("/v1/may-stop", node(other.ID)); code != http.StatusConflict {
			t.Errorf("%s may stop at the same time as %s: %d %s", other.ID, p.ID, code, body)
		}
		through.use(slices.Concat(nodes[:i], nodes[i+1:])...) // a load balancer would see /health
		p.stop()
		p.restart()
		p.awaitMembers(5)
		through.use(nodes...)
	}
	load.end()
}

// TestKillsDuringLeave kills the leaving node, a node that others copy from, and the node that got the
// command, each in the middle. The change ends when they are back, or is cancelled.
func TestKillsDuringLeave(t *testing.T) {
	t.Parallel()
	const data, rate = 5_000_000, 2 << 20 // so that copying takes a moment
	nodes, _ := startMembers(t, 5, "--admission-bytes-per-second", fmt.Sprint(min(rate, *changeCopy)))
	value := strings.Repeat("v", max(1024, data / *changeKeys))
	through := &balanced{nodes: nodes}
	each(t, *changeKeys, func(i int) error { return through.put(fmt.Sprint("key-", i), fmt.Sprint(i, value)) })
	check := func(nodes ...*process) {
		t.Helper()
		through.use(nodes...)
		each(t, *changeKeys, func(i int) error { return through.want(fmt.Sprint("key-", i), fmt.Sprint(i, value)) })
	}
	nodes[0].mustChange("/v1/leave", node("n5"))
	nodes[0].kill() // it got the command
	nodes[4].kill() // it leaves
	nodes[0].restart()
	nodes[4].restart()
	nodes[1].awaitState("n5", "left")
	nodes[4].stop()
	for _, p := range nodes[:4] {
		p.awaitLayout(4)
	}
	check(nodes[:4]...)

	nodes[1].mustChange("/v1/leave", node("n4"))
	nodes[0].kill() // others copy from it, and it copies from others
	cancel := func() {
		code, body := nodes[1].change("/v1/layout/cancel", nil)
		if code != http.StatusOK && !strings.Contains(body, "nothing to cancel") {
			t.Errorf("cancel: %d %s", code, body)
		}
	}
	cancel()
	until(t, "the layout to be stable", func() error {
		s, err := nodes[1].status()
		if err != nil {
			return err
		}
		if s.Layout.Phase == "copying" { // a node may have planned it while the others decided that n4 stays
			cancel()
		}
		return unless(s.Layout.Phase == "stable", "it is %s, with %+v", s.Layout.Phase, s.Transition)
	})
	check(nodes[1:4]...)
}

// TestLostNode removes a node that is lost, and replaces another one by a spare node.
func TestLostNode(t *testing.T) {
	t.Parallel()
	nodes, args := startMembers(t, 4)
	through := &balanced{nodes: nodes}
	each(t, 200, func(i int) error { return through.put(fmt.Sprint("key-", i), fmt.Sprint(i)) })
	if code, body := nodes[0].change("/v1/remove", node("n4")); code != http.StatusConflict {
		t.Errorf("a node that is alive is removed: %d %s", code, body)
	}
	nodes[3].kill()
	until(t, "n4 to be removed", func() error { return nodes[0].refuses("/v1/remove", node("n4")) })
	awaitSettled(nodes[:3])

	spare := startNode(t, "n9", nodes[:2], append(args, "--spare")...)
	nodes[0].awaitState("n9", "spare")
	nodes[0].mustChange("/v1/replace", url.Values{"node": {"n3"}, "with": {"n9"}})
	for _, p := range []*process{nodes[0], nodes[1], spare} { // until then their reads need n3
		p.awaitState("n3", "left")
	}
	nodes[2].stop()
	each(t, 200, func(i int) error {
		code, body, _, err := []*process{nodes[0], nodes[1], spare}[i%3].get(fmt.Sprint("key-", i), "?r=3")
		if err == nil && (code != http.StatusOK || body != fmt.Sprint(i)) {
			err = fmt.Errorf("%d %s", code, body)
		}
		return err
	})
	nodes[3].restart() // with its old disk, which it sets aside
	nodes[3].awaitMembers(4)
	aside, err := filepath.Glob(filepath.Join(nodes[3].data, "aside-*-"+durableEngine()))
	if err != nil || len(aside) != 1 {
		t.Errorf("the old data is in %v: %v", aside, err)
	}
	var shown struct{ Version uint64 }
	if a, err := nodes[3].do(http.MethodGet, "/v1/layout", nil); err != nil || json.Unmarshal(a.Body, &shown) != nil || shown.Version == 0 {
		t.Errorf("the layout is %s: %v", a.Body, err)
	}
}
