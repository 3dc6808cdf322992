package main

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/web/browser"
)

// listRequests counts the requests for lists that the page has made since it was loaded.
const listRequests = `performance.getEntriesByType("resource").filter(e => /v1\/(keys|guarded)\?/.test(e.name)).length`

// list lists the keys with a prefix, and waits for a text in the view.
func list(p *browser.Page, prefix, text string) {
	p.Type("#key", prefix)
	p.Click("#list")
	waitList(p, text)
}

// waitList waits until the list reads no more, and for a text in its view.
func waitList(p *browser.Page, text string) {
	p.Wait(`document.querySelector("#list-progress").hidden`)
	p.WaitText("#list-view", text)
}

// listed returns the rows of the list.
func listed(p *browser.Page) (rows []string) {
	p.Eval(`[...document.querySelectorAll("#keys li")].map(e => [...e.children].map(c => c.textContent).join(" | "))`, &rows)
	return rows
}

func wantListed(t *testing.T, p *browser.Page, want ...string) {
	t.Helper()
	if got := listed(p); !slices.Equal(got, want) {
		t.Errorf("the list has %q, want %q", got, want)
	}
}

func chooseScope(p *browser.Page, scope string) {
	p.Eval(fmt.Sprintf(`(e => { e.value = %q; e.dispatchEvent(new Event("change")); })(document.querySelector("#scope"))`, scope), nil)
}

func TestListPageByPage(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	var want []string
	for i := range 250 {
		want = append(want, fmt.Sprint("user/", i))
		c.put(0, want[i], "v")
	}
	c.put(0, "other", "v")

	p := browser.Open(t, c.url()+"#list=user/", browser.Options{})
	p.WaitText("#list-title", "Keys that begin with user/")
	p.WaitText("#list-run", "List them")
	wantTrue(t, p, listRequests+` === 0`)
	p.Click("#list-run")
	waitList(p, "1 to 100")
	got := listed(p)
	p.Click("#next")
	waitList(p, "101 to 200")
	second := listed(p)
	p.Click("#next")
	waitList(p, "250 keys in total")
	p.WaitText("#range", "201 to 250")
	wantTrue(t, p, `document.querySelector("#next").disabled`)
	got = slices.Concat(got, second, listed(p))
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("the pages have %q", got)
	}

	// Earlier pages and the way back from a key cost no request.
	var requests int
	p.Eval(listRequests, &requests)
	p.Click("#previous")
	p.Click("#keys a")
	p.WaitText("#content", second[0]+" has one value")
	p.Eval(`history.back()`, nil)
	p.Wait(`document.querySelector("#keys").checkVisibility()`)
	wantListed(t, p, second...)
	wantTrue(t, p, fmt.Sprint(listRequests, " === ", requests))

	list(p, "nobody", "There is no such key")
	// A request for a guarded key would have made the cluster choose their owners.
	wantTrue(t, p, `fetch("v1/status").then(r => r.json()).then(status => status.guarded === undefined)`)
}

func TestListGuardedKeys(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, fewPartitions)
	c.put(0, "job/10", "v")
	for key, database := range map[string]int{"job/2": 1, "job/10": 15, "other": 1} {
		_, err := c.nodes[0].Guarded(key, dynamo.WithDatabase(database), dynamo.WithTimeout(time.Minute)).Put(t.Context(), []byte("anna"))
		must(t, err)
	}
	p := browser.Open(t, c.url(), browser.Options{})
	list(p, "job/", "3 keys in total")
	wantListed(t, p, "job/2 | guarded, db 1", "job/10", "job/10 | guarded, db 15")
	for scope, want := range map[string][]string{
		"ordinary": {"job/10"}, "guarded": {"job/2 | guarded, db 1", "job/10 | guarded, db 15"}, "15": {"job/10 | guarded, db 15"},
	} {
		chooseScope(p, scope)
		waitList(p, "in total")
		wantListed(t, p, want...)
		wantTrue(t, p, `location.hash === "#list=job/&in=`+scope+`"`)
	}
	p.Navigate(c.url() + "?again#list=&in=1")
	p.Click("#list-run")
	waitList(p, "2 keys in total")
	p.Click("#keys a")
	p.WaitText("#content", "has one value guarded, db 1")
}

