//go:build tier3

package cluster

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// Tests of two datacentres of three nodes each, with a long link between them. By default they are short, and only log
// their figures. `make datacentres` runs them for longer.
var (
	dcRate    = flag.Int("datacentres.rate", 60, "requests a second in the tests of datacentres, half of them in each")
	dcKeys    = flag.Int("datacentres.keys", 400, "number of keys that they write, half of them in each datacentre")
	dcMeasure = flag.Duration("datacentres.measure", time.Second, "time of each measurement; there are six")
	dcCut     = flag.Duration("datacentres.cut", 2*time.Second, "how long the link is cut")
	dcDefault = flag.Bool("datacentres.defaults", false, "run the nodes with their default settings, and not with those for short tests on slow machines")
)

const (
	linkDelay = 40 * time.Millisecond // one way
	linkLoss  = 10                    // packets in a thousand
)

// datacentres is a cluster with the datacentres eu (the first three nodes) and us. Each has three copies of each key.
type datacentres struct {
	*isolated
	link *longLink
}

func newDatacentres(t *testing.T) *datacentres {
	t.Helper()
	d := &datacentres{isolated: prepareMachines(t, 6)}
	d.owners = 6
	d.begin(0)
	d.link = newLongLink(d.net, 3)
	settings := []string{"--request-timeout", patientRequest.String()}
	if *dcDefault { // instead of those that serve sets
		settings = []string{"--gossip-interval", "1s", "--layout-delay", "1s", "--anti-entropy-interval", "1m", "--partitions", "1024"}
	}
	for i := range d.nodes {
		d.serve(i, append(settings, "--datacentre", d.name(i))...)
	}
	awaitSettled(d.nodes)
	until(t, "the division", func() error { // the first node must know the release of all others
		return d.nodes[0].refuses("/v1/layout", url.Values{"replicas": {"eu=3,us=3"}})
	})
	for i, p := range d.nodes {
		until(t, fmt.Sprintf("%s to have copies only for %s", p.ID, d.name(i)), func() error {
			a, err := p.do(http.MethodGet, "/v1/layout", nil)
			var s nodestatus.Progress
			if err == nil {
				err = json.Unmarshal(a.Body, &s)
			}
			if err != nil {
				return err
			}
			return unless(s.Datacentre == d.name(i) && len(s.Datacentres) == 2 &&
				!slices.ContainsFunc(s.Datacentres, func(c nodestatus.Datacentre) bool { return c.Phase != "stable" || c.Replicas != 3 }), "the layout is %s", a.Body)
		})
	}
	return d
}

// name returns the datacentre of a node.
func (d *datacentres) name(node int) string { return []string{"eu", "us"}[node/3] }

// startLoads starts a load in each datacentre.
func (d *datacentres) startLoads(reads bool) (loads []*documentLoad) {
	for i := 0; i < 6; i += 3 {
		loads = append(loads, startDocuments(d.t, d.name(i), d.nodes[i:i+3], *dcRate/2, *dcKeys/2, reads))
	}
	return loads
}

// awaitDelivered waits until no node has a hint.
func (d *datacentres) awaitDelivered() {
	d.t.Helper()
	until(d.t, "all hints to be delivered", func() error {
		left := d.pending()
		return unless(left == 0, "%d are left", left)
	})
}

// pending returns the number of keys with hints, over all nodes.
func (d *datacentres) pending() (keys uint64) {
	for _, p := range d.nodes {
		s, err := p.status()
		if err != nil {
			return 1
		}
		for _, pending := range s.Hints.Pending {
			keys += pending.Keys
		}
	}
	return keys
}

// checkDocuments waits until all six nodes have the same of each key, and checks that it is the last document.
func (d *datacentres) checkDocuments(loads []*documentLoad) {
	d.t.Helper()
	for _, l := range loads {
		keys := l.keys()
		different := keys
		until(d.t, "equal replicas of the documents of "+l.name, func() error {
			different = d.compare(l, different)
			return unless(len(different) == 0, "different are %.200q", different)
		})
		d.t.Logf("%d keys of %s are equal on all six nodes", len(keys), l.name)
	}
}

// compare returns the keys that are not equal on all nodes. It reports those that are, but have not the last document.
func (d *datacentres) compare(l *documentLoad, keys []string) (different []string) {
	d.t.Helper()
	var mu sync.Mutex
	each(d.t, len(keys), func(i int) error {
		var copies []audit.Replica
		for _, p := range d.nodes {
			set, err := p.copyOf(keys[i])
			if err != nil {
				return err
			}
			copies = append(copies, audit.Replica{Node: p.ID, Set: set})
		}
		last := copies[0].Set.Versions
		switch {
		case !audit.Converged(copies, d.owners):
			mu.Lock()
			different = append(different, keys[i])
			mu.Unlock()
		case len(last) != 1 || string(last[0].Data) != l.last(keys[i]):
			d.t.Errorf("%s has %d versions, and not only the last document", keys[i], len(last))
		}
		return nil
	})
	return different
}

