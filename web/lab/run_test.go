//go:build simbugs

package main

import (
	"fmt"
	"strings"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"

	"github.com/dynamo-kv/dynamo/internal/testkit/lab"
	"github.com/dynamo-kv/dynamo/web/browser"
)

// inView is true if the whole message of a refusal is in the window, and nothing covers it.
const inView = `(e => {
	const box = e.getBoundingClientRect();
	const inside = box.top >= 0 && box.left >= 0 && box.bottom <= innerHeight && box.right <= innerWidth;
	return inside && document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2) === e;
})(document.getElementById("problem"))`

// paused opens the laboratory with a cluster of three nodes that stands still at its beginning.
func paused(t *testing.T, o browser.Options) page {
	t.Helper()
	p := open(t, o)
	p.press("#rewind")
	p.typeLine("nodes 3")
	return p
}

func (p page) typeLine(line string) {
	p.t.Helper()
	p.Type("#line", line)
	p.press("#run")
}

// script returns the run in the address bar, as one line.
func (p page) script() string {
	p.t.Helper()
	script, _, err := lab.ParseLink(p.value("location.href"))
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.ReplaceAll(script.String(), "\n", "; ")
}

func (p page) wantScript(want string) {
	p.t.Helper()
	if got := p.script(); got != want {
		p.t.Errorf("the address has the run\n%s\ninstead of\n%s", got, want)
	}
}

func TestRefusalChangesNothing(t *testing.T) {
	p := paused(t, browser.Options{Width: 390, Height: 844})
	p.typeLine("put alice n1 cart tea; wait 1s; wipe n2; wait 1s; get bob n1 cart")
	p.press("#action-2")
	state := func() string { return p.Text("main") + p.value(fingerprint) + p.script() }
	before := state()
	refused := func(message string) {
		t.Helper()
		p.WaitText("#problem", message)
		p.Wait(inView)
		if after := state(); after != before {
			t.Errorf("the refusal %q has changed\n%s\nto\n%s", message, before, after)
		}
	}
	p.press("#wipe")
	refused("n1 keeps its disk")
	for line, message := range map[string]string{
		"kill n1; start n3":          `refuse "start n3": n3 runs already`,
		"kill n1; wait 1s; kill n1":  "n1 is off already",
		"nodes 4; kill n1; start n4": "n4 runs already",
	} {
		p.typeLine(line)
		refused(message)
		if got := p.value(`document.getElementById("line").value`); got != line {
			t.Errorf("after the refusal of %q, the field has %q", line, got)
		}
	}
	p.press("#dismiss")
	p.Wait(`!document.getElementById("problem").checkVisibility()`)

	p.press("#finish")
	p.typeLine("start n1")
	p.WaitText("#problem", "n1 runs already")
	if label := p.Text("#play"); label != "Play" {
		t.Errorf("a refusal has started a run that had ended; the button says %q", label)
	}
}

func TestButtonKeepsATypedScript(t *testing.T) {
	p := paused(t, browser.Options{})
	p.typeLine("kill n2; wait 30s; start n2")
	p.press("#put")
	p.wantScript("nodes 3; seed 1; kill n2; put alice n1 cart tea; wait 30s; start n2")
	p.press("#finish")
	p.WaitText("#actions li.done:last-child", "n2 starts")
	p.press("#action-1")
	p.press("#drop")
	p.wantScript("nodes 3; seed 1; kill n2")
}

func TestComparisonReplaysTheAttempt(t *testing.T) {
	p := open(t, browser.Options{})
	p.press("#tab-challenges")
	p.choose("challenge", "2. "+lab.Challenges()[1].Title)
	p.Wait(`document.getElementById("compare").disabled`)
	p.press("#try")
	p.press("#play")
	p.typeLine("put carol n2 mine a; wait 1s; put bob n2 mine b; wait 1s; delete bob n2 mine; wait 1s; check")
	p.press("#finish")
	p.WaitText("#verdict", "The write mine = a is lost.")
	attempt := p.script()
	p.choose("speed", "1000")
	p.press("#compare")
	p.WaitText("#verdict", "nothing is lost")
	p.wantScript(strings.Replace(attempt, fmt.Sprintf("off %s; ", lab.Challenges()[1].Bug), "", 1))
	p.Eval("history.back()", nil)
	p.WaitText("#verdict", "The write mine = a is lost.")
}

// reload loads the address again, and waits until the new page runs.
func (p page) reload() {
	p.t.Helper()
	p.Eval(`window.isOld = true; location.reload()`, nil)
	p.Wait(`!window.isOld && document.getElementById("loading")?.hidden`)
}