// A list shows its progress while pages are empty. It goes on at its cursor after a stop, and after a failure.
func TestListStopsAndContinues(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.put(0, "rare", "v")
	const middle = "AYAAAAAAAAAAAAAAAA" // a cursor at half of the ring
	var requests atomic.Int32
	waiting, cancelled := make(chan struct{}), make(chan struct{})
	url := c.proxy("/v1/keys", func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		n, query := requests.Add(1), r.URL.Query()
		if n > 4 { // a slow node has ended its page early
			node.ServeHTTP(w, r)
			return
		}
		if n > 1 && query.Get("cursor") != middle {
			t.Errorf("request %d has the query %s", n, r.URL.RawQuery)
		}
		switch n {
		case 1:
			_, _ = io.WriteString(w, `{"keys":[],"cursor":"`+middle+`"}`)
		case 2:
			close(waiting)
			<-r.Context().Done()
			close(cancelled)
		case 3:
			http.Error(w, `{"error":{"code":"overloaded","message":"<b>busy</b>"}}`, http.StatusServiceUnavailable)
		default:
			query.Del("cursor")
			r.URL.RawQuery = query.Encode()
			node.ServeHTTP(w, r)
		}
	})
	p := browser.Open(t, url, browser.Options{Allow: regexp.MustCompile(`status of 503`)})
	p.Type("#key", "ra")
	p.Click("#list")
	p.WaitText("#list-state", "0 keys so far, in 50 % of the ordinary keys")
	wantTrue(t, p, `(e => e.checkVisibility() && e.value === 0.5)(document.querySelector("#list-progress"))`)
	<-waiting
	p.Click("#list-run")
	<-cancelled
	waitList(p, "Continue")
	p.Click("#list-run")
	waitList(p, "<b>busy</b>")
	p.Click("#list-run")
	waitList(p, "1 key in total")
	wantListed(t, p, "rare")
}

func TestListRows(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	inbox := c.nodes[0].Collection("inbox/7")
	for _, row := range []string{"9", "10", "a&row=b"} {
		if _, err := inbox.Put(t.Context(), row, []byte("text of "+row), nil); err != nil {
			t.Fatal(err)
		}
	}
	p := browser.Open(t, c.url()+"#list=inbox/7", browser.Options{})
	p.WaitText("#list-run", "List them")
	chooseScope(p, "rows")
	waitList(p, "3 rows in total")
	wantListed(t, p, "10", "9", "a&row=b")
	p.Click("#keys li:last-child a")
	p.WaitText("#content", "inbox/7, row a&row=b has one value")
	p.WaitText("#copies", "all owners store the same")
	p.Type(valueField, "new")
	p.Click(".put")
	p.WaitText("#outcome", "The value was stored.")
	if got, err := inbox.Get(t.Context(), "a&row=b"); err != nil || len(got.Values) != 1 || string(got.Values[0].Data) != "new" {
		t.Errorf("the row has %v, %v", got, err)
	}
}

// The way back to a list shows what the user has changed meanwhile, without another scan of the cluster.
func TestListAfterEdits(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, fewPartitions)
	c.put(0, "job/1", "v")
	c.putGuarded(dynamo.RedisDatabase0Guarded, "job/2", "v")
	for _, row := range []string{"a", "b"} {
		_, err := c.nodes[0].Collection("job/3").Put(t.Context(), row, []byte("v"), nil)
		must(t, err)
	}
	e := openEditor(c, ordinaryKeys(), c.url())
	back := func(text string, want ...string) {
		e.Eval(`history.back()`, nil)
		e.Wait(`document.querySelector("#list-view").checkVisibility()`)
		waitList(e.Page, text)
		wantListed(t, e.Page, want...)
	}
	list(e.Page, "job/", "2 keys and 1 collection in total")
	var requests int
	e.Eval(listRequests, &requests)

	e.Click("#keys a")
	e.save(".delete", "good", "deleted")
	back("1 key and 1 collection", "job/2 | guarded, db 0", "job/3 | collection")
	e.Click("#keys a")
	e.save(".delete", "good", "deleted")
	back("0 keys and 1 collection", "job/3 | collection")
	for _, key := range []string{"job/4", "unlisted"} {
		showKey(e.Page, key, "does not exist")
		e.save(".put", "good", "stored")
		back("1 key and 1 collection", "job/3 | collection", "job/4")
	}
	wantTrue(t, e.Page, fmt.Sprint(listRequests, " === ", requests))

	// The changes of other clients need a new list.
	c.put(0, "job/5", "v")
	e.WaitText("#list-time", "as of ")
	e.Click("#list-again")
	waitList(e.Page, "2 keys and 1 collection")

	e.Click("#keys a")
	e.Click("#show-rows")
	waitList(e.Page, "2 rows in total")
	e.Click("#keys a")
	e.save(".delete", "good", "deleted")
	back("1 row in total", "b")
}

// Without enough owners, neither a list nor the view of a key claims that there is nothing.
func TestListWithoutEnoughOwners(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.put(0, "k", "v")
	must(t, c.nodes[1].Stop())
	must(t, c.nodes[2].Stop())
	p := browser.Open(t, c.url(), browser.Options{Allow: regexp.MustCompile(`status of 50[34]`)})
	p.WaitText("#ring", "1 of 3 alive")
	list(p, "", "This list is incomplete: ")
	wantTrue(t, p, `!/in total|no such/.test(document.querySelector("#list-view").innerText)`)
	showKey(p, "k", "The collection could not be read: ")
	wantTrue(t, p, `!document.querySelector("#content").innerText.includes("does not exist") && !document.querySelector('option[value="0"]:not(#scope *)')`)
}
