package main

import (
	"regexp"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/web/browser"
)

func TestOtherDatacentreDoesNotAnswer(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, func(i int, c *dynamo.Config) {
		c.Datacentre = []string{"eu", "us"}[i]
		c.N, c.R, c.W = 1, 1, 1
	})
	eu, patient := c.nodes[0], dynamo.WithTimeout(time.Minute)
	must(t, eu.AwaitLayout(t.Context(), nil))
	_, err := eu.SetDatacentreReplicas(t.Context(), map[string]int{"eu": 1, "us": 1})
	must(t, err)
	for _, node := range c.nodes {
		must(t, node.AwaitLayout(t.Context(), nil))
	}
	_, err = eu.Guarded("shop/lock", patient).Put(t.Context(), []byte("anna"))
	must(t, err)
	must(t, c.nodes[1].Stop())
	c.put(0, "shop/cart", "tea")
	_, err = eu.Collection("shop/orders").Put(t.Context(), "1", []byte("v"), nil, patient)
	must(t, err)

	p := browser.Open(t, c.url(), browser.Options{Allow: regexp.MustCompile(`status of 50[34] .*/v1/(guarded|content/.*db=)`)})
	p.WaitText("#notes", "no node in datacentre us answers")
	wantTrue(t, p, `!document.querySelector("#notes").textContent.includes("is dead; start it")`)
	showKey(p, "shop/cart", "the owners differ, or some have not answered")
	p.WaitText(`#copies [data-node="n2"]`, "owner in us")
	p.WaitText("#outcome .bad", "The guarded keys could not be read")
	p.WaitText("#content .value", "tea")
	list(p, "shop/", "This list lacks guarded keys")
	wantListed(t, p, "shop/cart", "shop/orders | collection")
}
