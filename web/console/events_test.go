package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/metrics"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/server/overview"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/web/browser"
)

// awaitEvent waits until n1 has noticed an event with a text.
func (c *cluster) awaitEvent(text string) {
	c.t.Helper()
	eventually.SucceedsWithin(c.t, time.Minute, 50*time.Millisecond, "an event says "+text, func() error {
		request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.url()+"v1/overview", nil)
		must(c.t, err)
		response, err := http.DefaultClient.Do(request)
		must(c.t, err)
		defer func() { must(c.t, response.Body.Close()) }()
		var o overview.Overview
		must(c.t, json.NewDecoder(response.Body).Decode(&o))
		if !slices.ContainsFunc(o.Events, func(e nodestatus.Event) bool { return strings.Contains(e.Text, text) }) {
			return fmt.Errorf("the events are %v", o.Events)
		}
		return nil
	})
}

// A page shows what has happened before it was opened.
func TestEvents(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.awaitEvent("stable: 3 nodes")
	c.add()
	c.awaitEvent("stable: 4 nodes")
	must(t, c.nodes[2].Stop())
	c.awaitEvent("has stopped")
	c.nodes[2] = c.start(2)
	c.awaitEvent("has refilled")

	p := browser.Open(t, c.url(), browser.Options{})
	for _, text := range []string{
		"n1 has started", "n4 is a new member", "stable: 4 nodes, 3 replicas of each key", "n4 is active",
		"n3 has stopped", "n3 has started with an empty disk", "n3 is refilling its disk with 48 partitions", "n3 has refilled its disk",
	} {
		p.WaitText("#events", text)
	}
	p.WaitText("#events li:last-child", "n1 has started")

	p.Click(`#events .warn a[href="#node=n3"]`)
	p.WaitText("#member", "Node n3")
	p.WaitText("#member", c.nodes[2].Addr())
	wantTrue(t, p, `[...document.querySelectorAll("#events span")].every(e => e.textContent.startsWith("n3 "))`)

	must(t, c.nodes[2].Stop())
	p.WaitText("#events li:first-child", "n3 has stopped")
	p.WaitText("#member", "There is no report")
}

// The proxy gives n3 another release, as during an upgrade.
func TestReleases(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	url := c.proxy("/v1/overview", func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		answer := httptest.NewRecorder()
		node.ServeHTTP(answer, r)
		var o overview.Overview
		if json.Unmarshal(answer.Body.Bytes(), &o) == nil && len(o.Nodes) == 3 && o.Nodes[2].Report != nil {
			o.Nodes[2].Report.Release = "v0.9.0"
		}
		_ = json.NewEncoder(w).Encode(o) // the page may have gone
	})
	release := metrics.ReadBuild().Version
	p := browser.Open(t, url+"#node=n2", browser.Options{})
	p.WaitText("#member", "Release"+release)
	p.Click("#home")
	p.WaitText(`#members [data-node="n1"]`, release)
	p.WaitText(`#members [data-node="n3"]`, "v0.9.0")
}
