package main

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/server/top"
	"github.com/dynamo-kv/dynamo/web/browser"
)

func TestRefusalsAreOneNote(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.sendRedis(0, "MONITOR", "LATENCY LATEST", "MEMORY DOCTOR", "OBJECT FREQ a")
	c.sendRedis(1, "DEBUG OBJECT a", "MODULE LIST", "LASTSAVE")
	p := browser.Open(t, c.url(), browser.Options{})
	p.Wait(`document.querySelectorAll("#refusals p").length === 7`)
	p.WaitText("#first-notes", "Nothing needs attention")
	wantTrue(t, p, `!document.querySelector("#notes .bad") && !document.querySelector("#refusals p").checkVisibility()`)

	// The command of an application makes the note red, and the note stays open.
	p.Click("#refusals summary")
	c.sendRedis(2, "PFADD visitors a")
	p.WaitText("#refusals.bad p", "PFADD")
	wantTrue(t, p, `document.querySelector("#refusals p").checkVisibility() && !document.querySelector("#first-notes .good")`)
}

func TestLoadAndSizes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	var samples atomic.Int64
	p := browser.Open(t, c.proxy("/v1/sizes", func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		samples.Add(1)
		node.ServeHTTP(w, r)
	}), browser.Options{})
	const hot = "<img/src=x/onerror=alert(1)>"
	c.put(0, "photo/\xff/1", strings.Repeat("x", 50_000))
	c.put(0, "photo/small/"+strings.Repeat("long", 400), "v", dynamo.WithTTL(time.Hour))
	_, err := c.nodes[0].Collection("inbox").Put(t.Context(), "first", []byte("a letter"), nil, dynamo.WithTimeout(time.Minute))
	must(t, err)
	shop := append([]string{"CLIENT SETNAME <i>shop</i>"}, slices.Repeat([]string{"INCR " + hot}, 50)...)
	c.sendRedis(1, shop...)

	p.Click("#tab-top")
	p.WaitText("#keys-by-requests tbody tr", hot)
	p.WaitText("#keys-by-bytes tbody tr", `photo/\xff/1`)
	p.WaitText("#clients-by-requests tbody tr", "<i>shop</i>")
	p.WaitText("#sizes-state", "4 keys")
	wantTrue(t, p, `!document.querySelector("main img, main i")`)

	// Links lead to keys and rows, and the way back takes no new sample.
	p.Click("#top-pause")
	p.Click("#keys-by-requests a")
	p.WaitText("#content", hot)
	p.Click("#tab-top")
	p.Click(`#largest a[href="#key=inbox&row=first"]`)
	p.WaitText("#content", "a letter")
	p.Click("#tab-top")
	p.Click("#prefixes a")
	p.WaitText("#prefixes tbody tr", `photo/\xff/`)
	wantTrue(t, p, `location.hash === "#top&sizes=photo/"`)
	if n := samples.Load(); n != 2 {
		t.Errorf("the page has taken %d samples; want 2", n)
	}

	c.sendRedis(1, shop...) // the tables cover only a minute
	must(t, c.nodes[2].Stop())
	p.Click("#top-pause")
	p.WaitText("#top-nodes .note", "The figures exclude n3")
	p.WaitText("#clients-by-requests tbody tr", "<i>shop</i>") // the requests of the samples do not count
	p.Run(chromedp.EmulateViewport(360, 740))
	p.Wait(`document.documentElement.scrollWidth <= 360`)
}

// The memory engine has no slow disk, so a proxy answers in place of the node.
func TestSlowRequestsAndDisks(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	report := top.Report{
		Nodes:          []top.Node{{ID: "n3", DiskHangs: true}, {ID: "n2", Sync: 48, Background: []string{"backup"}}},
		KeysByRequests: []top.BusyKey{}, KeysByBytes: []top.BusyKey{}, ClientsByRequests: []top.BusyClient{}, ClientsByBytes: []top.BusyClient{},
		ClientsByCPU: []top.BusyClient{},
		Slow: []top.SlowRequest{{
			Node: "n1", Took: 1500, Age: 90, Operation: "SET", Error: "timeout", WaitedFor: "the disk of n2", Size: 2048,
			Kind: top.KindGuarded, Database: 2, Text: "<i>lock", Client: top.Client{Interface: "redis", User: "ann"},
		}},
	}
	p := browser.Open(t, c.proxy("/v1/top", func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		_ = json.NewEncoder(w).Encode(report) // the page shows a failure
	})+"#top", browser.Options{})
	for _, text := range []string{"1.5 s", "the disk of n2", "<i>lock", "guarded, db 2", "SET timeout", "2.0 KiB", "user ann", "1 min ago"} {
		p.WaitText("#slow tbody tr", text)
	}
	p.WaitText("#top-nodes .bad", "hangs")
	p.WaitText("#top-nodes .warn", "48 ms")
	p.WaitText("#top-nodes", "backup")
	p.WaitText("#keys-by-bytes", "No requests")
}

func TestLoadAndSizesHideNames(t *testing.T) {
	t.Parallel()
	hash, err := users.Hash("the secret")
	must(t, err)
	file := filepath.Join(t.TempDir(), "users.txt")
	must(t, os.WriteFile(file, []byte("joe "+hash+" read=cart/\n"), 0o600))
	c := startCluster(t, 1, func(_ int, c *dynamo.Config) {
		c.N = 1
		c.R = 1
		c.W = 1
		c.Users = file
	})
	p := browser.Open(t, c.url()+"#top", browser.Options{Allow: regexp.MustCompile(`status of 40[13]`)})
	c.put(0, "cart/1", "milk")
	c.put(0, "private/1", "v")
	p.Type("#name", "joe"+kb.Tab+"the secret"+kb.Enter)
	p.WaitText("#keys-by-requests", "hidden: you need the read right")
	p.WaitText("#sizes-notes", "Enter a prefix that you may read")
	p.Type("#sizes-prefix", "cart/"+kb.Enter)
	p.WaitText("#largest", "cart/1")
	wantTrue(t, p, `!document.body.innerHTML.includes("private")`)
}

// The table of members counts guarded keys, and looking at a key does not make it a hot key.
func TestFiguresOfRedisKeys(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.put(0, "ordinary", "v")
	c.dialRedis(0, 0).do("HSET", "user", "name", "Ada")
	c.dialRedis(0, 2).do("SET", "page", "v")
	p := browser.Open(t, c.url(), browser.Options{})
	p.Wait(`(i => document.querySelector('#members [data-node="n1"]')?.cells[i].textContent === "3")(
		[...document.querySelectorAll("#members th")].findIndex(e => e.textContent === "Keys"))`)

	showKey(p, "looked-at", "does not exist")
	c.dialRedis(0, 0).do("HGET", "user", "name")
	p.Click("#tab-top")
	p.WaitText("#clients-by-requests", "console")
	p.WaitText("#keys-by-requests", "userguarded, db 0")
	wantTrue(t, p, `![...document.querySelectorAll("#keys-by-requests, #keys-by-bytes")].some(e => e.textContent.includes("looked-at"))`)
	p.WaitText("#largest", "userguarded, db 0")
	p.Click("#keys-by-requests a[title=user]")
	p.WaitText("#content", "user is a hash with 1 field")
	p.Navigate(c.url() + "?again#list=&in=0")
	p.Click("#list-run")
	waitList(p, "1 key in total")
	wantListed(t, p, "user | guarded, db 0")
}
