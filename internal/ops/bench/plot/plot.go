package plot

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// Chart has the data of an image.
type Chart struct {
	Title  string
	Points []bench.Point
	Marks  []bench.Mark
}

// The layout of the image, in pixels.
const (
	width, height   = 960, 600
	left, right     = 74, 24 // margins, with the labels of the vertical axes
	marksTop        = 33
	ratesTop        = 84
	ratesBottom     = 284
	latenciesTop    = 334
	latenciesBottom = 540
	lineHeight      = 13
	letterWidth     = 6.6 // on average
)

// These colours also differ for colour-blind people.
const (
	ink, faint, paper = "#333333", "#dddddd", "#ffffff"
	blue, orange      = "#0072b2", "#e69f00"
	purple, red       = "#8a4f9e", "#d62728"
)

// series is one line of a panel.
type series struct {
	name, colour string
	values       []float64 // at each point
}

// SVG returns the image.
func SVG(c Chart) []byte {
	d := drawing{points: c.Points, end: 1}
	var rate, errors, p50, p99, p999 []float64
	last := 0.0 // the interval of a point begins at the previous one
	for _, p := range c.Points {
		failed := 0.0
		if p.Seconds > last {
			failed = float64(p.Errors) / (p.Seconds - last)
		}
		d.end, last = max(d.end, p.Seconds), p.Seconds
		rate, errors = append(rate, p.Rate), append(errors, failed)
		p50, p99, p999 = append(p50, p.P50), append(p99, p.P99), append(p999, p.P999)
	}
	d.printf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %d %d" font-family="sans-serif" font-size="12">`,
		width, height, width, height)
	d.printf(`<rect width="%d" height="%d" fill="%s"/>`, width, height, paper)
	d.text(left, 24, "start", ink, `font-size="13"`, c.Title)
	d.drawTimeAxis()
	d.drawRates([]series{{"operations", blue, rate}, {"errors", red, errors}})
	d.drawLatencies([]series{{"p50", blue, p50}, {"p99", orange, p99}, {"p99.9", purple, p999}})
	d.drawMarks(c.Marks)
	d.printf(`</svg>`)
	return d.Bytes()
}

// drawing is an unfinished image.
type drawing struct {
	bytes.Buffer
	points []bench.Point
	end    float64 // end of the time axis, in seconds
}

func (d *drawing) printf(format string, args ...any) {
	d.Write(fmt.Appendf(nil, format+"\n", args...))
}

func (d *drawing) text(x, y float64, anchor, colour, attributes, text string) {
	d.printf(`<text x="%.1f" y="%.1f" text-anchor="%s" fill="%s" %s>%s</text>`, x, y, anchor, colour, attributes, escape(text))
}

func escape(s string) string {
	var b bytes.Buffer
	_ = xml.EscapeText(&b, []byte(s)) // a buffer returns no errors
	return b.String()
}

func (d *drawing) line(x1, y1, x2, y2 float64, colour, attributes string) {
	d.printf(`<line x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f" stroke="%s" %s/>`, x1, y1, x2, y2, colour, attributes)
}

// x returns the horizontal position of a time.
func (d *drawing) x(seconds float64) float64 {
	return left + (width-left-right)*min(seconds/d.end, 1)
}

// drawTimeAxis draws the time axis and its grid lines in both panels.
func (d *drawing) drawTimeAxis() {
	step := roundStep(d.end / 10)
	for s := 0.0; s <= d.end+step/1000; s += step {
		d.line(d.x(s), ratesTop, d.x(s), ratesBottom, faint, "")
		d.line(d.x(s), latenciesTop, d.x(s), latenciesBottom, faint, "")
		d.text(d.x(s), latenciesBottom+18, "middle", ink, "", number(s))
	}
	d.text((left+width-right)/2, latenciesBottom+40, "middle", ink, "", "seconds since the start of the run")
}

// roundStep returns the smallest number that is at least least, and is 1, 2 or 5 times a power
// of ten.
func roundStep(least float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(least)))
	for _, m := range []float64{1, 2, 5} {
		if m*power >= least {
			return m * power
		}
	}
	return 10 * power
}

