package main

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
	"github.com/dynamo-kv/dynamo/web/browser"
)

// showKey looks up a key with the keyboard, and waits for a text in the view.
func showKey(p *browser.Page, key, text string) {
	p.Type("#key", key+kb.Enter)
	p.Wait(`!document.querySelector("#outcome").textContent.includes("Reading")`)
	p.WaitText("#key-view", text)
}

// wantValues checks what a key has.
func wantValues(t *testing.T, c *cluster, key string, want ...string) {
	t.Helper()
	result, err := c.nodes[0].Get(t.Context(), key)
	if len(want) == 0 && errors.Is(err, dynamo.ErrKeyNotFound) {
		return
	}
	must(t, err)
	var got []string
	for _, v := range result.Values {
		got = append(got, string(v.Data))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q has %q, want %q", key, got, want)
	}
}

// wantTrue checks an expression of JavaScript.
func wantTrue(t *testing.T, p *browser.Page, expression string) {
	t.Helper()
	var holds bool
	if p.Eval(expression, &holds); !holds {
		t.Errorf("this is false: %s", expression)
	}
}

func TestCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(i int, c *dynamo.Config) {
		c.Zone = []string{"<b>a", "b", "c"}[i]
		c.CacheLimit = "2=10MiB"
	})
	p := browser.Open(t, c.url(), browser.Options{Allow: regexp.MustCompile(`ERR_CONNECTION|status of 503`)})
	p.WaitText("#ring", "3 of 3 alive")
	p.WaitText("#notes", "Nothing needs attention")
	p.WaitText("#availability.good", "clients can read and write; 1 more node may fail")
	wantTrue(t, p, `!document.querySelector("#sign-in").checkVisibility()`)
	p.WaitText(`#members [data-node="n1"]`, "<b>a")
	p.WaitText(`#members [data-node="n3"]`, "MiB free")
	p.WaitText(`#members [data-node="n3"]`, "MiB, 0 evicted")

	// Requests appear in the charts, and the mouse and the keyboard choose a node.
	eventually.SucceedsWithin(t, time.Minute, 200*time.Millisecond, "the charts show requests of n2", func() error {
		_, _ = c.nodes[1].Get(t.Context(), "missing") // any result counts as a request
		if legend := p.Text("#chart-p99_ms .legend"); !regexp.MustCompile(`n1 –n2 \d`).MatchString(legend) {
			return errors.New(legend)
		}
		return nil
	})
	p.Click(`#ring [data-node="n2"]`)
	p.Wait(`document.querySelector("#shown").value === "n2" && document.querySelectorAll("#chart-p99_ms .legend b").length === 1`)
	p.Eval(`document.querySelector('#ring [data-node="n2"]').focus()`, nil)
	p.Press(kb.Tab + kb.Enter)
	p.Wait(`document.querySelector("#shown").value === "n3" && location.hash === "#node=n3"`)
	p.Click("#home")

	must(t, c.nodes[2].Stop())
	c.put(0, "k", "w")
	p.WaitText("#ring", "2 of 3 alive")
	p.WaitText("#availability.warn", "0 more nodes may fail")
	p.WaitText("#notes .bad code", "dynamo remove n3")
	p.WaitText("#notes", "hints with 1 key for n3")
	p.WaitText(`#members [data-node="n3"]`, "dead")

	// The arrow keys and the mouse read earlier values.
	const shownTime = `document.querySelector("#chart-requests time").textContent`
	p.Wait(`(chart => {
		chart.focus();
		const before = ` + shownTime + `;
		chart.dispatchEvent(new KeyboardEvent("keydown", {key: "ArrowLeft"}));
		return ` + shownTime + ` !== before;
	})(document.querySelector("#chart-requests"))`)
	p.Click("#chart-failures .plot")
	p.Wait(shownTime + ` === document.querySelector("#chart-failures time").textContent &&
		document.querySelectorAll(".cursor line").length === 5`)
	p.Click("#availability")
	p.Wait(`!document.querySelector(".cursor line")`)

	p.Run(chromedp.EmulateViewport(360, 740))
	p.Wait(`document.documentElement.scrollWidth <= 360`)

	must(t, c.nodes[0].Stop())
	p.WaitText("#offline", "The view is from")
}

func TestKeys(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	p := browser.Open(t, c.url(), browser.Options{Dark: true, Allow: regexp.MustCompile(`status of 400 .*/v1/kv/`)})
	p.Eval(`window.confirm = () => true`, nil)

	const key, value = "<script>alert(1)</script>/../?#% ä", `<img src=x onerror="alert(1)">`
	showKey(p, key, "does not exist")
	p.Type(valueField, value)
	p.Type(ttlField, "soon")
	p.Click(".put")
	p.WaitText("#outcome .bad", "ttl")
	p.Type(ttlField, "30m")
	p.Click(".put")
	p.WaitText("#content", key+" has one value")
	p.WaitText("#content .version", value)
	p.WaitText("#content .version", ", expires ")
	wantValues(t, c, key, value)
	wantTrue(t, p, `document.querySelector("main script, main img") === null`)
	p.Click(".delete")
	p.WaitText("#content", "does not exist")
	p.WaitText("#copies", "tombstone")
	wantValues(t, c, key)

	c.put(0, "cart", "milk", dynamo.WithW(3))
	c.put(1, "cart", "eggs", dynamo.WithW(3))
	showKey(p, "cart", "has 2 siblings")
	p.WaitText("#content", "written by n2")
	p.WaitText(`#copies [data-node="n3"]`, "eggs")
	p.Type(valueField, "milk, eggs")
	p.Click(".put")
	p.WaitText("#outcome", "merged")
	wantValues(t, c, "cart", "milk, eggs")

	c.put(0, "bytes", "\xff\x00a", dynamo.WithW(3))
	c.put(0, "bytes", "\xfe\u202e", dynamo.WithW(3))
	showKey(p, "bytes", `\xff\x00a`)
	p.Eval(`[...document.querySelectorAll(".sibling")].find(e => e.textContent.includes("xff")).id = "chosen"`, nil)
	p.Click("#chosen .keep")
	p.WaitText("#content", "has one value")
	wantValues(t, c, "bytes", "\xff\x00a")

	must(t, c.nodes[0].Set("tags").Add(t.Context(), "red", "a\u202eb"))
	showKey(p, "tags", "is a set with 2 members")
	p.WaitText("#content", `a\u{202e}b`)
	p.Click(".delete")
	p.WaitText("#content", "does not exist")

	showKey(p, "..", "browsers cannot send")
}

