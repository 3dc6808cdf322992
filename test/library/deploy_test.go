//go:build long || race || simbugs

package library

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	dto "github.com/prometheus/client_model/go"
	"go.yaml.in/yaml/v3"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// shownMetrics has the metrics of a node by name.
type shownMetrics map[string]*shownMetric

type shownMetric struct {
	histogram bool
	labels    map[string][]string // values by label
}

func shownBy(families []*dto.MetricFamily) shownMetrics {
	// Only a cluster with several datacentres has this metric; see TestDrainDatacentre.
	shown := shownMetrics{"dynamo_replication_lag_seconds": {labels: map[string][]string{"from": {"eu"}, "to": {"us"}}}}
	for _, f := range families {
		one := &shownMetric{histogram: f.GetType() == dto.MetricType_HISTOGRAM, labels: map[string][]string{}}
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				one.labels[l.GetName()] = append(one.labels[l.GetName()], l.GetValue())
			}
		}
		if f.GetName() == "dynamo_redis_refused_total" { // each series begins with its first refusal
			one.labels["reason"] = append(one.labels["reason"], refusal.Inspection.Info().Name)
		}
		shown[f.GetName()] = one
	}
	return shown
}

// find returns the metric for a name in an expression, which may be a series of a histogram.
func (s shownMetrics) find(name string) *shownMetric {
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		if base, ok := strings.CutSuffix(name, suffix); ok && s[base] != nil && s[base].histogram {
			return s[base]
		}
	}
	if one := s[name]; one != nil && !one.histogram {
		return one
	}
	return nil
}

// perMember returns the labels whose values are the names of members.
func perMember() []string { return []string{"target", "peer"} }

// faults returns the metrics, labels and values in a Prometheus expression that no node has.
func (s shownMetrics) faults(expr string) (faults []string) {
	// Prometheus itself adds these labels.
	known := []string{"instance", "job", "le"}
	selector := regexp.MustCompile(`\b(dynamo_[a-z_]+)\b(?:\{([^}]*)\})?`)
	matcher := regexp.MustCompile(`([a-z_]+)(?:=~|!~|!=|=)"([^"]*)"`)
	for _, m := range selector.FindAllStringSubmatch(expr, -1) {
		one := s.find(m[1])
		if one == nil {
			faults = append(faults, "there is no "+m[1])
			continue
		}
		for _, label := range matcher.FindAllStringSubmatch(m[2], -1) {
			values := one.labels[label[1]]
			switch {
			case slices.Contains(known[:2], label[1]) || slices.Contains(perMember(), label[1]) && values != nil:
			case values == nil:
				faults = append(faults, m[1]+" has no label "+label[1])
			default:
				for value := range strings.SplitSeq(label[2], "|") {
					if !slices.Contains(values, value) {
						faults = append(faults, m[1]+" never has the "+label[1]+" "+value)
					}
				}
			}
		}
		for label := range one.labels {
			known = append(known, label)
		}
	}
	for _, m := range regexp.MustCompile(`\b(?:by|without|on) \(([^)]*)\)`).FindAllStringSubmatch(expr, -1) {
		for label := range strings.SplitSeq(m[1], ",") {
			if !slices.Contains(known, strings.TrimSpace(label)) {
				faults = append(faults, "no metric in it has the label "+label)
			}
		}
	}
	if strings.Count(expr, "(") != strings.Count(expr, ")") || strings.Count(expr, "{") != strings.Count(expr, "}") {
		faults = append(faults, "its brackets do not match")
	}
	return faults
}

func TestExpressionFaults(t *testing.T) {
	t.Parallel()
	shown := shownMetrics{
		"dynamo_a_total":   {labels: map[string][]string{"op": {"get", "put"}}},
		"dynamo_b_seconds": {histogram: true, labels: map[string][]string{}},
		"dynamo_c":         {labels: map[string][]string{"target": {"n2"}}},
	}
	for expr, want := range map[string]string{
		`sum by (op) (rate(dynamo_a_total{op="get"}[5m]))`:              "",
		`rate(dynamo_a_total{op=~"get|put",instance=~"$instance"}[5m])`: "",
		`sum by (le) (rate(dynamo_b_seconds_bucket[5m]))`:               "",
		`dynamo_c{target="n9"}`:                                         "",
		`dynamo_a`:                                                      "no dynamo_a",
		`dynamo_b_seconds`:                                              "no dynamo_b_seconds",
		`dynamo_a_total_bucket`:                                         "no dynamo_a_total_bucket",
		`dynamo_a_total{op="delete"}`:                                   "never has the op delete",
		`dynamo_a_total{status="ok"}`:                                   "no label status",
		`sum by (status) (dynamo_a_total)`:                              "label status",
		`sum(dynamo_a_total`:                                            "brackets",
	} {
		got := strings.Join(shown.faults(expr), "; ")
		if (want == "") != (got == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q; want %q", expr, got, want)
		}
	}
}

