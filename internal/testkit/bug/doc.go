// Package bug turns on seeded bugs: deliberate mistakes in the state machines. They prove that the tests would find such
// mistakes.
//
// The product does not import this package. Package bugedit describes each bug as an edit of a function, and writes an
// overlay in which the edits stand behind [On]. In a build with that overlay, a test turns on bugs for the whole process
// with [Set]. Such tests have the build tag simbugs. contributing/testing.md says how to add a bug.
//
// This package imports no other package of this module, because the overlay lets the machines import it.
package bug
