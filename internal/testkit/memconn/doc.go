// Package memconn is a network of connections inside one process. It replaces TCP in tests
// that use whole nodes and run in the bubbles of testing/synctest.
//
// It behaves like TCP in these respects. Bytes arrive in order after a delay. Data that is
// sent while a direction is cut waits until it is open again. A machine that is off does
// not answer, and resets old connections when it is on again. A machine without a listener
// refuses connections.
//
// No mutex is held during a wait, so that virtual time can advance.
package memconn
