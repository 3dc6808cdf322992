//go:build unix

package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/web/browser"
)

var (
	large = flag.Bool("large", false, "run TestLargeCluster")
	seed  = flag.String("seed", "", "address of the node that TestOtherMembers joins")
)

const (
	largeMembers = 50
	largeKeys    = 1_060_000 // n1 keeps 95 % of them
)

// largeConfig returns the configuration of a node in TestLargeCluster. Each key has one copy, so that n1 can have a million
// keys although the cluster has hardly more.
func largeConfig() *dynamo.Config {
	c := dynamo.DefaultConfig()
	c.StorageEngine, c.N, c.R, c.W, c.LayoutDelay = "memory", 1, 1, 1, 5*time.Second
	return c
}

// TestLargeCluster measures the console of a node with a million keys in a cluster of 50. The other members run in
// another process, so the CPU time of this one is that of the node.
func TestLargeCluster(t *testing.T) {
	if !*large {
		t.Skip("make web-large runs it")
	}
	testnode.UseSockets(t, "the members run in two processes")
	config := largeConfig()
	config.Weight = 1000
	node := testnode.Start(t, "n1", config)
	startOtherMembers(t, node)
	fill(t, node)
	time.Sleep(*warmUp) // real time: the history of the charts fills

	p := browser.Open(t, "about:blank", browser.Options{Allow: regexp.MustCompile(`favicon\.ico`)}) // /health names no icon
	measureLoads(t, p, "http://"+node.Addr()+"/")
	t.Logf("n1 stores %s keys", p.Text(`#members [data-node="n1"] td:nth-child(5)`))
	if *pictures != "" {
		p.Screenshot(*pictures + "/console-large.png")
	}
	p.Navigate("http://" + node.Addr() + "/health") // a page of the node's origin that asks nothing by itself
	measureRefreshes(t, p)
}

// startOtherMembers starts a process with the other members, and waits until they have their partitions.
func startOtherMembers(t *testing.T, node *dynamo.Node) {
	t.Helper()
	others := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestOtherMembers$", "-seed="+node.Addr())
	others.Stdout, others.Stderr = os.Stdout, os.Stderr
	_, err := others.StdinPipe()
	must(t, err)
	must(t, others.Start())
	t.Cleanup(func() { _ = others.Wait() }) // the end of the test kills it
	eventually.SucceedsWithin(t, 5*time.Minute, time.Second, "all members are active", func() error {
		active := slices.DeleteFunc(node.Status().Members, func(m dynamo.Member) bool { return m.State != "active" })
		if len(active) < largeMembers {
			return fmt.Errorf("%d are", len(active))
		}
		return node.Ready(t.Context())
	})
}

// TestOtherMembers is the process with the other members. They run until standard input ends.
func TestOtherMembers(t *testing.T) {
	if *seed == "" {
		t.Skip("TestLargeCluster runs it")
	}
	testnode.UseSockets(t, "the members run in two processes")
	for i := 2; i <= largeMembers; i++ {
		config := largeConfig()
		config.Seeds = []string{*seed}
		testnode.Start(t, fmt.Sprint("n", i), config)
	}
	_, err := io.Copy(io.Discard, os.Stdin)
	must(t, err)
}

// fill writes the keys.
func fill(t *testing.T, node *dynamo.Node) {
	t.Helper()
	const writers = 64
	var all sync.WaitGroup
	for first := range writers {
		all.Go(func() {
			for i := first; i < largeKeys; i += writers {
				if _, err := node.Put(t.Context(), fmt.Sprint("key/", i), []byte("value"), nil, dynamo.WithTimeout(time.Minute)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// measureLoads loads the console several times, and logs the medians of the times until its parts are drawn.
func measureLoads(t *testing.T, p *browser.Page, url string) {
	t.Helper()
	const loads = 7
	p.Run(browser.Command(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: `
			const drawn = (selector) => new Promise((resolve) => new MutationObserver((_, observer) => {
				if (!document.querySelector(selector)) return;
				observer.disconnect();
				requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
			}).observe(document, {childList: true, subtree: true}));
			window.times = Promise.all([drawn("#ring .node"), drawn("#chart-repairs time")]);`}))
	var first, whole []float64
	for range loads {
		p.Navigate(url)
		var times [2]float64
		p.Eval("window.times", &times)
		first, whole = append(first, times[0]), append(whole, times[1])
	}
	p.WaitText("#ring", fmt.Sprintf("%d of %[1]d alive", largeMembers))
	slices.Sort(first)
	slices.Sort(whole)
	t.Logf("median of %d loads: ring and table after %.0f ms, reports and charts after %.0f ms", loads, first[loads/2], whole[loads/2])
}

// measureRefreshes lets the browser repeat the requests of a refresh, and logs what each costs the node.
func measureRefreshes(t *testing.T, p *browser.Page) {
	t.Helper()
	const refreshes = 50
	var bytes int
	began, before := time.Now(), cpuTime(t)
	for range refreshes {
		p.Eval(`(async () => {
			const size = async (path) => (await (await fetch(path)).text()).length;
			return await size("/v1/status") + await size("/v1/overview?last=15s");
		})()`, &bytes)
	}
	busy, before := cpuTime(t)-before, cpuTime(t)
	time.Sleep(time.Since(began)) // real time: the interval in which CPU time is measured
	idle := cpuTime(t) - before
	t.Logf("a refresh has %d bytes, and takes %v of the node's CPU time (%v for %d, less %v in an equal time without them)",
		bytes, (busy-idle)/refreshes, busy, refreshes, idle)
}

// cpuTime returns the CPU time that this process has used.
func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	must(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
