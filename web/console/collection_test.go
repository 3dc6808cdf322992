package main

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/web/browser"
)

func TestCollections(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.put(0, "user/7/name", "Ada")
	for name, rows := range map[string]int{"user/7/inbox": 152, "user/7/name": 1, "other": 1} {
		for i := range rows {
			_, err := c.nodes[0].Collection(name).Put(t.Context(), fmt.Sprint(i), []byte("v"), nil)
			must(t, err)
		}
	}
	p := browser.Open(t, c.url(), browser.Options{})
	list(p, "user/", "1 key and 2 collections in total")
	wantListed(t, p, "user/7/inbox | collection", "user/7/name | collection", "user/7/name")
	p.Click("#list-count")
	waitList(p, "1 key and 2 collections with 153 rows in total")
	wantListed(t, p, "user/7/inbox | 152 rows", "user/7/name | 1 row", "user/7/name")
	chooseScope(p, "collections")
	waitList(p, "2 collections in total")

	p.Click("#keys a")
	p.WaitText("#content", "user/7/inbox is a collection with 152 rows")
	wantTrue(t, p, `!document.querySelector("#key-view").textContent.includes("does not exist")`)
	p.Click("#show-rows")
	waitList(p, "1 to 100")
	p.Eval(`window.confirm = () => true; history.back()`, nil)
	p.WaitText("#content", "152 rows")
	_, err := c.nodes[0].Collection("user/7/inbox").Put(t.Context(), "late", []byte("v"), nil)
	must(t, err)
	p.Click("#delete-rows")
	p.WaitText("#outcome .bad", "Another client has changed the collection")
	p.Click("#again")
	p.Click("#delete-rows")
	p.WaitText("#outcome .good", "The node has deleted 153 rows.")
	p.WaitText("#content", "user/7/inbox does not exist")
	if rows, err := c.nodes[1].Collection("user/7/inbox").Count(t.Context(), dynamo.Range{}); rows != 0 || err != nil {
		t.Errorf("%d rows are left: %v", rows, err)
	}
}
