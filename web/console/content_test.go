package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/web/browser"
)

const fitsPhone = `document.documentElement.scrollWidth <= 360`

// Keys of all types are shown on a phone, with the box for a key on the first screen.
func TestTypes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	n, all := c.nodes[0], dynamo.WithW(3)
	_, err := n.Counter("visits", all).Add(t.Context(), 42)
	must(t, err)
	var members []string
	for i := range 450 {
		members = append(members, fmt.Sprintf("<u>%03d", i))
	}
	must(t, n.Set("tags", all).Add(t.Context(), members...))
	must(t, n.Map("user", all).Put(t.Context(), "<u>name", []byte("<u>Ada")))
	must(t, n.Map("user", all).Put(t.Context(), "photo", []byte(strings.Repeat("\xff", 5000))))
	c.dialRedis(0, dynamo.RedisDatabase0Ordinary).do("EXPIRE", "user", "3600")
	long := strings.Repeat("k", 1000)
	c.put(0, long, "v")

	p := browser.Open(t, c.url(), browser.Options{Width: 360, Height: 740})
	p.WaitText("#ring", "3 of 3 alive")
	wantTrue(t, p, `(box => box.height > 0 && box.bottom < 120)(document.querySelector("#key").getBoundingClientRect())`)

	showKey(p, "visits", "visits is a counter")
	p.WaitText("#content .value", "42")

	showKey(p, "tags", "tags is a set with 450 membersIt never expires.")
	for _, rows := range []int{200, 400} {
		wantTrue(t, p, fmt.Sprint(`document.querySelectorAll(".entries tr").length === `, rows))
		p.Click(".more-entries")
	}
	p.WaitText(".entries tr:last-child", "<u>449")
	wantTrue(t, p, noMarkup+` && document.querySelector(".more-entries").hidden`)

	showKey(p, "user", "user is a map with 2 fieldsIt expires ")
	p.WaitText(".entries", "<u>name<u>Ada")
	p.WaitText(".entries", `\xff… (4.9 KiB in total)Download`)
	wantTrue(t, p, noMarkup+" && "+fitsPhone)

	list(p, "", "4 keys in total")
	wantTrue(t, p, fitsPhone)
	p.Click("#keys a")
	p.WaitText("#content", long+" has one value")
	wantTrue(t, p, fitsPhone+` && document.title.length < 100`)
}

// The page shows the beginning of a large value, and saves all of it.
func TestLargeValue(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	value := strings.Repeat("€", 1<<20/3)
	c.put(0, "large", value)
	p := browser.Open(t, c.url()+"#key=large", browser.Options{})
	p.WaitText("#content .value", "€… (1024.0 KiB in total)")
	wantTrue(t, p, `document.querySelector("#content").textContent.length < 20_000`)

	dir := t.TempDir()
	p.Run(browser.Command(cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir}))
	p.Click(".download")
	eventually.SucceedsWithin(t, time.Minute, 50*time.Millisecond, "the value is saved", func() error {
		saved, err := os.ReadFile(filepath.Join(dir, "value.bin"))
		if string(saved) != value {
			return errors.Join(err, fmt.Errorf("the file has %d bytes", len(saved)))
		}
		return nil
	})
}
