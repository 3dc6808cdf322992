//go:build simbugs

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/lab"
	"github.com/dynamo-kv/dynamo/web/browser"
)

const (
	latestAction = "#actions li:last-child"
	fingerprint  = `document.getElementById("time").dataset.fingerprint`
)

func node(id string) string   { return `.node[data-node="` + id + `"]` }
func copyAt(id string) string { return `.copy[data-node="` + id + `"]` }

// TestButtons presses each button, and checks its effect on the simulated cluster.
func TestButtons(t *testing.T) {
	p := open(t, browser.Options{})
	p.choose("speed", "10")
	p.choose("size", "3")
	p.press("#new")
	p.Wait(`document.querySelectorAll(".node").length === 3`)
	p.checkRequests()
	p.checkMachines()
	p.checkNetwork()
	p.checkRules()
	p.checkTime()
	p.checkText()
	p.checkLink()
}

func (p page) checkRequests() {
	p.press("#put")
	p.WaitText("#promised", "tea is on 3 disks")
	p.choose("client", "bob")
	p.choose("via", "n2")
	p.choose("quorum", "3")
	p.choose("strict", "strict")
	p.Type("#value", "milk")
	p.press("#put")
	p.WaitText(latestAction, "bob puts cart = milk through n2 (w=3 strict)acknowledged, with 3 of 3 votes")
	p.press("#get")
	p.WaitText(latestAction, "returns the siblings tea and milk")
	p.press("#snapshot")
	p.press("#delete")
	p.WaitText(copyAt("n2"), "tombstone")
	p.choose("quorum", "2")
	p.choose("strict", "")
}

func (p page) checkMachines() {
	p.press("#power")
	p.WaitText(node("n2"), "dead for 2 peers")
	p.press("#revert")
	p.WaitText(copyAt("n2"), "milk")
	p.press("#wipe")
	p.WaitText(copyAt("n2"), "stores nothing")
	p.press(node("n3"))
	p.press("#wipe")
	p.WaitText("#problem", "n3 keeps its disk")
	p.press(node("n2"))
	p.press("#power")
	p.WaitText(copyAt("n2"), "tombstone")
	p.press("#wait")
	p.press("#finish")
	p.WaitText(copyAt("n2"), "stores nothing") // the tombstone is removed

	p.press("#new")
	p.press("#play")
	p.press("#pause")
	p.WaitText(node("n2"), "paused")
	p.press("#play")
	// The end of the pause replaces the node's buttons, and a click at that moment would be lost.
	p.Wait(fmt.Sprintf(`!document.querySelector(%q).textContent.includes("paused")`, node("n2")))
	p.choose("clock", "4h")
	p.WaitText(node("n2"), "clock 4h")
	p.choose("clock", "0s")
	p.press("#slow")
	p.WaitText(node("n2"), "slow disk")
	p.press("#slow")
	p.WaitText(latestAction, "wait up to 0s")
}

func (p page) checkNetwork() {
	for _, step := range []struct {
		button string
		cuts   int
	}{{"#link-n1", 1}, {"#link-n1", 0}, {"#isolate", 2}} {
		p.press(step.button)
		p.Wait(fmt.Sprint(`document.querySelectorAll(".link.cut").length === `, step.cuts))
	}
	p.press("#get")
	p.WaitText(latestAction, "failed")
	p.press("#isolate")
	p.Wait(`!document.querySelector(".link.cut")`)
	p.press("#duplicate")
	p.WaitText(latestAction, "repeats messages for up to 10s")
	p.press("#duplicate")
	p.choose("clients", "10")
	p.Wait(`/[1-9]\d+ succeeded/.test(document.getElementById("load").textContent)`)
	p.choose("shown", "key1")
	p.Wait(`document.querySelector("#copies .version")`)
	p.press("#check")
	p.WaitText("#verdict", "nothing is lost")
	p.Wait(`document.getElementById("clients").value === "0"`)
}

func (p page) checkRules() {
	p.press("#tab-rules")
	p.press("#rule-equal-dots")
	p.WaitText("#verdict", "This rule is off: "+p.value(`document.getElementById("rule-equal-dots").nextSibling.firstChild.data`))
	p.press("#rule-equal-dots")
	p.WaitText("#verdict", "All safety rules are on")
}

func (p page) checkTime() {
	p.press("#new")
	p.press("#play")
	p.press("#put")
	before := p.Text("#time") + p.value(fingerprint)
	p.press("#forward")
	p.WaitText("#arrived", "put from client reaches n2")
	p.press("#forward")
	p.WaitText("#arrived", "Apply from n2 reaches")
	p.press("#back")
	p.WaitText("#arrived", "put from client reaches n2")
	p.press("#back")
	if after := p.Text("#time") + p.value(fingerprint); after != before {
		p.t.Errorf("two steps forward and back lead from %s to %s", before, after)
	}
	p.press("#rewind")
	p.WaitText("#time", "0.000 s")
	p.Wait(`document.querySelector("#actions .future")`)
	p.press("#action-1")
	p.WaitText(latestAction, "waits for the answer")
	p.press("#routine")
	p.choose("speed", "1")
	p.press("#play")
	p.Wait(`document.querySelector(".message.kind-gossip")`)
}

