package main

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// second opens the console of n2 for a second operator, with a key that has a TTL.
func (e *editor) second(key string) *editor {
	e.t.Helper()
	other := openEditor(e.cluster, e.kind, "http://"+e.cluster.nodes[1].Addr()+"/#key="+key)
	other.WaitText("#content .part", "expires ")
	return other
}

// heldEditor is an editor whose writes a test can stop on their way to the node.
type heldEditor struct {
	*editor
	holds chan chan struct{} // the next write takes a channel, and sends on it when it arrives and before it goes on
}

// holdWrites lets an editor reach its node through a proxy.
func holdWrites(e *editor) heldEditor {
	holds := make(chan chan struct{}, 1)
	e.Navigate(e.cluster.proxy("/v1/", func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method != http.MethodGet && len(holds) > 0 {
			signals := <-holds
			for range 2 {
				select {
				case signals <- struct{}{}:
				case <-e.t.Context().Done():
				}
			}
		}
		node.ServeHTTP(w, r)
	}))
	e.Eval(`window.confirm = () => true`, nil)
	return heldEditor{e, holds}
}

// race clicks on a button, and runs a function after the page has sent its write, but before the node gets it.
func (e heldEditor) race(button string, meanwhile func(), level, text string) {
	e.t.Helper()
	signals := make(chan struct{})
	e.holds <- signals
	e.Click(button)
	<-signals
	meanwhile()
	<-signals
	e.WaitText("#outcome ."+level, text)
}

// A TTL does not replace an expiry that its page has not shown.
func TestConflictOfExpiries(t *testing.T) {
	t.Parallel()
	forEachKind(t, func(e *editor) {
		e.create("", "SET", "text", "a")
		other := e.second("text")
		for _, c := range []struct{ command, typed, button string }{
			{"SET text a", "", ".put"},
			{"SET edited a", "b", ".put"},
			{"INCR counter", "", ".put"},
			{"SADD deleted a", "", ".delete"},
			{"HSET hash a 1", "", ".set-ttl"},
		} {
			command := strings.Fields(c.command)
			key := command[1]
			e.create("", command...)
			showKey(other.Page, key, "expires ")
			other.Type(ttlField, "never")
			other.save(`form:has(`+ttlField+`) [type="submit"]`, "good", "The key never expires.")
			if c.typed != "" {
				e.typeAtEnd(c.typed)
			}
			e.Type(ttlField, "5h")
			e.save(c.button, "bad", otherClient)
			e.want("TTL "+key, "-1")
		}

		// The user has seen the present expiry, and can now replace it.
		e.Click("#again")
		e.WaitText("#content", "It never expires.")
		e.save(".set-ttl", "good", "The key expires ")
	})
}

// Another operator writes after the page has sent its write.
func TestRaces(t *testing.T) {
	t.Parallel()
	forEachKind(t, func(first *editor) {
		e := holdWrites(first)
		e.create("", "SET", "text", "a")
		other := e.second("text")
		removeTTL := func(button string) func() {
			return func() {
				other.Type(ttlField, "never")
				other.save(button, "good", "The key never expires.")
			}
		}

		// An edit of the value keeps the expiry that the key has at that moment.
		e.typeAtEnd("b")
		e.race(".put", removeTTL(".put"), "good", "The value was stored.")
		e.want("GET text", "ab")
		e.want("TTL text", "-1")

		e.typeAtEnd("c")
		e.race(".put", func() { e.app.do("SET", "text", "late") }, "bad", otherClient)
		wantTrue(e.t, e.Page, `!document.querySelector("#outcome").textContent.includes("version")`)
		e.want("GET text", "late")

		e.create("", "HSET", "user", "name", "Ada")
		showKey(other.Page, "user", "expires ")
		e.Type(ttlField, "5h")
		e.race(".set-ttl", removeTTL(".set-ttl"), "bad", otherClient)
		e.want("TTL user", "-1")

		// A change of another field is no conflict, but one of the same field is.
		e.Click(".edit")
		e.typeAtEnd("m")
		e.race(".put", func() { e.app.do("HSET", "user", "visits", "1") }, "good", "The field name was stored.")
		showKey(other.Page, "user", "Adam")
		e.Click(".edit")
		e.Type(valueField, "Eve")
		e.race(".put", func() {
			other.Click(".edit")
			other.Type(valueField, "Bob")
			other.save(".put", "good", "The field name was stored.")
		}, "bad", otherClient)
		e.want("HGET user name", "Bob")
	})
}

func TestRaceToCreateAGuardedKey(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	e := holdWrites(openEditor(c, guardedKeys(), c.url()))
	showKey(e.Page, "lock", "does not exist")
	e.Eval(fmt.Sprintf(`document.querySelector("#create select").value = %d`, dynamo.RedisDatabase0Guarded), nil)
	e.Type(valueField, "mine")
	e.race(".put", func() { e.app.do("SET", "lock", "theirs") }, "bad", otherClient+" first. Nothing was written.")

	// The text stays, but does not go to another database by itself.
	e.Click("#again")
	e.WaitText("#content .value", "theirs")
	e.wantField("#create "+valueField, "mine")
	e.wantField("#create select", "")
}

// Of the changes that reach all nodes at the same moment, one wins.
func TestSimultaneousChangesOfAField(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	for _, k := range []kind{ordinaryKeys(), guardedKeys()} {
		app := c.dialRedis(0, k.database)
		for round := range 20 {
			key := fmt.Sprint("map", round)
			app.do("HSET", key, "a", "0")
			results := make([]error, len(c.nodes))
			var changes sync.WaitGroup
			for i, n := range c.nodes {
				// The field a has the value 0.
				body := fmt.Appendf(nil, `{"name_base64":"YQ==","value_base64":%q,"if":{"type":"map","value_base64":"MA=="}}`,
					base64.StdEncoding.EncodeToString([]byte(n.ID())))
				changes.Go(func() {
					_, results[i] = testclient.At(n.Addr()).Want(t.Context(), http.StatusNoContent, http.MethodPost, "/v1/content/"+key+k.query, body, nil)
				})
			}
			changes.Wait()
			var winners []string
			for i, err := range results {
				if err == nil {
					winners = append(winners, c.nodes[i].ID())
				} else if !strings.Contains(err.Error(), "condition_failed") {
					t.Errorf("%s key: %v", k.name, err)
				}
			}
			if stored := app.do("HGET", key, "a")[0]; len(winners) != 1 || winners[0] != stored {
				t.Errorf("%s key: the winners are %q, and the field has %q", k.name, winners, stored)
			}
		}
	}
}
