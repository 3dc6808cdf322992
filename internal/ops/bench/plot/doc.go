// Package plot draws the timeline of a run as an SVG image. It has a panel for throughput and
// errors, and one for latencies. Events are vertical lines through both.
//
// # Decisions
//
// The package writes the SVG itself, to show latencies below 1 ms on a logarithmic axis, with gaps
// where no request succeeded. Such an axis of go-analyze/charts starts at 1, and users of the
// module would inherit the 15 dependencies of gonum/plot.
package plot
