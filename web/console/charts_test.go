package main

import (
	"path/filepath"
	"testing"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/dynamo-kv/dynamo/web/browser"
)

// fiftyNodes changes the answers of one node into those of 50 nodes with an hour of history. n7 has a gap, and n50 the most requests.
const fiftyNodes = `{
	const realFetch = fetch, end = Math.floor(Date.now() / 5000) * 5;
	const fifty = (make) => Array.from({length: 50}, (_, i) => ({...make(i + 1), id: "n" + (i + 1)}));
	const history = (n) => {
		const ages = Array.from({length: 720}, (_, i) => 719 - i).filter((age) => n !== 7 || age < 200 || age > 300);
		const wave = (size) => ages.map((age) => size * (30 + n) * (1 + 0.3 * Math.sin(age / 70) + 0.05 * Math.sin(age * n / 99)));
		const burst = (size) => ages.map((age) => size * n * Math.max(0, 1 - Math.abs(age - 250) / 20));
		return {time: ages.map((age) => end - 5 * age), requests: wave(200), p50_ms: wave(0.004), p99_ms: wave(0.1), failures: burst(0.1), repairs: burst(30)};
	};
	window.fetch = async (...args) => {
		const answer = await (await realFetch(...args)).json();
		if (answer.members) answer.members = fifty(() => answer.members[0]);
		if (answer.nodes) answer.nodes = fifty((n) => ({report: {...answer.nodes[0].report, history: history(n)}}));
		return Response.json(answer);
	};
}`

func TestChartsOfFiftyNodes(t *testing.T) {
	c := startCluster(t, 3, nil)
	p := browser.Open(t, "about:blank", browser.Options{Height: 1420})
	p.Run(browser.Command(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: fiftyNodes}))
	p.Navigate(c.url())
	p.WaitText("#chart-requests .legend", "n50 16K")

	const paths = `[...document.querySelectorAll("#chart-requests path")]`
	p.Wait(paths + `.length === 50`)
	p.Wait(paths + `.filter((path) => path.getAttribute("d").match(/M/g).length === 2).length === 1`)
	p.Click("#chart-requests .plot")
	p.Wait(`document.querySelectorAll("#chart-repairs .cursor circle").length === 5`)

	// No line and no label is cut off, also on a phone.
	const allInside = `[...document.querySelectorAll(".plot path, .plot text")].every((part) => {
		const inner = part.getBoundingClientRect(), outer = part.closest(".plot").getBoundingClientRect();
		return inner.left >= outer.left && inner.right <= outer.right && inner.top >= outer.top && inner.bottom <= outer.bottom;
	})`
	p.Wait(allInside)
	if *pictures != "" {
		p.Screenshot(filepath.Join(*pictures, "charts-light.png"))
		p.PreferDark(true)
		p.Screenshot(filepath.Join(*pictures, "charts-dark.png"))
	}
	p.Run(chromedp.EmulateViewport(360, 740))
	p.Wait(allInside)
}
