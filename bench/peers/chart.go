package main

import (
	"bytes"
	"fmt"
)

// The layout of the chart, in pixels.
const (
	chartWidth = 800
	barsLeft   = 110 // leaves space for the names of the jobs
	barsTop    = 70  // leaves space for the title and the legend
	longestBar = 620
	barHeight  = 15
	jobHeight  = 2*barHeight + 12
)

// These colours also differ for colour-blind people.
const ourColour, redisColour = "#0072b2", "#e69f00"

// chart is an unfinished SVG image.
type chart struct{ bytes.Buffer }

// drawJobs returns an SVG image with two bars for each job: the rates of this tree and of Redis with manyCallers.
func (r rounds) drawJobs() ([]byte, error) {
	type pair struct {
		job         string
		ours, redis float64
	}
	var pairs []pair
	highest := 0.0
	for _, job := range jobNames() {
		rates := r.jobRow(job, manyCallers, "").rates
		if ours, redis := rates[ordinaryColumn], rates[redisColumn]; ours > 0 && redis > 0 {
			pairs = append(pairs, pair{job, ours, redis})
			highest = max(highest, ours, redis)
		}
	}
	if len(pairs) == 0 {
		return nil, fmt.Errorf("-chart needs a job with results of %s and %s for %d callers", thisTree, jobsPeer, manyCallers)
	}
	var c chart
	c.printf(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="13">`,
		chartWidth, barsTop+len(pairs)*jobHeight)
	c.printf(`<rect width="100%%" height="100%%" fill="#ffffff"/>`)
	c.printf(`<text x="%d" y="24" font-weight="bold">Requests a second with %d connections; each write is synced on two servers</text>`, barsLeft, manyCallers)
	c.bar(barsLeft, 38, barHeight, ourColour, "Dynamo")
	c.bar(barsLeft+100, 38, barHeight, redisColour, "Redis")
	for i, p := range pairs {
		y := barsTop + i*jobHeight
		c.printf(`<text x="%d" y="%d" text-anchor="end">%s</text>`, barsLeft-10, y+barHeight+4, p.job)
		c.bar(barsLeft, y, int(longestBar*p.ours/highest), ourColour, thousands(p.ours))
		c.bar(barsLeft, y+barHeight, int(longestBar*p.redis/highest), redisColour, thousands(p.redis))
	}
	c.printf(`</svg>`)
	return c.Bytes(), nil
}

func (c *chart) printf(format string, args ...any) {
	c.Write(fmt.Appendf(nil, format+"\n", args...))
}

// bar draws a bar with a label to its right.
func (c *chart) bar(x, y, length int, colour, label string) {
	c.printf(`<rect x="%d" y="%d" width="%d" height="%d" fill="%s"/>`, x, y, length, barHeight-1, colour)
	c.printf(`<text x="%d" y="%d">%s</text>`, x+length+6, y+barHeight-3, label)
}

func thousands(n float64) string { return fmt.Sprintf("%.1fk", n/1000) }
