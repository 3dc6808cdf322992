package main

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/web/browser"
)

var (
	pictures = flag.String("pictures", "", "folder into which TestPictures writes screenshots")
	warmUp   = flag.Duration("warm-up", 2*time.Minute, "time for which the nodes run before TestPictures and TestLargeCluster look at them")
)

const pictureKeys = 3000

// TestPictures takes the screenshots of the manual, of a cluster under load.
func TestPictures(t *testing.T) {
	if *pictures == "" {
		t.Skip("make web-pictures runs it")
	}
	p := browser.Open(t, "about:blank", browser.Options{Height: 540}) // first, because its start would slow the nodes down
	c := startCluster(t, 5, func(i int, c *dynamo.Config) {
		c.Partitions, c.Zone, c.MaxMemoryBytes = 256, "rack-"+string("aabbcc"[i]), 8<<30
		c.AntiEntropyInterval = 10 * time.Minute
		if i == 5 { // so that its copying takes long enough for a picture
			c.Admission.MinSlots, c.Admission.MaxSlots, c.Admission.BytesPerSecond = 1, 1, 128<<10
		}
	})
	c.put(0, "cart/17", "milk, bread", dynamo.WithW(3))
	c.put(4, "cart/17", "milk, eggs", dynamo.WithW(3))
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	for i, node := range c.nodes {
		clients.Go(func() { load(t.Context(), node, i) })
	}
	time.Sleep(*warmUp) // real time: the length of the load in the charts

	p.Navigate(c.url())
	p.WaitText("#notes", "Nothing needs attention")
	p.Screenshot(filepath.Join(*pictures, "console-healthy.png"))
	showKey(p, "cart/17", "2 siblings")
	p.Eval(`document.activeElement.blur()`, nil)
	p.Screenshot(filepath.Join(*pictures, "console-key.png"))

	c.add()
	p.Navigate(c.url())
	p.Wait(`document.querySelector("#members progress")?.value > 0.3`)
	p.Screenshot(filepath.Join(*pictures, "console-layout-change.png"))
	c.settle()

	must(t, c.nodes[3].Stop())
	time.Sleep(*warmUp / 4) // real time: the length of the fault in the charts
	p.PreferDark(true)
	p.WaitText("#notes", "n4 is dead")
	p.Screenshot(filepath.Join(*pictures, "console-dead-node.png"))
	p.Run(chromedp.EmulateViewport(390, 800))
	list(p, "user/123", "in total")
	p.Screenshot(filepath.Join(*pictures, "console-phone.png"))
}

// load sends reads and writes to a node until ctx ends, at a rate that rises and falls.
func load(ctx context.Context, node *dynamo.Node, index int) {
	for began := time.Now(); ctx.Err() == nil; {
		rate := float64(12+7*index) * (1 + 0.3*math.Sin(time.Since(began).Seconds()/14+float64(index)))
		time.Sleep(time.Duration(float64(time.Second) / rate)) // real time: the rate of the load
		key := fmt.Sprint("user/", rand.IntN(pictureKeys))
		// Failures are part of the picture.
		if rand.IntN(3) == 0 {
			_, _ = node.Put(ctx, key, make([]byte, 2000), nil, dynamo.Overwrite())
		} else {
			_, _ = node.Get(ctx, key)
		}
	}
}

// TestPicturesOfLoad takes the screenshot of the page "Load and sizes", of a cluster with a busy counter and large reports.
func TestPicturesOfLoad(t *testing.T) {
	if *pictures == "" {
		t.Skip("make web-pictures runs it")
	}
	p := browser.Open(t, "about:blank", browser.Options{Height: 1700})
	c := startCluster(t, 3, func(_ int, c *dynamo.Config) {
		c.StorageEngine = "pebble"
		c.StoragePath = t.TempDir()
	})
	shop := []string{"CLIENT SETNAME shop"}
	worker := []string{"CLIENT SETNAME worker", "SELECT 1"}
	for i := range 60 {
		shop = append(shop, "INCR views:home", "INCR views:home", fmt.Sprintf("SET session:%x %02000d EX 3600", rand.Uint64(), i),
			fmt.Sprintf("HSET cart/%d item%d %0500d", i%7, i, i))
		worker = append(worker, fmt.Sprintf("SET lock:job:%d mine EX 600", i%2))
	}
	for i := range 5 {
		c.put(0, fmt.Sprint("report/2026-0", i+1), strings.Repeat("x", 90_000*(i+1)))
		_, err := c.nodes[0].Collection("inbox/ada").Put(t.Context(), fmt.Sprint(i), make([]byte, 30_000*i), nil, dynamo.WithTimeout(time.Minute))
		must(t, err)
	}
	c.sendRedis(1, shop...)
	c.sendRedis(2, worker...)
	p.Navigate(c.url() + "#top")
	p.WaitText("#keys-by-requests", "views:home")
	p.WaitText("#prefixes", "report/")
	p.Screenshot(filepath.Join(*pictures, "console-top.png"))
}
