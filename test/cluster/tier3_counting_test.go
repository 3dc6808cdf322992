//go:build tier3

package cluster

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"time"
)

var dcCounts = flag.Int("datacentres.counts", 60, "number of increments, members and fields that each datacentre adds while the link is cut")

// countedKeys is over how many sets and maps the members and fields are spread.
const countedKeys = 50

// counting changes counters, sets and maps in both datacentres.
type counting struct {
	*datacentres
	times int // how often each datacentre has changed each type
}

// beginCounting makes the first change, for which the members must agree that all of them know it.
func (d *datacentres) beginCounting() *counting {
	d.t.Helper()
	c := &counting{datacentres: d}
	until(d.t, "the first increment", func() error { return c.change(d.nodes[0], "/v1/counters/visits", `{"add":0}`) })
	return c
}

// change changes a key and expects success.
func (c *counting) change(p *process, path, body string) error {
	a, err := p.do(http.MethodPost, path, []byte(body))
	if err == nil && a.Status != http.StatusOK {
		err = fmt.Errorf("POST %s %s through %s: %d %s", path, body, p.ID, a.Status, a.Body)
	}
	return err
}

// run makes the changes in both datacentres at the same time.
func (c *counting) run() {
	c.t.Helper()
	c.times = *dcCounts
	began := time.Now()
	each(c.t, 2*c.times, func(i int) error {
		side, n := i%2, i/2
		p := c.nodes[3*side+n%3]
		name := fmt.Sprintf("%s-%d", c.name(3*side), n)
		for path, body := range map[string]string{
			"/v1/counters/visits":                           `{"add":1}`,
			fmt.Sprint("/v1/sets/visitors-", n%countedKeys): fmt.Sprintf(`{"add":[%q]}`, name),
			fmt.Sprint("/v1/maps/latest-", n%countedKeys):   fmt.Sprintf(`{"put":{%q:"%d"},"add":{"all":1}}`, name, n),
		} {
			if err := c.change(p, path, body); err != nil {
				return err
			}
		}
		return nil
	})
	c.t.Logf("%d increments, members and fields in each datacentre took %v", c.times, time.Since(began).Round(time.Second/10))
}

// check waits until every node shows all changes.
func (c *counting) check() {
	c.t.Helper()
	for _, p := range c.nodes {
		until(c.t, "all increments at "+p.ID, func() error {
			sums := c.sums(p)
			return unless(sums == [4]int{2 * c.times, 2 * c.times, 2 * c.times, 2 * c.times}, "there are %v; want %d of each", sums, 2*c.times)
		})
	}
	c.t.Logf("all %d changes of each type count on all nodes", 2*c.times)
}

// sums returns the counter, the number of members and of fields, and the sum of the counters in the maps at a node.
func (c *counting) sums(p *process) (sums [4]int) {
	read := func(path string, into any) bool {
		a, err := p.do(http.MethodGet, path, nil)
		return err == nil && a.Status == http.StatusOK && json.Unmarshal(a.Body, into) == nil
	}
	var counter struct{ Value int }
	if !read("/v1/counters/visits", &counter) {
		return sums
	}
	sums[0] = counter.Value
	for i := range min(countedKeys, c.times) {
		var set struct{ Members []string }
		var latest struct{ Fields map[string]string }
		if !read(fmt.Sprint("/v1/sets/visitors-", i), &set) || !read(fmt.Sprint("/v1/maps/latest-", i), &latest) {
			return sums
		}
		sums[1] += len(set.Members)
		sums[2] += len(latest.Fields) - 1
		var all int
		if _, err := fmt.Sscan(latest.Fields["all"], &all); err != nil {
			return sums
		}
		sums[3] += all
	}
	return sums
}