// checkText checks that markup in keys, values and errors is shown as text.
func (p page) checkText() {
	const key, value = "<script>alert(1)</script>", `<img src=x onerror="a(';')">`
	p.Type("#key", key)
	p.Type("#value", value)
	p.press("#put")
	p.WaitText("#shown", key)
	p.WaitText(copyAt("n1"), value)
	p.WaitText(latestAction, key)
	p.Type("#line", "<script>")
	p.press("#run")
	p.WaitText("#problem", `"<script>" is no action`)
	p.Type("#line", "kill n3; wait 1s; check")
	p.press("#run")
	p.WaitText("#verdict", "nothing is lost")
	p.Wait(`!document.querySelector("body script, body img")`)
}

// checkLink checks that the link leads to the same run, in Go and in the browser.
func (p page) checkLink() {
	p.press("#play")
	link, want := p.value(`document.getElementById("link").href`), p.value(fingerprint)
	script, madeBy, err := lab.ParseLink(link)
	if err != nil || madeBy != commit {
		p.t.Fatalf("the link %s has the commit %q and the error %v", link, madeBy, err)
	}
	replay := lab.NewSession(script)
	replay.Finish()
	if got := replay.View("").Fingerprint; got != want {
		p.t.Errorf("the run has the fingerprint %s in Go, and %s in the browser", got, want)
	}
	p.choose("speed", "1000")
	p.Eval("location.hash = "+fmt.Sprintf("%q", "#actions=<b>"), nil)
	p.WaitText("#problem", `the link cannot be played: action 1: "<b>" is no action`)
	_, fragment, _ := strings.Cut(strings.Replace(link, commit, "older", 1), "#")
	p.Eval(fmt.Sprintf("location.hash = %q", fragment), nil)
	p.WaitText("#problem", `the link is from commit "older"`)
	p.waitEnd()
	if got := p.value(fingerprint); got != want {
		p.t.Errorf("the link leads to the fingerprint %s instead of %s", got, want)
	}
}

// usable counts the controls that the visitor sees.
const usable = `[...document.querySelectorAll("a, button, input, select, summary, [role=button]")].filter(e => e.checkVisibility()).length`

// The first screen has the tour and few controls. The others come with their button, or with a click on a node.
func TestFirstScreen(t *testing.T) {
	p := visit(t, "", browser.Options{})
	p.WaitText("#tour", "step 1 of")
	var first, all int
	p.Eval(usable, &first)
	p.press("#next")
	p.WaitText("#tour", lab.Tour()[1].Title)
	p.press("#previous")
	p.WaitText("#tour", lab.Tour()[0].Title)
	p.press(node("n3"))
	p.WaitText("#node", "Break n3")
	p.Eval(usable, &all)
	if t.Logf("the first screen has %d controls of %d", first, all); first > 15 || all < 40 {
		t.Error("it must have at most 15 of at least 40")
	}
}

// A link shows its run with all controls. This one is from a release whose first screen had them all.
func TestOldLink(t *testing.T) {
	p := visit(t, "#commit=b90881a7&actions=nodes+3%3B+put+alice+n1+cart+milk%3B+wait+1s", browser.Options{})
	p.WaitText("#promised", "milk is on 3 disks")
	p.press("#check")
	p.WaitText("#verdict", "nothing is lost")
}

// TestGuide follows the tour from the first screen to its end, and then plays the first challenge.
func TestGuide(t *testing.T) {
	p := visit(t, "", browser.Options{Width: 390, Height: 844, Dark: true})
	p.choose("speed", "1000")
	for _, scene := range lab.Tour() {
		p.WaitText("#tour", scene.Title+scene.Text)
		p.waitEnd()
		p.Wait(`!document.querySelector("#actions .future") && document.documentElement.scrollWidth <= 390`)
		p.WaitText("#verdict", "no promise is broken")
		p.press("#next")
	}
	p.press("#solve")
	p.WaitText("#verdict", "The write cart = tea is lost.This rule is off: ")
	p.checkReport()
	p.press("#compare")
	p.WaitText("#verdict", "nothing is lost")
	p.choose("speed", "1")
	p.choose("challenge", "2. "+lab.Challenges()[1].Title)
	p.press("#try")
	p.WaitText(latestAction, string(lab.Challenges()[1].Bug))
	p.press("#tab-tour")
	p.press("#step-4")
	p.waitEnd()
	p.press("#again")
	p.Wait(`document.querySelector("#actions .future")`)
}

// checkReport checks what the page shows if a write is lost although all rules were on. No such bug is known, so it
// hides from the page that a rule is off.
func (p page) checkReport() {
	p.Eval(`void (JSON.parse = (parse => text => parse(text.replace(/"(everOff|off)":/g, '"hidden":')))(JSON.parse))`, nil)
	p.press("#routine")
	p.WaitText("#verdict", "you have found a bug")
	command := p.value(`document.getElementById("replay").value`)
	script, _, err := lab.ParseLink(strings.TrimSuffix(strings.TrimPrefix(command, "make sim LINK='"), "'"))
	if err != nil {
		p.t.Fatalf("%s: %v", command, err)
	}
	replay := lab.NewSession(script)
	if replay.Finish(); len(replay.View("").Findings) == 0 {
		p.t.Errorf("%s loses nothing", command)
	}
}