// failures selects the requests that the alert and the dashboard count as failed. These are the
// requests that the cluster could not serve, without invalid ones.
const failures = `status=~"quorum|timeout|overloaded|storage_full|not_ready|stopped|stale|no_majority"`

// rule is an alert rule of Prometheus.
type rule struct {
	Alert       string            `yaml:"alert"`
	Expr        string            `yaml:"expr"`
	For         string            `yaml:"for"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
}

// faults returns mistakes because of which a rule fires too early or not at all.
func (r *rule) faults() (faults []string) {
	if r.For == "0m" && strings.Contains(r.Expr, "_over_time(") {
		faults = append(faults, "it fires on the first sample of a new node: use for")
	}
	for _, m := range regexp.MustCompile(`increase\((\w+)(?:\{[^}]*\})?\[(\w+)\]\)+ > 0`).FindAllStringSubmatch(r.Expr, -1) {
		before := regexp.MustCompile(m[1] + `[^>]*(> 0)? unless [^>]*offset ` + m[2])
		if r.For == "0m" && !before.MatchString(r.Expr) {
			faults = append(faults, "it misses increases of "+m[1]+" before its first sample")
		}
	}
	return faults
}

func TestRuleFaults(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ expr, wait, want string }{
		{`min_over_time(a[1h]) == 1`, "0m", "first sample of a new node"},
		{`max_over_time(a[2m]) == 1`, "10m", ""},
		{`increase(a{b="c"}[5m]) > 0`, "0m", "misses increases of a"},
		{`increase(a[5m]) > 0`, "5m", ""},
		{`increase(a[5m]) > 0 or a > 0 unless p == p offset 5m`, "0m", ""},
		{`increase(a[5m]) > 0 or a > 0 unless p == p offset 1h`, "0m", "misses increases of a"},
		{`increase(a[5m]) > 0 or increase(b[5m]) > 0 or a > 0 unless p == p offset 5m`, "0m", "misses increases of b"},
		{`sum by (l) (increase(a[5m])) > 0 or sum by (l) (a unless p == p offset 5m) > 0`, "0m", ""},
	} {
		got := strings.Join((&rule{Expr: c.expr, For: c.wait}).faults(), "; ")
		if (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s for %s: %q; want %q", c.expr, c.wait, got, c.want)
		}
	}
}

// Alerts use metrics that exist. The runbook has a section for each alert and no others.
func TestAlerts(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		raw, err := os.ReadFile("../../deploy/prometheus/alerts.yml")
		if err != nil {
			t.Fatal(err)
		}
		var file struct {
			Groups []struct {
				Rules []rule `yaml:"rules"`
			} `yaml:"groups"`
		}
		if err := yaml.Unmarshal(raw, &file); err != nil {
			t.Fatal(err)
		}
		c := testnode.Config(2)
		c.CacheLimit = "2=1GiB" // otherwise there are no metrics of caches
		shown := shownBy(gather(t, testnode.StartCluster(t, 2, c)[0]))
		var alerts []string
		for _, g := range file.Groups {
			for _, r := range g.Rules {
				alerts = append(alerts, r.Alert)
				if r.Alert == "DynamoRequestsFail" && !strings.Contains(r.Expr, failures) {
					t.Errorf("%s does not count %s", r.Alert, failures)
				}
				for _, fault := range shown.faults(r.Expr) {
					t.Errorf("%s: %s", r.Alert, fault)
				}
				for _, fault := range r.faults() {
					t.Errorf("%s: %s", r.Alert, fault)
				}
				if severity := r.Labels["severity"]; severity != "critical" && severity != "warning" {
					t.Errorf("%s has the severity %q", r.Alert, severity)
				}
				if r.Expr == "" || r.For == "" || r.Annotations["summary"] == "" ||
					r.Annotations["runbook_url"] != "docs/runbook.md#"+strings.ToLower(r.Alert) {
					t.Errorf("%s lacks a field, or has a wrong URL: %+v", r.Alert, r)
				}
			}
		}
		page, err := os.ReadFile("../../docs/runbook.md")
		if err != nil {
			t.Fatal(err)
		}
		var sections []string
		for _, m := range regexp.MustCompile(`(?m)^### (Dynamo\w+)\n\n.{30}`).FindAllSubmatch(page, -1) {
			sections = append(sections, string(m[1]))
		}
		if diff := cmp.Diff(alerts, sections); len(alerts) == 0 || diff != "" {
			t.Errorf("the alerts and the sections of the runbook differ (-alerts +runbook):\n%s", diff)
		}
	})
}

