// Package benchmark has the commands bench and bench engines. The packages bench and enginebench measure;
// this one has the flags, connects to the cluster or starts one, and prints the results.
package benchmark