// TestTier3LongLink compares puts in two datacentres without a delay between them with puts over a long link. It prints
// their latencies, the traffic between the datacentres, and when a write can be read in the other one.
func TestTier3LongLink(t *testing.T) {
	d := newDatacentres(t)
	before := d.link.traffic()
	idle := time.Now()
	eventually.SucceedsWithin(t, time.Hour, 10*time.Millisecond, "some traffic of an idle cluster", func() error {
		return unless(time.Since(idle) > *dcMeasure, "it was idle for %v", time.Since(idle))
	})
	t.Logf("without requests: %v in %v", d.link.traffic().since(before), *dcMeasure)

	loads := d.startLoads(false)
	var near, far latencies
	var sent traffic
	for range 3 { // in turn, because the speed of a machine changes
		for _, long := range []bool{false, true} {
			if d.link.set(0, 0); long {
				d.link.set(linkDelay, linkLoss)
			}
			awaitPuts(loads, *dcRate/4) // connections need a moment
			before := d.link.traffic()
			measured := awaitPuts(loads, int(dcMeasure.Seconds()*float64(*dcRate)))
			if !long {
				near = append(near, measured...)
				continue
			}
			far = append(far, measured...)
			for side, bytes := range d.link.traffic().since(before) {
				sent[side] += bytes
			}
		}
	}
	t.Logf("puts without a delay: %v", near)
	t.Logf("puts beside a link of %v and %.1f %% loss: %v; the p99 is %.2f times as long", 2*linkDelay, linkLoss/10.0, far,
		float64(far.quantile(0.99))/float64(near.quantile(0.99)))
	t.Logf("traffic for a put of %d bytes: %d bytes in both directions", documentBytes, sent.sum()/int64(len(far)))
	if sent.sum() < int64(len(far))*100 {
		t.Errorf("%d puts have sent %v, so the link is not between the datacentres", len(far), sent)
	}
	t.Logf("a write is readable in the other datacentre after %v", d.crossings())
	for _, l := range loads {
		l.end()
	}
	d.awaitDelivered()
	d.checkDocuments(loads)
}

// crossings writes keys in one datacentre and reads them in the other one until they are there. It returns how long
// that takes after the answer to the write.
func (d *datacentres) crossings() (took latencies) {
	d.t.Helper()
	for i := range max(20, int(10*dcMeasure.Seconds())) {
		key, from, to := fmt.Sprint("crossing-", i), d.nodes[i%6], d.nodes[(i+3)%6]
		if code, body, err := from.put(key, "v", ""); err != nil || code != http.StatusNoContent {
			d.t.Fatalf("a put through %s: %d %s, %v", from.ID, code, body, err)
		}
		began := time.Now()
		eventually.SucceedsWithin(d.t, patience, time.Millisecond, key+" in the other datacentre", func() error {
			code, _, _, err := to.get(key, "")
			if err != nil {
				return err
			}
			return unless(code == http.StatusOK, "the status is %d", code)
		})
		took = append(took, time.Since(began))
	}
	return took
}

// TestTier3CutLink cuts the link between two datacentres under load. No request fails in either, and when the link is back
// all six nodes get the same, with each write that was acknowledged. Random clients also write the same keys in both
// datacentres, and their history is checked. All increments, members and fields that both have added count on all nodes.
func TestTier3CutLink(t *testing.T) {
	d := newDatacentres(t)
	d.link.set(linkDelay, linkLoss)
	loads := d.startLoads(true)
	awaitPuts(loads, *dcRate/4)
	t.Logf("before the cut: %v", awaitPuts(loads, int(dcMeasure.Seconds()*float64(*dcRate))))

	counts := d.beginCounting()
	stop := d.work()
	d.awaitOps(100)
	d.link.broken.Store(true)
	cut := time.Now()
	d.awaitOps(200)
	stop()
	for _, i := range []int{0, 3} {
		d.awaitStatus(d.nodes[i], 3-i, "suspected", "dead")
	}
	counts.run()
	takePuts(loads)
	eventually.SucceedsWithin(t, 24*time.Hour, 10*time.Millisecond, "the cut to last", func() error {
		return unless(time.Since(cut) >= *dcCut, "it has lasted %v", time.Since(cut))
	})
	lasted, kept, before := time.Since(cut), d.pending(), d.link.traffic()
	t.Logf("while the link is cut: %v", takePuts(loads))

	d.link.broken.Store(false)
	healed := time.Now()
	d.awaitDelivered()
	t.Logf("after a cut of %v: %d hints are delivered within %v, with %v; meanwhile %v", lasted.Round(time.Second/10), kept,
		time.Since(healed).Round(time.Second/10), d.link.traffic().since(before), takePuts(loads))
	if kept == 0 {
		t.Error("no node had a hint for the other datacentre, so the cut has tested nothing")
	}
	for _, l := range loads {
		l.end()
	}
	d.checkDocuments(loads)
	counts.check()
	d.check()
}