// A lock that is held exists, in whichever database it is.
func TestGuardedKeys(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	_, err := c.nodes[0].Guarded("job", dynamo.WithDatabase(15), dynamo.WithTTL(time.Hour), dynamo.WithTimeout(time.Minute)).Put(t.Context(), []byte("anna"))
	must(t, err)
	p := browser.Open(t, c.url(), browser.Options{})
	showKey(p, "job", "job has one value guarded, db 15")
	p.WaitText("#content .version", "anna")
	p.WaitText("#content .version", ", expires ")
	showKey(p, "other", "other does not exist")
}

func TestUsersOverTLS(t *testing.T) {
	t.Parallel()
	hash, err := users.Hash("the secret")
	must(t, err)
	file := filepath.Join(t.TempDir(), "users.txt")
	must(t, os.WriteFile(file, []byte("ann "+hash+" read write=cart/\njoe "+hash+" read=cart/\n"), 0o600))
	authority := tlstest.NewAuthority(t)
	c := startCluster(t, 2, func(i int, c *dynamo.Config) {
		files := authority.Node(fmt.Sprintf("n%d", i+1))
		c.N, c.Users, c.TLSCert, c.TLSKey, c.TLSCA = 2, file, files.Cert, files.Key, files.CA
		c.NodeCertificates = true
	})
	c.put(0, "cart/1", "milk")
	c.put(0, "price", "12")
	p := browser.Open(t, "https://"+c.nodes[0].Addr(), browser.Options{
		Allow: regexp.MustCompile(`status of 40[13]`), Flags: map[string]any{"ignore-certificate-errors": true},
	})

	p.Type("#name", "ann"+kb.Tab+"a wrong one"+kb.Enter)
	p.WaitText("#refused", "is wrong")
	p.Type("#secret", "ann:the secret"+kb.Enter)
	p.WaitText(`#members [data-node="n2"]`, "MiB free")
	showKey(p, "price", "You need the write right")
	p.WaitText("#content .value", "12")
	p.WaitText("#copies", "You need the admin right")
	wantTrue(t, p, `document.querySelector(".put, .delete") === null`)
	showKey(p, "cart/1", "milk")
	p.Type(valueField, "tea")
	p.Click(".put")
	p.WaitText("#outcome", "stored")
	wantValues(t, c, "cart/1", "tea")

	// The address stays while another user signs in.
	showKey(p, "price", "12")
	p.Click("#sign-out")
	p.Type("#name", "joe"+kb.Tab+"the secret"+kb.Enter)
	p.WaitText("#content", "price is hidden: you need the read right")
	list(p, "", "needs the right read for all keys, and has read=cart/")
	list(p, "cart/", "1 key in total")
	p.Click("#keys a")
	p.WaitText("#content .value", "tea")
}

// The browser resolves names below example to this machine, as after DNS rebinding.
func TestForeignPages(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(_ int, c *dynamo.Config) { c.N, c.R, c.W, c.AllowedHosts = 1, 1, 1, []string{"db.example"} })
	_, port, err := net.SplitHostPort(c.nodes[0].Addr())
	must(t, err)
	foreign := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "text/html") }))
	defer foreign.Close()
	p := browser.Open(t, foreign.URL, browser.Options{
		Allow: regexp.MustCompile(`status of 40[03]`),
		Flags: map[string]any{"host-resolver-rules": "MAP *.example 127.0.0.1", "no-proxy-server": true},
	})

	p.Eval(fmt.Sprintf(`fetch("%sv1/counters/visits", {method: "POST", mode: "no-cors"}).then(() => true)`, c.url()), nil)
	wantValues(t, c, "visits")

	p.Navigate("http://other.example:" + port)
	for _, method := range []string{"GET", "PUT"} {
		var answer string
		p.Eval(fmt.Sprintf(`fetch("/v1/kv/k", {method: %q}).then(r => r.text())`, method), &answer)
		if !strings.Contains(answer, "allowed-hosts") {
			t.Errorf("%s with an unknown host name: %s", method, answer)
		}
	}

	p.Navigate("http://db.example:" + port)
	p.WaitText("#ring", "1 of 1 alive")
	p.Eval(`fetch("/v1/counters/visits", {method: "POST"}).then(() => true)`, nil)
	wantValues(t, c, "visits", "1")
}
