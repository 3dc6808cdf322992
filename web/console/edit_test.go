package main

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/web/browser"
)

// The first fields of their kind in the view of a key.
const valueField, ttlField, entryField = `[name="value"]`, `[name="ttl"]`, `[name="entry"]`

// otherClient begins the message for an edit that has lost against another write.
const otherClient = "Another client has written the key"

// kind is a kind of keys.
type kind struct {
	name     string
	database int    // for Redis clients
	query    string // of the HTTP API
}

func ordinaryKeys() kind { return kind{"ordinary", dynamo.RedisDatabase0Ordinary, ""} }
func guardedKeys() kind  { return kind{"guarded", 0, "?db=0"} }

// editor is an operator with the console, and an application that uses one kind of keys.
type editor struct {
	*browser.Page
	kind
	t       *testing.T
	cluster *cluster
	app     *redisConn
}

// forEachKind runs a test with ordinary keys, and with the guarded keys of Redis database 0.
func forEachKind(t *testing.T, test func(*editor)) {
	t.Helper()
	for _, k := range []kind{ordinaryKeys(), guardedKeys()} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 3, nil)
			test(openEditor(c, k, c.url()))
		})
	}
}

func openEditor(c *cluster, k kind, url string) *editor {
	c.t.Helper()
	p := browser.Open(c.t, url, browser.Options{Allow: regexp.MustCompile(`status of (400|404|412|502)`)})
	p.Eval(`window.confirm = () => true`, nil)
	return &editor{Page: p, kind: k, t: c.t, cluster: c, app: c.dialRedis(0, k.database)}
}

// create runs a Redis command whose first argument is a key, gives that key a TTL, and shows it. It returns the expiry.
func (e *editor) create(heading string, command ...string) (expires string) {
	e.t.Helper()
	e.app.do(command...)
	e.app.do("EXPIRE", command[1], "3600")
	showKey(e.Page, command[1], command[1]+" "+heading)
	e.WaitText("#content .part", "expires ")
	return e.expiry(command[1])
}

// expiry returns when a key expires, with nanoseconds, or nothing if it never does.
func (e *editor) expiry(key string) string {
	e.t.Helper()
	var answer struct{ Expires string }
	must(e.t, testclient.At(e.cluster.nodes[0].Addr()).JSON(e.t.Context(), http.MethodGet, "/v1/ttl/"+key+e.query, nil, &answer))
	return answer.Expires
}

func (e *editor) wantExpiry(key, want string) {
	e.t.Helper()
	if got := e.expiry(key); got != want {
		e.t.Errorf("%s expires at %q, want %q", key, got, want)
	}
}

// want checks the reply to a Redis command whose words have no spaces.
func (e *editor) want(command string, want ...string) {
	e.t.Helper()
	if got := e.app.do(strings.Fields(command)...); !slices.Equal(got, want) {
		e.t.Errorf("%s replies %.200q, want %.200q", command, got, want)
	}
}

// typeAtEnd presses keys at the end of the text in the editor.
func (e *editor) typeAtEnd(keys string) {
	e.t.Helper()
	e.Eval(fmt.Sprintf(`(e => { e.focus(); e.selectionStart = e.value.length; })(document.querySelector(%q))`, valueField), nil)
	e.Press(keys)
}

// save clicks on a button, and waits for a note with a level and a text.
func (e *editor) save(button, level, text string) {
	e.t.Helper()
	e.Click(button)
	e.Wait(`document.querySelector("#outcome .note")`)
	if got := e.Text("#outcome"); !strings.Contains(got, text) {
		e.t.Fatalf("the page says %q, want %q", got, text)
	}
	e.WaitText("#outcome ."+level, text)
}

// inRow returns the selector of a button beside the entry with a number, from 1.
func inRow(n int, button string) string {
	return fmt.Sprintf(".entries tr:nth-child(%d) %s", n, button)
}

func allBytes() string {
	all := make([]byte, 256)
	for i := range all {
		all[i] = byte(i)
	}
	return string(all)
}

// An edit of each kind of value leaves all other bytes, and the expiry, as they were.
func TestEditsChangeNothingElse(t *testing.T) {
	t.Parallel()
	forEachKind(t, func(e *editor) {
		editValues(e)
		editTooLargeValue(e)
		editCounter(e)
		editHash(e)
		editSet(e)
		if e.kind == guardedKeys() {
			editSortedSet(e)
			showQueues(e)
			wantTrue(e.t, e.Page, `fetch("v1/keys").then(r => r.json()).then(page => page.keys.length === 0)`)
		} else {
			editSiblings(e)
			editRow(e)
		}
		wantTrue(e.t, e.Page, noMarkup)
	})
}

