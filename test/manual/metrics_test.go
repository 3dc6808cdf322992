package manual

import (
	"go/ast"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

// docs/metrics.md has each metric of a node with its labels and its help, and describes each limit.
func TestDocumentedMetrics(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	m := newMachine(t)
	m.cacheLimit = "2=1GiB"
	registry.MustRegister(m.cluster(2)[0].Metrics()) // some series need a peer or a cache
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	table := generated.NewTable("metric", "kind", "labels", "meaning")
	for _, f := range families {
		if f.GetHelp() == "" {
			t.Errorf("%s has no help", f.GetName())
		}
		table.Add(generated.Code(f.GetName()), strings.ToLower(f.GetType().String()), labelsOf(f), generated.Text(f.GetHelp()))
		if f.GetName() == "dynamo_limits_hit_total" {
			generated.Part(t, root+"/docs/metrics.md", "limits", limitsTable(t, valuesOf(f, 0)), *update)
		}
	}
	generated.Part(t, root+"/docs/metrics.md", "metrics", table.String(), *update)
}

// labelsOf lists the labels of a metric, with their values if these are the same in all clusters.
func labelsOf(f *dto.MetricFamily) string {
	var labels []string
	for i, l := range f.GetMetric()[0].GetLabel() {
		text := generated.Code(l.GetName())
		switch l.GetName() {
		case "peer", "target", "datacentre", "database", "version", "revision", "goversion":
		case "limit":
			text += ": [see below](#limits)"
		default:
			text += ": " + strings.Join(valuesOf(f, i), ", ")
		}
		labels = append(labels, text)
	}
	return strings.Join(labels, "; ")
}

// valuesOf returns the sorted values of the label with this index.
func valuesOf(f *dto.MetricFamily, label int) (values []string) {
	for _, m := range f.GetMetric() {
		values = append(values, m.GetLabel()[label].GetValue())
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// limitsTable returns the list in the comment of metrics.limitFamilies, which must have exactly these limits.
func limitsTable(t *testing.T, limits []string) string {
	t.Helper()
	table := generated.NewTable("limit", "when it is reached, and what follows")
	var described []string
	for _, declaration := range declarations(t, "internal/host/metrics/limits.go") {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Name.Name == "limitFamilies" {
			for _, item := range strings.Split(f.Doc.Text(), "\n  - ")[1:] {
				name, text, _ := strings.Cut(item, ": ")
				table.Add(generated.Code(name), generated.Text(text))
				described = append(described, name)
			}
		}
	}
	if slices.Sort(described); !slices.Equal(described, limits) {
		t.Errorf("the comment of metrics.limitFamilies describes %v; want %v", described, limits)
	}
	return table.String()
}
