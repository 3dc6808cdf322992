package main

import (
	"encoding/xml"
	"slices"
	"testing"
)

func TestChartHasBarsToScaleForJobsOfBothStores(t *testing.T) {
	all := rounds{}
	all.add(figures{Store: thisTree, Op: "get", Callers: manyCallers, Rate: 9000}, 100)
	all.add(figures{Store: thisTree, Op: "login", Callers: manyCallers, Rate: 2000}, 100)
	if _, err := all.drawJobs(); err == nil {
		t.Error("a chart was drawn without results of Redis")
	}
	all.add(figures{Store: jobsPeer, Op: "login", Callers: manyCallers, Rate: 4000}, 100)
	image, err := all.drawJobs()
	if err != nil {
		t.Fatal(err)
	}
	type rect struct {
		Width string `xml:"width,attr"`
		Fill  string `xml:"fill,attr"`
	}
	var svg struct {
		Rects []rect `xml:"rect"`
	}
	if err := xml.Unmarshal(image, &svg); err != nil {
		t.Fatal(err)
	}
	bars := svg.Rects[3:] // after the background and the legend
	if want := []rect{{"310", ourColour}, {"620", redisColour}}; !slices.Equal(bars, want) {
		t.Errorf("the bars are %v; want %v", bars, want)
	}
}
