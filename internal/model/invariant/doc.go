// Package invariant asserts what the state machines take for granted.
//
// An invariant follows from the code of this process alone. No message of a peer, request of a client or content of a
// file can break it: whatever comes from outside is checked where it enters, and refused with an error.
//
// Tests and the simulator check all invariants. The shipped program checks only those that protect stored data. It
// stops at once if one is broken, before the runtime gives the writes of that step to the disk.
package invariant