func editValues(e *editor) {
	for _, v := range []struct{ key, value, typed, added string }{
		{"text", "\ufeff <u>ä\u00a0\u202e\\x41\t\n\n", `\n` + kb.Enter, "\\n\n"},
		{"empty", "", "x", "x"},
		{"crlf", "a,b\r\n1,2\r\n", "3,4" + kb.Enter, "3,4\r\n"},
		{"mixed", "ä\r\nb\nc\r\x00\u0085\\x41", `\x0d\\`, "\r\\"},
		{"binary", allBytes(), `ä\xFE`, "ä\xfe"},
		{"large", strings.Repeat("a long line with €\n", 5000), "x", "x"},
	} {
		expires := e.create("has one value", "SET", v.key, v.value)
		e.save(".put", "warn", "You have changed nothing")
		e.typeAtEnd(v.typed)
		e.save(".put", "good", "The value was stored.")
		e.want("GET "+v.key, v.value+v.added)
		e.wantExpiry(v.key, expires)
	}

	showKey(e.Page, "binary", "stands for a byte")
	e.typeAtEnd(`\q`)
	e.save(".put", "bad", "Nothing was written")
	e.Click(".discard")
	e.Type(ttlField, "never")
	e.save(".put", "good", "The key never expires.")
	e.want("GET binary", allBytes()+"ä\xfe")
	e.wantExpiry("binary", "")
}

func editTooLargeValue(e *editor) {
	value := strings.Repeat("\xff", 200_000)
	e.create("has one value", "SET", "huge", value)
	e.WaitText("#content", "too large to edit here")
	wantTrue(e.t, e.Page, `document.querySelector(".part textarea, .part .put") === null`)
	e.Type(ttlField, "7d")
	e.save(".set-ttl", "good", "The key expires ")
	e.want("GET huge", value)
	expires, err := time.Parse(time.RFC3339, e.expiry("huge"))
	if err != nil || time.Until(expires) < 6*24*time.Hour {
		e.t.Errorf("the key expires at %v: %v", expires, err)
	}
}

func editCounter(e *editor) {
	heading := map[kind]string{ordinaryKeys(): "is a counter", guardedKeys(): "has one value"}[e.kind]
	expires := e.create(heading, "INCRBY", "visits", "9007199254740993")
	e.typeAtEnd(kb.Backspace + "5")
	e.save(".put", "good", "The value was stored.")
	e.want("INCR visits", "9007199254740996")
	e.wantExpiry("visits", expires)
}

func editHash(e *editor) {
	heading := map[kind]string{ordinaryKeys(): "is a map with 4 fields", guardedKeys(): "is a hash with 4 fields"}[e.kind]
	expires := e.create(heading, "HSET", "user", "<u>name", "<u>Ada\r\n", "old", "", "photo", allBytes(), "\xff", "\r")
	e.WaitText(".entries", "<u>name<u>Ada")
	e.app.do("HSET", "user", "seen", "1") // the change of another field is no conflict
	e.Click(inRow(1, ".edit"))
	e.typeAtEnd("L")
	e.save(".put", "good", "The field <u>name was stored.")
	e.Click(inRow(5, ".edit"))
	e.typeAtEnd("x")
	e.save(".put", "good", `The field \xff was stored.`)
	e.save(inRow(2, ".remove"), "good", "The field old was removed.")
	e.Type(entryField, "photo")
	e.save(".put", "bad", "The field photo exists already")
	e.Type(entryField, "__proto__"+kb.Tab+"new")
	e.save(".put", "good", "The field __proto__ was stored.")
	e.want("HGETALL user", "<u>name", "<u>Ada\r\nL", "__proto__", "new", "photo", allBytes(), "seen", "1", "\xff", "\rx")
	e.wantExpiry("user", expires)
}

func editSet(e *editor) {
	expires := e.create("is a set with 3 members", "SADD", "tags", "", "a\r\n", "\xff")
	e.Type(entryField, "<u>b")
	e.save(".put", "good", "The member <u>b was stored.")
	e.save(inRow(1, ".remove"), "good", "was removed.")
	e.wantExpiry("tags", expires)
	e.Type(ttlField, "never")
	e.save(".set-ttl", "good", "The key never expires.")
	e.want("SMEMBERS tags", "<u>b", "a\r\n", "\xff")
	e.wantExpiry("tags", "")
}

