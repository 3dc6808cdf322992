// Package bug names the seeded bugs: deliberate mistakes in the state machines. They prove that
// the tests would find such mistakes.
//
// A machine makes the mistake where On returns true. In a normal build On always returns false,
// so the compiler removes these branches. With the build tag simbugs, a test turns on bugs
// for the whole process with Set. The simulator must then report a violation within a limited
// number of seeds.
//
// To add a bug, add a constant in bug.go, the branch in the machine, and a line to
// the list in internal/testkit/sim/bugs_test.go.
//
// This package imports no other package of this module.
package bug
