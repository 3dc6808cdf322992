package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/web/browser"
)

func (c *cluster) putGuarded(database int, key, value string) {
	c.t.Helper()
	_, err := c.nodes[0].Guarded(key, dynamo.WithDatabase(database), dynamo.WithTimeout(time.Minute)).Put(c.t.Context(), []byte(value))
	must(c.t, err)
}

func TestRightsInSomeDatabases(t *testing.T) {
	t.Parallel()
	hash, err := users.Hash("the secret")
	must(t, err)
	file := filepath.Join(t.TempDir(), "users.txt")
	must(t, os.WriteFile(file, []byte("zero "+hash+" read@0\ntwo "+hash+" read@2 write@2\nblind "+hash+" write\n"), 0o600))
	c := startCluster(t, 3, func(i int, c *dynamo.Config) {
		fewPartitions(i, c)
		c.Users = file
		c.Insecure = true
	})
	c.put(0, "k", "of the ordinary key")
	c.putGuarded(dynamo.RedisDatabase0Guarded, "k", "of database 0")
	c.putGuarded(2, "k", "of database 2")
	p := browser.Open(t, c.url(), browser.Options{Allow: regexp.MustCompile(`status of (401|412)|status of 403 .*/v1/guarded\?db=3`)})
	signIn := func(name string) {
		p.Type("#name", name+kb.Tab+"the secret"+kb.Enter)
		p.Eval(`window.confirm = () => true`, nil)
	}

	signIn("zero")
	list(p, "", "2 keys in the databases that you may list")
	wantListed(t, p, "k", "k | guarded, db 0")
	p.Click("#keys a")
	p.WaitText(`[data-database="0"]`, "of the ordinary key")
	p.WaitText(`[data-database="16"]`, "of database 0")
	wantTrue(t, p, `document.querySelectorAll(".part").length === 2 && !document.querySelector("#content form, #outcome .note")`)
	showKey(p, "other", "other does not exist in the databases that you may read")

	p.Eval(`location.hash = "#list=&in=3"`, nil)
	p.Click("#list-run")
	p.WaitText("#list-problem", "needs the right read for all keys in database 3, and has read@0,100")

	p.Click("#sign-out")
	signIn("two")
	p.Eval(`location.hash = "#"`, nil)
	list(p, "", "1 key in the databases that you may list")
	wantTrue(t, p, `document.querySelector("#list-problem").hidden`)
	wantListed(t, p, "k | guarded, db 2")
	p.Click("#keys a")
	p.Type(valueField, "changed")
	p.Click(".put")
	p.WaitText("#outcome .good", "The value was stored.")
	p.WaitText(`[data-database="2"] .value`, "changed")
	wantTrue(t, p, `document.querySelectorAll(".part").length === 1 && !document.querySelector("#create")`)

	// Without the right to read, a guarded key is only created, and the page asks before it replaces an ordinary one.
	p.Click("#sign-out")
	signIn("blind")
	p.WaitText("#content", "k is hidden")
	p.Eval(`document.querySelector("#create select").value = 2`, nil)
	p.Type(valueField, "unseen")
	p.Click(".put")
	p.WaitText("#outcome .bad", otherClient)
	p.Eval(`document.querySelector("#create select").value = 0; window.confirm = text => window.asked = text`, nil)
	p.Click(".put")
	p.WaitText("#outcome .warn", "The page cannot read the result.")
	wantTrue(t, p, `asked.includes("Replace its content and its TTL")`)
	wantValues(t, c, "k", "unseen")
}

func TestClusterWithSecret(t *testing.T) {
	t.Parallel()
	shared, file := secret.New(), filepath.Join(t.TempDir(), "dynamo.secret")
	must(t, os.WriteFile(file, []byte(shared.Line()), 0o600))
	c := startCluster(t, 3, func(_ int, c *dynamo.Config) { c.SecretFile = file })
	c.putGuarded(dynamo.RedisDatabase0Guarded, "session", "ann")
	p := browser.Open(t, "about:blank", browser.Options{
		Allow: regexp.MustCompile(`status of 401`), Flags: map[string]any{"ignore-certificate-errors": true},
	})
	for _, scheme := range []string{"https", "http"} { // loopback needs no TLS
		p.Navigate(scheme + "://" + c.nodes[0].Addr() + "/#key=session")
		p.WaitText("#sign-in:not([hidden])", "This cluster has a secret")
		p.Press("a wrong one" + kb.Enter)
		p.WaitText("#refused", "is wrong")
		p.Type("#secret", shared.Password()+kb.Enter)
		p.Type(valueField, "over "+scheme)
		p.Click(".put")
		p.WaitText("#outcome .good", "The value was stored.")
		p.WaitText(`[data-database="16"] .value`, "over "+scheme)
		p.Click("#home")
		p.WaitText(`#members [data-node="n3"]`, "MiB free")
	}
}