func editSortedSet(e *editor) {
	expires := e.create("is a sorted set with 4 members", "ZADD", "ranks", "-inf", "\xff", "0.1", "ann", "2", "bob", "3", "cy")
	e.WaitText(inRow(1, ""), `\xff-inf`)
	e.Click(inRow(3, ".edit"))
	e.Type(valueField, "many")
	e.save(".put", "bad", "not a valid float")
	e.Type(valueField, "-2.50")
	e.save(".put", "good", "The member bob has the score -2.5.")
	e.save(inRow(4, ".remove"), "good", "The member cy was removed.")
	e.want("ZRANGE ranks 0 -1 WITHSCORES", "\xff", "-inf", "bob", "-2.5", "ann", "0.1")
	e.wantExpiry("ranks", expires)
}

// Of lists and streams, only the expiry can be edited.
func showQueues(e *editor) {
	e.create("is a list with 2 elements", "RPUSH", "jobs", "<u>a", "b")
	e.WaitText(inRow(1, ""), "0<u>a")
	e.Type(ttlField, "never")
	e.save(".set-ttl", "good", "The key never expires.")
	e.want("LRANGE jobs 0 -1", "<u>a", "b")

	e.app.do("XADD", "log", "1", "to", "ada")
	e.app.do("XGROUP", "CREATE", "log", "<b>mailers", "0")
	e.app.do("EVAL", "redis.call('XREADGROUP', 'GROUP', '<b>mailers', 'ann', 'STREAMS', 'log', '>') return 1", "0")
	e.create("is a stream with 2 entries", "XADD", "log", "2", "to", "bob")
	e.WaitText(inRow(2, ""), "2-0to: bob")
	e.WaitText(".group h3", "Group <b>mailers")
	e.WaitText(".group tbody tr", "1-0ann")
}

func editSiblings(e *editor) {
	for _, key := range []string{"merged", "kept"} {
		e.cluster.put(0, key, "a\r", dynamo.WithW(3), dynamo.WithTTL(time.Hour))
	}
	first := e.expiry("kept")
	for _, key := range []string{"merged", "kept"} {
		e.cluster.put(0, key, "\xff", dynamo.WithW(3), dynamo.WithTTL(2*time.Hour))
	}
	newest := e.expiry("merged")

	showKey(e.Page, "merged", "like the newest sibling")
	e.save(".put", "good", "The siblings were merged.")
	wantValues(e.t, e.cluster, "merged", "a\r\n\xff")
	e.wantExpiry("merged", newest)

	showKey(e.Page, "kept", "has 2 siblings")
	e.save(".keep", "good", "The other siblings were replaced.")
	wantValues(e.t, e.cluster, "kept", "a\r")
	e.wantExpiry("kept", first)
}

func editRow(e *editor) {
	inbox := e.cluster.nodes[0].Collection("inbox")
	_, err := inbox.Put(e.t.Context(), "r", []byte("Hi\r\n\xff"), nil, dynamo.WithTTL(time.Hour))
	must(e.t, err)
	expires := e.expiry("inbox?row=r")
	e.Eval(`location.hash = "#key=inbox&row=r"`, nil)
	e.WaitText("#content", "inbox, row r has one value")
	e.typeAtEnd("x")
	e.save(".put", "good", "The value was stored.")
	e.wantExpiry("inbox?row=r", expires)
	e.Type(ttlField, "never")
	e.save(".put", "good", "The key never expires.")
	if got, err := inbox.Get(e.t.Context(), "r"); err != nil || len(got.Values) != 1 || string(got.Values[0].Data) != "Hi\r\n\xffx" {
		e.t.Errorf("the row has %v, %v", got, err)
	}
}

