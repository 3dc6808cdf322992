// Package long keeps long runs out of `go test ./...`. They run with the build tag long, which `make long` sets.
//
// A long test stays beside the quick tests of its subject, and is always compiled. Prefer [Or] to [Only], so that the
// quick tests still reach the code. If all tests of a package are long, their files have the build tag instead, which
// also saves the time to compile and link them.
package long
