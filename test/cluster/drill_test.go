//go:build tier3

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

const (
	// cartTTL is longer than a shopper needs to find another node, also on a slow machine.
	cartTTL      = 10 * time.Second
	shopperPause = 250 * time.Millisecond
)

// TestDrill cuts the link, repairs it, loses us, rebuilds it and drains eu, with the commands of the runbook. Meanwhile
// shoppers fill carts with sliding TTLs. Only items within the lag of the lost datacentre may be lost, and no item may return
// that a logout has seen.
func TestDrill(t *testing.T) {
	d := &drill{datacentres: newDatacentres(t)}
	eu, us := d.nodes[:3], d.nodes[3:]
	commands := runbookCommands(t, "Remove a datacentre", 4)
	drain, status, remove, rebuild := commands[0], commands[1], commands[2], commands[3]
	forEU := strings.NewReplacer("--datacentre us", "--datacentre eu")
	d.startShoppers()
	d.cutAndHeal()
	items := d.acknowledged()
	d.awaitCaughtUp()
	d.check("after the cut", items, eu[0], us[0])

	d.link.broken.Store(true) // so that us has writes to lose
	d.shopFor(time.Second)
	d.takeDown(us, (*process).kill, eu[0])
	d.link.broken.Store(false)
	d.excuseLag(eu[0], status)
	eu[0].run(".", remove)
	d.check("without us", d.acknowledged(), eu[0])

	for i := 3; i < 6; i++ {
		d.dirs[i] = t.TempDir()
		d.serve(i, "--request-timeout", patientRequest.String(), "--datacentre", "us")
	}
	eu[0].run(".", rebuild)
	d.open(d.nodes)
	d.shopFor(time.Second)

	t.Log(eu[1].run(".", forEU.Replace(drain)))
	d.takeDown(eu, (*process).stop, us[0])
	us[0].run(".", forEU.Replace(remove))
	d.check("without eu", d.acknowledged(), us...)
}

// runbookCommands returns the n commands of a procedure.
func runbookCommands(t *testing.T, heading string, n int) (commands []string) {
	t.Helper()
	_, text, _ := strings.Cut(manualSections(t, "runbook.md")["Procedures"], "### "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n### ")
	for _, m := range regexp.MustCompile(`(?m)^ *\$ (.+)`).FindAllStringSubmatch(text, -1) {
		commands = append(commands, m[1])
	}
	if len(commands) != n {
		t.Fatalf("%q has the commands %q; want %d", heading, commands, n)
	}
	return commands
}

type drill struct {
	*datacentres

	mu     sync.Mutex
	served []*process          // the nodes that shoppers know
	items  map[string]cartItem // the acknowledged ones
	added  int
}

// drillCarts is the number of carts. The shoppers of the even ones prefer eu, and the others us.
const drillCarts = 8

type cartItem struct {
	cart  int
	inUS  bool
	acked time.Time
	fate  itemFate
}

type itemFate int

const (
	mustStay itemFate = iota
	mayBeLost
	mustBeGone
)

func cartPath(cart int) string { return fmt.Sprint("/v1/sets/cart-", cart) }

// open gives shoppers the addresses of nodes: those in eu, and perhaps those in us.
func (d *drill) open(nodes []*process) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.served = slices.Clone(nodes)
}

// startShoppers lets each shopper add items at one node, and at the following ones if that fails.
func (d *drill) startShoppers() {
	d.items = map[string]cartItem{}
	d.open(d.nodes)
	repeat(d.t, drillCarts, shopperPause, func(cart, _ int) {
		for try := range 6 {
			if d.add(cart, 3*(cart%2)+cart%3+try) {
				break
			}
		}
	})
	d.shopFor(time.Second)
}

// add adds a new item and extends the cart's TTL. It reports whether the node has acknowledged that.
func (d *drill) add(cart, node int) bool {
	d.mu.Lock()
	d.added++
	node %= len(d.served)
	name, p := fmt.Sprint("i", d.added), d.served[node]
	d.mu.Unlock()
	ctx, cancel := context.WithTimeout(d.t.Context(), cartTTL/2)
	defer cancel()
	a, err := p.doWithin(ctx, http.MethodPost, cartPath(cart)+"?ttl="+cartTTL.String(), fmt.Appendf(nil, `{"add":[%q]}`, name), nil)
	if err != nil || a.Status != http.StatusOK {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.items[name] = cartItem{cart: cart, inUS: node >= 3, acked: time.Now()}
	return true
}

// shopFor waits until each cart has got an item that much later than now.
func (d *drill) shopFor(length time.Duration) {
	end := time.Now().Add(length)
	untilRarely(d.t, "new items in all carts", func() error {
		carts := map[int]bool{}
		for _, item := range d.acknowledged() {
			if item.acked.After(end) {
				carts[item.cart] = true
			}
		}
		return unless(len(carts) == drillCarts, "only %v have one", carts)
	})
}

func (d *drill) acknowledged() map[string]cartItem {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.items)
}

