//go:build simbugs

package main

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/dynamo-kv/dynamo/web/browser"
)

// countFrames counts how often the page shows another time, for some milliseconds.
const countFrames = `new Promise(resolve => {
	const time = document.getElementById("time"), from = parseFloat(time.textContent), began = performance.now();
	let Frames = 0;
	new MutationObserver(() => Frames++).observe(time, {childList: true});
	setTimeout(() => resolve({Frames, Simulated: parseFloat(time.textContent) - from, Real: (performance.now() - began) / 1000}), %d);
})`

// TestSpeed measures the frames a second with five nodes and 100 requests a second, in real time and with gossip shown.
func TestSpeed(t *testing.T) {
	if *measureFlag == 0 {
		t.Skip("it needs -lab.measure")
	}
	p := open(t, browser.Options{})
	p.press("#new")
	p.press("#routine")
	p.choose("clients", "100")
	p.choose("shown", "key1")
	var m struct{ Frames, Simulated, Real float64 }
	p.Eval(fmt.Sprintf(countFrames, measureFlag.Milliseconds()), &m)
	t.Logf("%.1f frames a second; %.1f s simulated in %.1f s; requests: %s", m.Frames/m.Real, m.Simulated, m.Real, p.Text("#load"))
	p.WaitText("#verdict", "no promise is broken")
}

// TestPictures writes screenshots of the main views, to be compared by eye. lab-lost.png is in docs/img.
func TestPictures(t *testing.T) {
	if *picturesFlag == "" {
		t.Skip("it needs -lab.pictures")
	}
	save := func(p page, name string) { p.Screenshot(filepath.Join(*picturesFlag, "lab-"+name+".png")) }
	p := visit(t, "", browser.Options{Width: 1360, Height: 860})
	p.waitEnd()
	save(p, "first")
	p.press("#show-all")
	p.press("#step-6")
	p.Wait(`document.querySelector("#actions .done")`)
	p.press("#rewind")
	p.press("#action-3")
	for range 4 {
		p.press("#forward")
	}
	save(p, "tour")
	p.press("#tab-challenges")
	p.press("#solve")
	p.waitEnd()
	p.WaitText("#verdict", "tea is lost")
	save(p, "lost")
	p.press("#tab-tour")
	p.press("#step-9")
	p.WaitText(node("n2"), "suspected")
	p.press("#play")
	p.typeLine("kill n1; kill n2")
	save(p, "phi-and-refusal")

	p = visit(t, "", browser.Options{Width: 390, Height: 844, Dark: true})
	p.waitEnd()
	save(p, "phone-first")
	p.press("#show-all")
	p.press("#new")
	p.press("#isolate")
	p.press("#tab-rules")
	p.choose("clients", "100")
	p.WaitText(node("n1"), "dead for")
	p.choose("shown", "key1")
	save(p, "phone")
}
