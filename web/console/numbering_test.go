package main

import (
	"regexp"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/web/browser"
)

// No view shows the number under which nodes store database 0.
func TestDatabase0HasItsNumberEverywhere(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(i int, c *dynamo.Config) {
		fewPartitions(i, c)
		c.CacheLimit = []string{"0=10MiB", "0=10MiB", "0=20MiB"}[i]
	})
	c.dialRedis(0, 0).do("SET", "k", "v")
	p := browser.Open(t, c.url(), browser.Options{})
	check := func(selector, text string) {
		t.Helper()
		p.WaitText(selector, text)
		if found := regexp.MustCompile(`(db|database) 16\b|16=`).FindString(p.Text("body")); found != "" {
			t.Errorf("the view with %q shows %q", text, found)
		}
	}
	check("#members", "db 0: ")
	check("#notes", "0=20MiB at n3")
	showKey(p, "k", "guarded, db 0")
	showKey(p, "other", "other does not exist")
	check("#create select", "ordinary key (Redis database 100)guarded key in database 0")
	list(p, "", "1 key in total")
	check("#keys", "guarded, db 0")
	p.Click("#tab-top")
	p.Click("#sizes-form button")
	check("#largest", "guarded, db 0")
}