// setFate changes the fate of the items that match and had to stay.
func (d *drill) setFate(fate itemFate, matches func(cartItem) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, item := range d.items {
		if item.fate == mustStay && matches(item) {
			item.fate = fate
			d.items[name] = item
		}
	}
}

// cutAndHeal cuts the link until each cart has long expired in the datacentre that its shopper does not use. There, half of
// the shoppers then add an item, and the others log out.
func (d *drill) cutAndHeal() {
	crossed := d.awaitCaughtUp()
	d.link.broken.Store(true)
	d.shopFor(time.Second)
	cut := time.Now() // nothing that is acknowledged from now on has crossed the link
	d.shopFor(cartTTL + core.MaxClockError)
	for cart := range drillCarts {
		away := 3 * (1 - cart%2)
		if cart < drillCarts/2 {
			until(d.t, "an item from the other datacentre", func() error { return unless(d.add(cart, away), "it was refused") })
			continue
		}
		if a, err := d.nodes[away].do(http.MethodDelete, cartPath(cart)+"?overwrite", nil); err != nil || a.Status >= http.StatusMultipleChoices {
			d.t.Fatalf("a logout: %d %s, %v", a.Status, a.Body, err)
		}
		d.setFate(mustBeGone, func(i cartItem) bool { return i.cart == cart && i.acked.Before(crossed) })
		d.setFate(mayBeLost, func(i cartItem) bool { return i.cart == cart && i.acked.Before(cut) })
	}
	d.link.broken.Store(false)
}

// awaitCaughtUp waits until the lag shows that all earlier writes have crossed the link. It returns when it has begun.
func (d *drill) awaitCaughtUp() time.Time {
	since := time.Now()
	untilRarely(d.t, "the datacentres to catch up", func() error {
		passed := time.Since(since)
		s, err := d.nodes[0].status()
		behind := func(r nodestatus.Replication) bool { return r.Lag == 0 || r.Duration() > passed || r.Skipped != nil }
		return unless(len(s.Replication) == 2 && !slices.ContainsFunc(s.Replication, behind), "%+v, %v", s.Replication, err)
	})
	return since
}

// takeDown ends the nodes of a datacentre, and waits until another node shows them as dead.
func (d *drill) takeDown(nodes []*process, end func(*process), other *process) {
	for _, p := range nodes {
		end(p)
	}
	untilRarely(d.t, "three dead nodes", func() error {
		s, err := other.status()
		dead := slices.DeleteFunc(s.Members, func(m nodestatus.Member) bool { return m.Status != "dead" })
		return unless(len(dead) == len(nodes), "dead are %v; %v", dead, err)
	})
}

// excuseLag moves the shoppers away from us, and accepts the loss of its items within the lag that a command prints.
func (d *drill) excuseLag(at *process, command string) {
	d.open(d.nodes[:3])
	asked, status := time.Now(), at.run(".", command)
	_, text, _ := strings.Cut(status, "replication lag from us to eu: at most ")
	text, _, _ = strings.Cut(text, "\n")
	lag, err := time.ParseDuration(text)
	if err != nil {
		d.t.Fatalf("%v in\n%s", err, status)
	}
	d.t.Logf("us is lost with a lag of at most %v", lag)
	d.setFate(mayBeLost, func(i cartItem) bool { return i.inUS && i.acked.After(asked.Add(-lag)) })
}

// check compares the carts at some nodes with acknowledged items.
func (d *drill) check(when string, items map[string]cartItem, nodes ...*process) {
	for _, p := range nodes {
		found := map[string]bool{}
		for cart := range drillCarts {
			var body struct{ Members []string }
			a, err := p.do(http.MethodGet, cartPath(cart)+"?quorum=strict&r=3", nil)
			if err != nil || a.Status != http.StatusOK || json.Unmarshal(a.Body, &body) != nil {
				d.t.Fatalf("%s, cart %d at %s: %d %s, %v", when, cart, p.ID, a.Status, a.Body, err)
			}
			for _, name := range body.Members {
				found[name] = true
			}
		}
		var present, missing [mustBeGone + 1]int
		for name, item := range items {
			if found[name] {
				present[item.fate]++
			} else {
				missing[item.fate]++
			}
		}
		d.t.Logf("%s, %s has %d items; %d are logged out, and %d lost within the lag or beside a logout", when, p.ID, len(found), missing[mustBeGone], missing[mayBeLost])
		if missing[mustStay]+present[mustBeGone] > 0 {
			d.t.Errorf("%s, %s has lost %d items, and has %d that a logout had seen", when, p.ID, missing[mustStay], present[mustBeGone])
		}
	}
}
