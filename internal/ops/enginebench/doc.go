// Package enginebench compares storage engines on the disk of a machine.
//
// A process of its own measures each engine, so that CPU time and memory can be attributed.
// [Measure] fills a store and runs several loads. [Reopen] opens the store after the process was
// killed. The program that starts the processes prints the results with [Table].
//
// The loads are puts of random existing keys with incompressible values, so that engines have
// to compact or merge; gets of random keys; and scans in chunks, as background work does them.
// Each load has the same duration, so that slow engines do not take longer.
package enginebench
