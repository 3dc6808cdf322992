package bench

import (
	"fmt"
	"strings"
	"text/tabwriter"
)

// NodeUsage has the resources that a node used during a run. One of Used, ProcessOf and
// Unknown is set.
type NodeUsage struct {
	ID string `json:"id"`
	*Used
	// ProcessOf is another node in the same process. Its figures include this node.
	ProcessOf string `json:"process_of,omitempty"`
	Unknown   string `json:"unknown,omitempty"` // the reason why the usage is unknown
}

// Used has the resources that a process used.
type Used struct {
	CPUSeconds float64 `json:"cpu_seconds"`
	RSS        int64   `json:"rss_bytes,omitempty"`      // at the end; 0 if unknown
	PeakRSS    int64   `json:"peak_rss_bytes,omitempty"` // since the start of the process; 0 if unknown
}

// Report has the configuration and the result of a run.
type Report struct {
	Workload     string  `json:"workload"`
	Distribution string  `json:"distribution"`
	Phase        string  `json:"phase"`
	Protocol     string  `json:"protocol"`
	Prefix       string  `json:"-"` // of the keys
	Keys         uint64  `json:"keys"`
	ValueBytes   int     `json:"value_bytes"`
	Concurrency  int     `json:"concurrency"`
	Seed         uint64  `json:"seed"`
	TargetRate   float64 `json:"target_rate,omitempty"` // of an open loop
	// PeakRate is the rate of the closed loop before the run. It is 0 unless TargetRate is a
	// share of it.
	PeakRate float64 `json:"peak_ops_per_second,omitempty"`
	*Result
	Load *Result `json:"load,omitempty"` // the writing of the keys; nil if the run did not write them
	// Nodes has the usage of each node. CPUPerOperation is the CPU time of all nodes for each
	// operation, or 0 if that of a node is unknown.
	Nodes           []NodeUsage `json:"nodes,omitempty"`
	CPUPerOperation float64     `json:"cpu_us_per_operation,omitempty"`
	// GeneratorCPU is the CPU time of this process. On the same machine, the nodes cannot
	// use it.
	GeneratorCPU float64 `json:"generator_cpu_seconds"`
	// KeysLeft is the number of keys of the benchmark that stay in the cluster.
	KeysLeft uint64 `json:"keys_left"`
}

// DescribeLeft says which keys stay in the cluster and how to delete them. It returns "" for none.
func DescribeLeft(prefix string, keys uint64) string {
	if keys == 0 {
		return ""
	}
	return fmt.Sprintf("The keys %s to %s stay in the cluster. To delete them, repeat the command with --clean --keys %d.", keyName(prefix, 0), keyName(prefix, keys-1), keys)
}

// AddUsage adds the usage of the nodes.
func (r *Report) AddUsage(nodes []NodeUsage) {
	r.Nodes = nodes
	total := 0.0
	for _, n := range nodes {
		if n.Unknown != "" {
			return
		}
		if n.Used != nil {
			total += n.CPUSeconds
		}
	}
	if r.Operations > 0 {
		r.CPUPerOperation = total * 1e6 / float64(r.Operations)
	}
}

// Title describes the run on one line.
func (r *Report) Title() string { return r.describeWorkload() + ", " + r.describeCallers() }

// describeWorkload describes the operations and keys.
func (r *Report) describeWorkload() string {
	name := r.Workload
	if _, err := ParseWorkload(name); err == nil {
		name = "workload " + name
	}
	name += fmt.Sprintf(": %s keys, %d of them", r.Distribution, r.Keys)
	if r.ValueBytes == 0 {
		return name
	}
	return name + fmt.Sprintf(" with %d bytes", r.ValueBytes)
}

// describeCallers describes how the requests were sent.
func (r *Report) describeCallers() string {
	callers := fmt.Sprintf("%d callers through %s, ", r.Concurrency, r.Protocol)
	switch {
	case r.TargetRate > 0 && r.PeakRate > 0:
		return callers + fmt.Sprintf("%.0f operations per second, %.0f %% of the peak", r.TargetRate, 100*r.TargetRate/r.PeakRate)
	case r.TargetRate > 0:
		return callers + fmt.Sprintf("%.0f operations per second", r.TargetRate)
	}
	return callers + "closed loop"
}