func TestAddressHoldsTheRun(t *testing.T) {
	p := open(t, browser.Options{})
	p.Wait(`location.hash === ""`)
	p.press("#step-4")
	p.reload()
	p.WaitText("#tour", lab.Tour()[3].Title)

	p.press("#show-all")
	p.choose("speed", "1000")
	p.waitEnd()
	p.choose("speed", "1")
	p.typeLine("nodes 4; seed 7; put alice n4 cart milk")
	p.WaitText(latestAction, "acknowledged")
	if got := p.script(); !strings.HasPrefix(got, "nodes 4; seed 7; put alice n4 cart milk; wait ") {
		t.Errorf("the address has the run %q, which ends before the answer", got)
	}
	p.WaitText("#promised", "milk is on 3 disks")
	p.press("#play")
	want := p.Text("#time") + p.value(fingerprint)
	p.reload()
	p.waitEnd()
	if got := p.Text("#time") + p.value(fingerprint); got != want {
		t.Errorf("the address leads to %s instead of %s", got, want)
	}

	p.choose("size", "5")
	p.press("#new")
	p.Wait(`document.querySelectorAll(".node").length === 5`)
	p.Eval("history.back()", nil)
	p.WaitText("#promised", "milk is on 3 disks")
	p.Eval("history.back()", nil)
	p.WaitText("#tour", lab.Tour()[3].Title)
}

func TestTourShowsPhi(t *testing.T) {
	p := visit(t, "#step=9", browser.Options{})
	p.WaitText("#tour", "Gossip and phi")
	const phi = `.phi[data-of="n2"]`
	p.Wait(fmt.Sprintf(`document.querySelector(%q)?.checkVisibility() && document.getElementById("about-phi").checkVisibility()`, phi))
	p.press("#show-all")
	lowestAfter := func(action string) (lowest float64) {
		p.press(action)
		if _, err := fmt.Sscanf(p.Text(phi), "phi %f", &lowest); err != nil {
			t.Fatalf("%q: %v", p.Text(phi), err)
		}
		return lowest
	}
	if atKill, atStart := lowestAfter("#action-1"), lowestAfter("#action-2"); atKill >= 1 || atStart < 8 {
		t.Errorf("n2 has phi %v when it is killed, and %v before its next heartbeat", atKill, atStart)
	}
}

// The disks show the key of a typed request, even if the visitor has chosen another one before.
func TestTypedWriteIsShown(t *testing.T) {
	p := paused(t, browser.Options{})
	for _, beginning := range []string{"", "nodes 4; ", "seed 2; wait 1s; "} {
		p.typeLine("nodes 3; put alice n1 old tea; wait 1s; put alice n1 other tea; wait 1s")
		p.press("#finish")
		p.choose("shown", "old")
		p.typeLine(beginning + "put alice n1 new milk; wait 1s")
		p.press("#finish")
		p.WaitText("#promised", "milk is on 3 disks")
	}
	p.choose("shown", "new")
	p.typeLine("nodes 5")
	if keys := p.Text("#shown"); keys != "cart" {
		t.Errorf("a new cluster offers the keys %q", keys)
	}
}

func TestLastWaitIsShown(t *testing.T) {
	p := paused(t, browser.Options{})
	p.typeLine("kill n2; wait 30s")
	p.WaitText("#last-wait", "30s is left")
	p.press("#drop")
	p.wantScript("nodes 3; seed 1; kill n2")
	p.typeLine("wait 2s")
	p.WaitText("#last-wait", "2s is left")
	p.press("#finish")
	if text := p.Text("#last-wait"); text != "" {
		t.Errorf("after the wait, the page says %q", text)
	}
}

func TestHeaderHasTheSizeOfTheCluster(t *testing.T) {
	p := visit(t, "#commit="+commit+"&actions=nodes+7", browser.Options{})
	p.Wait(`document.getElementById("size").value === "7"`)
	p.typeLine("nodes 4")
	p.Wait(`document.getElementById("size").value === "4"`)

	// The visitor's choice for the next cluster stays while this one runs.
	p.choose("size", "6")
	p.press("#put")
	p.press("#new")
	p.Wait(`document.querySelectorAll(".node").length === 6`)
}

func TestLinkIsCopied(t *testing.T) {
	p := open(t, browser.Options{})
	p.Run(browser.Command(cdpbrowser.SetPermission, cdpbrowser.SetPermissionParams{
		Permission: &cdpbrowser.PermissionDescriptor{Name: "clipboard-read"}, Setting: "granted",
	}))
	p.press("#finish") // the address names a step of the tour, so it differs from the link
	state := func() string {
		return p.Text("main .side ol") + p.Text("#time") + p.Text("#play") + p.value("location.href")
	}
	before, link := state(), p.value(`document.getElementById("link").href`)
	p.press("#link")
	p.WaitText("#copied", "The link is copied.")
	if got := p.value("navigator.clipboard.readText()"); got != link {
		t.Errorf("the clipboard has %q, want %q", got, link)
	}

	// A page without TLS has no clipboard.
	p.Eval(`void Object.defineProperty(navigator, "clipboard", {value: undefined})`, nil)
	p.press("#link")
	p.Wait(fmt.Sprintf(`(e => e.value === %q && e.selectionEnd - e.selectionStart === e.value.length)(document.activeElement)`, link))
	if after := state(); after != before {
		t.Errorf("the link has changed the run from\n%s\nto\n%s", before, after)
	}
}
