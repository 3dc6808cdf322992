package main

import (
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/web/browser"
)

// A frozen node accepts requests and never answers. The page says so before its request fails, wherever it is scrolled to.
func TestFrozenNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	var frozen atomic.Bool
	waiting, thawed := make(chan *http.Request, 1), make(chan struct{})
	p := browser.Open(t, c.proxy("/v1/status", func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if frozen.Swap(false) {
			waiting <- r
			select {
			case <-thawed:
			case <-r.Context().Done():
			}
		}
		node.ServeHTTP(w, r)
	}), browser.Options{Height: 400})
	p.WaitText(`#members [data-node="n3"]`, "MiB free")
	frozen.Store(true)
	request := <-waiting
	p.WaitText("#offline", "the node has not answered yet")
	if request.Context().Err() != nil {
		t.Error("the banner has waited for the end of the request")
	}
	const inView = `(box => box.height > 0 && box.top >= 0 && box.bottom <= innerHeight)(document.querySelector("#offline").getBoundingClientRect())`
	wantTrue(t, p, inView+` && document.querySelector("#views.stale") !== null`)
	wantTrue(t, p, `(scrollTo(0, 600), scrollY > 400) && `+inView)
	close(thawed)
	p.Wait(`document.querySelector("#offline").hidden && !document.querySelector("#views.stale")`)
}

// A member that does not answer is not shown as alive, even before the others suspect it.
func TestSilentMember(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	p := browser.Open(t, c.proxy("/v1/overview", func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		_, _ = io.WriteString(w, `{"nodes":[{"id":"n2","error":"no answer in 2s"}]}`) // the page shows a failure
	}), browser.Options{})
	p.WaitText(`#members [data-node="n2"] .pill.warn`, "no report")
	p.WaitText("#notes", "no report from n2: no answer in 2s")
}