// An edit replaces nothing that the page has not shown.
func TestEditsOfOutdatedPages(t *testing.T) {
	t.Parallel()
	forEachKind(t, func(e *editor) {
		for key, commands := range map[string][2][]string{
			"hash": {{"HSET", "hash", "a", "1"}, {"HSET", "hash", "late", "2"}},
			"set":  {{"SADD", "set", "a"}, {"SADD", "set", "late"}},
			"text": {{"SET", "text", "a"}, {"SET", "text", "late"}},
		} {
			e.create("", commands[0]...)
			e.app.do(commands[1]...)
			e.save(".delete", "bad", otherClient)
			e.Click("#again")
			e.WaitText("#content", "late")
			e.save(".delete", "good", "The key was deleted.")
			e.want("EXISTS "+key, "0")
		}

		e.create("", "HSET", "user", "name", "Ada")
		e.app.do("HSET", "user", "name", "Bob")
		e.Click(".edit")
		e.typeAtEnd("m")
		e.save(".put", "bad", otherClient)
		wantTrue(e.t, e.Page, `document.querySelector("textarea").value === "Adam"`)
		e.save(".remove", "bad", otherClient)
		e.want("HGETALL user", "name", "Bob")
		e.Click("#again")
		e.save(".remove", "good", "It was the last one, so the key no longer exists.")

		// The application renews a session, and later ends it.
		e.create("", "SET", "session", "a")
		e.app.do("EXPIRE", "session", "9000")
		renewed := e.expiry("session")
		e.typeAtEnd("b")
		e.save(".put", "good", "The value was stored.")
		e.wantExpiry("session", renewed)
		e.app.do("DEL", "session")
		e.typeAtEnd("c")
		e.save(".put", "bad", "The key has expired or was deleted since")
		e.want("EXISTS session", "0")
	})
}

// Keys with one name in several databases are edited apart, and a further one is created only on request.
func TestKeysWithOneName(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	e := openEditor(c, guardedKeys(), c.url())
	create := func(database int, value string) {
		e.Eval(fmt.Sprintf(`document.querySelector("#create select").value = %d`, database), nil)
		e.Type("#create "+valueField, value)
		e.save("#create .put", "good", "The value was stored.")
	}
	showKey(e.Page, "job", "job does not exist")
	create(16, "for Redis")
	e.WaitText("#content", "job has one value guarded, db 0")
	wantTrue(t, e.Page, `!document.querySelector("#create .put").checkVisibility() && !document.querySelector(".copy")`)
	wantValues(t, c, "job")

	e.Click("#create summary")
	create(0, "ordinary")
	e.WaitText("#copies", "those of the ordinary key")
	e.Type(`[data-database="16"] `+valueField, "changed")
	e.save(`[data-database="16"] .put`, "good", "The value was stored.")
	wantValues(t, c, "job", "ordinary")
	e.save(`[data-database="0"] .delete`, "good", "The key was deleted.")
	e.want("GET job", "changed")
	wantValues(t, c, "job")
}

// The message after a write follows from what the node says, even if another client writes at the same moment.
func TestMessagesFollowTheResult(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	type handler = func(http.ResponseWriter, *http.Request, http.Handler)
	next := make(chan handler, 1) // for the next write
	e := openEditor(c, ordinaryKeys(), c.proxy("/v1/", func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodGet {
			node.ServeHTTP(w, r)
			return
		}
		(<-next)(w, r, node)
	}))
	first := func(write func() error) handler {
		return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if err := write(); err != nil {
				t.Error(err)
			}
			node.ServeHTTP(w, r)
		}
	}
	putOther := first(func() error {
		_, err := c.nodes[1].Put(t.Context(), "cart", []byte("other"), nil, dynamo.WithW(3))
		return err
	})

	showKey(e.Page, "cart", "does not exist")
	e.typeAtEnd("milk")
	next <- putOther
	e.save(".put", "warn", "your value is one of 2 siblings")
	next <- putOther
	e.save(".delete", "warn", "another client has changed the key too")
	wantValues(t, c, "cart", "other")

	e.create("is a set", "SADD", "tags", "shown")
	next <- first(func() error { return c.nodes[1].Set("tags", dynamo.WithW(3)).Add(t.Context(), "late") })
	e.save(".delete", "warn", "another client has changed the key too")
	e.want("SMEMBERS tags", "late")

	next <- func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { w.WriteHeader(http.StatusBadGateway) }
	e.save(".delete", "bad", "the write may or may not be stored")

	// The condition protects a guarded key between the page's last read and its write.
	e.kind, e.app = guardedKeys(), c.dialRedis(0, 0)
	for key, button := range map[string]string{"deleted": ".delete", "edited": ".remove"} {
		e.create("is a hash", "HSET", key, "shown", "1")
		next <- first(func() error {
			_, err := c.nodes[0].Guarded(key, dynamo.WithDatabase(dynamo.RedisDatabase0Guarded)).Put(t.Context(), []byte("late"))
			return err
		})
		e.save(button, "bad", otherClient)
		e.want("GET "+key, "late")
	}
}