// Table returns the report as text.
func (r *Report) Table() string {
	var b strings.Builder
	b.WriteString(r.describeWorkload() + "\n" + r.describeCallers() + "\n")
	if r.Load != nil {
		fmt.Fprintf(&b, "the keys were written in %.1f s, %.0f per second\n", r.Load.Seconds, r.Load.Rate)
	}
	fmt.Fprintf(&b, "\n%d operations in %.1f s: %.0f per second\n", r.Operations, r.Seconds, r.Rate)
	r.notes(&b)
	b.WriteString("\n")
	r.latencies(&b)
	r.usage(&b)
	if r.KeysLeft > 0 {
		fmt.Fprintf(&b, "\n%s\n", DescribeLeft(r.Prefix, r.KeysLeft))
	}
	return b.String()
}

// longPause is the shortest pause of this process, in milliseconds, that the table mentions.
// On a busy machine, shorter ones are normal.
const longPause = 100

// notes writes everything that a reader must know to interpret the latencies.
func (r *Report) notes(b *strings.Builder) {
	if r.Interrupted {
		b.WriteString("The run was interrupted. These are its results so far.\n")
	}
	if r.OutOfKeys {
		b.WriteString("The run ended early, because it had deleted all keys. More keys make it longer.\n")
	}
	if r.NotFound > 0 {
		fmt.Fprintf(b, "%d reads were of missing keys\n", r.NotFound)
	}
	if r.NotStarted > 0 {
		fmt.Fprintf(b, "%d operations were due but never sent, because all callers were busy: the latencies are too low\n", r.NotStarted)
	}
	if r.Pause >= longPause {
		fmt.Fprintf(b, "this program did not run for up to %.0f ms: the machine is too busy for exact results\n", r.Pause)
	}
	if r.Errors > 0 {
		fmt.Fprintf(b, "%d operations failed:\n", r.Errors)
	}
	for _, kind := range r.Kinds() {
		fmt.Fprintf(b, "  %d %s, for example: %s\n", r.ErrorsByKind[kind], kind, strings.TrimPrefix(r.Examples[kind], kind+": "))
	}
	for _, m := range r.Marks {
		fmt.Fprintf(b, "at %.1f s: %s\n", m.Seconds, m.Name)
	}
}

// latencies writes the table of latencies, in milliseconds.
func (r *Report) latencies(b *strings.Builder) {
	w := tabwriter.NewWriter(b, 0, 0, 2, ' ', tabwriter.AlignRight)
	row := func(format string, args ...any) {
		_, _ = w.Write(fmt.Appendf(nil, format, args...)) // a strings.Builder returns no errors
	}
	row("latency, ms\tops\tops/s\terrors\tmean\tp50\tp99\tp99.9\tp99.99\tmax\t\n")
	line := func(name string, rate float64, f *Figures) {
		l := f.Latency
		row("%s\t%d\t%.0f\t%d\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t\n",
			name, f.Operations, rate, f.Errors, l.Mean, l.P50, l.P99, l.P999, l.P9999, l.Max)
	}
	line("all", r.Rate, &r.Figures)
	if r.Service != nil {
		line("since it was sent", r.Rate, &Figures{Operations: r.Operations, Errors: r.Errors, Latency: *r.Service})
	}
	for o := range ops {
		if f, ok := r.ByOp[o.String()]; ok && len(r.ByOp) > 1 {
			line(o.String(), float64(f.Operations)/r.Seconds, &f)
		}
	}
	for i := range r.Segments {
		line(r.Segments[i].Name, r.Segments[i].Rate, &r.Segments[i].Figures)
	}
	_ = w.Flush() // as above
}

// usage writes the resources that the nodes used.
func (r *Report) usage(b *strings.Builder) {
	switch {
	case r.CPUPerOperation > 0:
		fmt.Fprintf(b, "\n%.1f µs of CPU time per operation, across all nodes\n", r.CPUPerOperation)
	case len(r.Nodes) > 0:
		b.WriteString("\nthe CPU time per operation is not known\n")
	}
	for _, n := range r.Nodes {
		fmt.Fprintf(b, "  %s: %s\n", n.ID, n.text())
	}
}

func (n *NodeUsage) text() string {
	switch {
	case n.Unknown != "":
		return "not known, " + n.Unknown
	case n.Used == nil:
		return "in the process of " + n.ProcessOf
	}
	out := fmt.Sprintf("%.1f s of CPU", n.CPUSeconds)
	if n.RSS > 0 {
		out += fmt.Sprintf(", %d MiB in memory", n.RSS>>20)
	}
	if n.PeakRSS > 0 {
		out += fmt.Sprintf(", %d at most since it was started", n.PeakRSS>>20)
	}
	return out
}
