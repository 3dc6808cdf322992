// Package histogram counts durations in two sets of buckets at once. The first one has bounds that the
// caller chooses. The second one is exponential and always the same, so that any two histograms can be
// added, and any percentile can be estimated to within a tenth.
//
// A Histogram belongs to one state machine. It has a fixed size, so Observe does not allocate or lock,
// and an assignment copies it.
package histogram
