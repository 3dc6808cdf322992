package main

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/dynamo-kv/dynamo/web/browser"
)

// noMarkup is true if no text of a user has become an element.
const noMarkup = `document.querySelector("body script, main img, main u") === null`

// Each key has an address that leads to it in another tab. It stays text in the list, the box and the title.
func TestAddressesOfKeys(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	keys := []struct{ key, shown, address string }{
		{"<u>/cart:17", "<u>/cart:17", "%3Cu%3E/cart:17"},
		{`<u></title><img src=x onerror="alert(1)">`, `<u></title><img src=x onerror="alert(1)">`, "%3Cu%3E%3C/title%3E%3Cimg%20src%3Dx%20onerror%3D%22alert%281%29%22%3E"},
		{"<u>&in=1#+%41/../ä?", "<u>&in=1#+%41/../ä?", "%3Cu%3E%26in%3D1%23%2B%2541/../%C3%A4%3F"},
		{"<u>\xff\x00", `<u>\xff\x00`, "%3Cu%3E%FF%00"},
		{"<u>a\nb\u202e", `<u>a\x0ab\u{202e}`, "%3Cu%3Ea%0Ab%E2%80%AE"},
	}
	for i, k := range keys {
		c.put(0, k.key, fmt.Sprint("<u>value ", i))
	}
	p := browser.Open(t, c.url(), browser.Options{})
	list(p, "<u>", "5 keys in total")
	p.WaitText("#list-title", "<u>")
	wantTrue(t, p, noMarkup+` && document.title === "keys <u>… · n1 · Dynamo" && location.hash === "#list=%3Cu%3E"`)
	var links map[string]string
	p.Eval(`Object.fromEntries([...document.querySelectorAll("#keys a")].map(a => [a.textContent, a.href]))`, &links)

	for i, k := range keys {
		if want := c.url() + "#key=" + k.address; links[k.shown] != want {
			t.Fatalf("%s has the link %q, want %q", k.shown, links[k.shown], want)
		}
		p.Navigate("about:blank")
		p.Navigate(links[k.shown])
		p.WaitText("#content", k.shown+" has one value")
		wantTrue(t, p, fmt.Sprintf(`%s && document.title === %q`, noMarkup, k.shown+" · n1 · Dynamo"))
		p.Click("#show") // the box stands for the same bytes
		p.WaitText("#content .value", fmt.Sprint("<u>value ", i))
	}

	p.Eval(`location.hash = "#list=%3Cu%3E%FF"`, nil)
	p.Click("#list")
	waitList(p, "1 key in total")
}

func TestBackAndForward(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.put(0, "50% ä&b", "typed")
	p := browser.Open(t, c.url(), browser.Options{})
	p.Click("#member-n2")
	showKey(p, "a", "a does not exist")
	p.Press(kb.Enter) // the same view again is no further step
	list(p, "5", "1 key in total")

	steps := []struct{ hash, title, part, text string }{
		{"", "", "#members", "n3"},
		{"#node=n2", "node n2 · ", "#member", "Node n2"},
		{"#key=a", "a · ", "#content", "a does not exist"},
		{"#list=5", "keys 5… · ", "#keys", "50% ä&b"},
	}
	at := len(steps) - 1
	for _, move := range []int{-1, -1, -1, 1, 1, 1} {
		at += move
		p.Eval(fmt.Sprintf("history.go(%d)", move), nil)
		p.Wait(fmt.Sprintf(`location.hash === %q && document.title === "%sn1 · Dynamo"`, steps[at].hash, steps[at].title))
		p.WaitText(steps[at].part, steps[at].text)
		for i, s := range steps {
			wantTrue(t, p, fmt.Sprintf(`document.querySelector(%q).checkVisibility() === %t`, s.part, i == at))
		}
	}

	// Addresses as people type them.
	for _, typed := range []struct{ hash, part, text string }{
		{"#key=50% ä&b", "#content", "typed"},
		{"#node=<u>n9", "#member", "<u>n9 is not a member"},
		{"#keys=a", "#unknown:not([hidden])", "no such page"},
		{"#node=n3", "#member", "Node n3"},
		{"#list=a&in=16", "#unknown:not([hidden])", "from 0 to 15"},
	} {
		p.Eval(fmt.Sprintf("location.hash = %q", typed.hash), nil)
		p.WaitText(typed.part, typed.text)
		wantTrue(t, p, noMarkup)
	}
	p.Click("#home")
	p.Wait(`document.querySelector("#members").checkVisibility()`)
}
