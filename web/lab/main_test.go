//go:build simbugs

package main

import (
	"flag"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/web/browser"
	"github.com/dynamo-kv/dynamo/web/bundle"
	"github.com/dynamo-kv/dynamo/web/lab/site"
)

var (
	measureFlag  = flag.Duration("lab.measure", 0, "for how long TestSpeed measures; 0: it is skipped")
	picturesFlag = flag.String("lab.pictures", "", "the folder to which TestPictures writes screenshots; empty: it is skipped")
)

const commit = "0123abcd"

var built = sync.OnceValues(func() (bundle.Files, error) { return site.Build(".", commit) })

// page is the laboratory in a browser.
type page struct {
	*browser.Page
	t *testing.T
}

// open opens the laboratory with all its controls.
func open(t *testing.T, o browser.Options) page {
	t.Helper()
	p := visit(t, "", o)
	p.press("#show-all")
	return p
}

// visit serves the laboratory from a folder below the root of a server, loads it with a fragment, and waits until it runs.
func visit(t *testing.T, fragment string, o browser.Options) page {
	t.Helper()
	files, err := built()
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	if err := files.Write(filepath.Join(root, "lab")); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.FileServer(http.Dir(root)))
	t.Cleanup(server.Close)
	p := page{browser.Open(t, server.URL+"/lab/"+fragment, o), t}
	p.Wait(`document.getElementById("loading").hidden`)
	return p
}

// press clicks on a control, and waits until the simulator has answered.
func (p page) press(selector string) {
	p.t.Helper()
	p.Click(selector)
	p.waitIdle()
}

func (p page) waitIdle() {
	p.t.Helper()
	p.Wait(`!document.body.hasAttribute("aria-busy")`)
}

// choose selects an option of a list.
func (p page) choose(id, value string) {
	p.t.Helper()
	p.Eval(`(e => { e.value = `+strconv.Quote(value)+`; e.dispatchEvent(new Event("change")); })(document.getElementById("`+id+`"))`, nil)
	p.waitIdle()
}

// waitEnd waits until a script has been played to its end.
func (p page) waitEnd() {
	p.t.Helper()
	p.Wait(`document.getElementById("finish").disabled && document.getElementById("play").textContent === "Play"`)
}

// value returns the value of an expression of JavaScript that is a string.
func (p page) value(expression string) (s string) {
	p.t.Helper()
	p.Eval(expression, &s)
	return s
}

func TestSize(t *testing.T) {
	files, err := built()
	if err != nil {
		t.Fatal(err)
	}
	const limit = 3_900_000
	if size := len(files[site.Wasm]); size > limit {
		t.Errorf("%s has %d bytes; the limit is %d", site.Wasm, size, limit)
	}
}