// panel is a panel of a Grafana dashboard.
type panel struct {
	ID         int    `json:"id"`
	Type       string `json:"type"`
	Title      string `json:"title"`
	Datasource struct {
		UID string `json:"uid"`
	} `json:"datasource"`
	Targets []struct {
		Expr   string `json:"expr"`
		Legend string `json:"legendFormat"`
	} `json:"targets"`
	Options struct {
		TextMode string `json:"textMode"`
		Legend   struct {
			Show bool `json:"showLegend"`
		} `json:"legend"`
	} `json:"options"`
}

// Panels use metrics that exist, of the selected nodes and data source. Each metric has a panel.
func TestDashboard(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		raw, err := os.ReadFile("../../deploy/grafana/dynamo.json")
		if err != nil {
			t.Fatal(err)
		}
		var board struct {
			Panels     []panel `json:"panels"`
			Templating struct {
				List []struct {
					Name string `json:"name"`
				} `json:"list"`
			} `json:"templating"`
		}
		if err := json.Unmarshal(raw, &board); err != nil {
			t.Fatal(err)
		}
		if l := board.Templating.List; len(l) != 2 || l[0].Name != "datasource" || l[1].Name != "instance" {
			t.Errorf("the variables are %+v", l)
		}
		shown := shownBy(gather(t, testnode.StartCluster(t, 2, testnode.Config(2))[0]))
		var rows []string
		ids, all := map[int]bool{}, ""
		for _, p := range board.Panels {
			if ids[p.ID] || p.Title == "" {
				t.Errorf("panel %d has no title, or another panel has its ID", p.ID)
			}
			ids[p.ID] = true
			if p.Type == "row" {
				rows = append(rows, p.Title)
				continue
			}
			if p.Datasource.UID != "${datasource}" || len(p.Targets) == 0 {
				t.Errorf("%s: the source is %q, and there are %d expressions", p.Title, p.Datasource.UID, len(p.Targets))
			}
			if p.Type == "timeseries" && !p.Options.Legend.Show {
				t.Errorf("%s has no legend", p.Title)
			}
			if p.Title == "Failed" && !strings.Contains(p.Targets[0].Expr, failures) {
				t.Errorf("%s does not count %s", p.Title, failures)
			}
			for _, target := range p.Targets {
				all += target.Expr + "\n"
				if p.Type == "stat" && target.Legend != "" && p.Options.TextMode != "value_and_name" {
					t.Errorf("%s does not show %s if there is only one series", p.Title, target.Legend)
				}
				for _, fault := range shown.faults(target.Expr) {
					t.Errorf("%s: %s", p.Title, fault)
				}
				if strings.Count(target.Expr, "{") != strings.Count(target.Expr, `instance=~"$instance"`) {
					t.Errorf("%s ignores the selected nodes: %s", p.Title, target.Expr)
				}
			}
		}
		if want := []string{"Overview", "Requests", "Quorum", "Repair", "Storage", "Membership", "Calls and background work", "Guarded keys", "Watches and lists", "Redis"}; !slices.Equal(rows, want) {
			t.Errorf("the rows are %q; want %q", rows, want)
		}
		for name := range shown {
			if name != replacedMetric && !regexp.MustCompile(name+`(_bucket)?\b`).MatchString(all) {
				t.Errorf("%s has no panel", name)
			}
		}
	})
}