func number(f float64) string { return strconv.FormatFloat(f, 'g', 6, 64) }

// drawRates draws the upper panel, with operations and errors a second.
func (d *drawing) drawRates(lines []series) {
	most := 1.0
	for _, l := range lines {
		for _, v := range l.values {
			most = max(most, v)
		}
	}
	step := roundStep(most / 4)
	top := math.Ceil(most/step) * step
	y := func(v float64) float64 { return ratesBottom - (ratesBottom-ratesTop)*v/top }
	for v := 0.0; v <= top+step/1000; v += step {
		d.drawLevel(v, y)
	}
	d.drawSeries(ratesTop, "throughput, operations per second", lines, y)
}

// drawLevel draws the grid line and the label of a value. y returns the vertical position of a value.
func (d *drawing) drawLevel(v float64, y func(float64) float64) {
	d.line(left, y(v), width-right, y(v), faint, "")
	d.text(left-8, y(v)+4, "end", ink, "", number(v))
}

// drawLatencies draws the lower panel, which has a logarithmic axis.
func (d *drawing) drawLatencies(lines []series) {
	least, most := math.Inf(1), 0.0
	for _, l := range lines {
		for _, v := range l.values {
			if v > 0 {
				least, most = min(least, v), max(most, v)
			}
		}
	}
	if most == 0 {
		least, most = 1, 10
	}
	from, to := math.Floor(math.Log10(least)), math.Ceil(math.Log10(most))
	to = max(to, from+1)
	y := func(v float64) float64 {
		if v <= 0 {
			return math.NaN() // no operation succeeded
		}
		return latenciesBottom - (latenciesBottom-latenciesTop)*(math.Log10(v)-from)/(to-from)
	}
	for e := from; e <= to; e++ {
		d.drawLevel(math.Pow(10, e), y)
	}
	d.drawSeries(latenciesTop, "latency, milliseconds, logarithmic", lines, y)
}

// drawSeries draws the title of a panel, its legend and its lines.
func (d *drawing) drawSeries(top float64, title string, lines []series, y func(float64) float64) {
	d.text(left, top-10, "start", ink, `font-weight="bold"`, title)
	at := float64(width - right)
	for _, l := range slices.Backward(lines) {
		d.text(at, top-10, "end", ink, "", l.name)
		at -= letterWidth*float64(len(l.name)) + 6
		d.line(at-18, top-14, at, top-14, l.colour, `stroke-width="3"`)
		at -= 32
	}
	for _, l := range lines {
		d.drawCurve(l, y)
	}
}

// drawCurve draws a line through the points, with gaps where y returns NaN.
func (d *drawing) drawCurve(l series, y func(float64) float64) {
	path, command := []byte(nil), "M"
	for i, v := range l.values {
		if math.IsNaN(y(v)) {
			command = "M"
			continue
		}
		path = fmt.Appendf(path, "%s%.1f %.1f", command, d.x(d.points[i].Seconds), y(v))
		command = "L"
	}
	d.printf(`<path d="%s" fill="none" stroke="%s" stroke-width="1.5"/>`, path, l.colour)
}

// drawMarks draws a vertical line with a label for each mark. The labels alternate between two
// heights, so that neighbours do not overlap.
func (d *drawing) drawMarks(marks []bench.Mark) {
	const dashed, gap = `stroke-dasharray="4 3"`, 4
	for i, m := range marks {
		x := d.x(m.Seconds)
		top := marksTop + lineHeight*float64(i%2)
		d.line(x, top, x, top+lineHeight, red, "")

		// The line has gaps for the other labels, and for the titles and legends of the panels.
		d.line(x, ratesTop, x, ratesBottom, red, dashed)
		d.line(x, latenciesTop, x, latenciesBottom, red, dashed)

		baseline := top + lineHeight - 3
		if x+gap+letterWidth*float64(len(m.Name)) > width {
			d.text(x-gap, baseline, "end", red, "", m.Name)
		} else {
			d.text(x+gap, baseline, "start", red, "", m.Name)
		}
	}
}
