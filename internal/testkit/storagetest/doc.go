// Package storagetest has the test suites for storage engines:
//
//   - Run tests an open engine: visibility, atomicity, scans and their limits,
//     completions, concurrency, closing;
//   - Restart tests stops and starts;
//   - CommitDoesNotWait tests an engine on a slow disk;
//   - Full tests an engine with a memory limit;
//   - Model runs random operations on an engine and on a map, and compares them;
//   - Metamorphic runs the same random operations on all engines, with restarts,
//     crashes and other options;
//   - Crash tests what a disk has after a power cut. The simulator's model of a disk
//     must pass it too, so that results of the simulator apply to the real engines;
//   - CrashEverywhere, FailEverywhere, ReadFailEverywhere and LieEverywhere test
//     engines that use package vfs. They cut the power before each operation, and make
//     each operation, each read and each sync fail;
//   - Process kills processes;
//   - Bench has benchmarks to compare engines.
//
// The tests of each engine call these suites.
package storagetest
