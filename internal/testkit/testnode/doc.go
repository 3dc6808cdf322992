// Package testnode starts the embedded nodes of all tests.
//
// A test runs in virtual time, on a network in memory. So its nodes can have the default intervals and timeouts, and a busy
// machine cannot make them miss one:
//
//	func TestPut(t *testing.T) {
//		testnode.Run(t, func(t *testing.T) {
//			nodes := testnode.StartCluster(t, 3, testnode.Config(3))
//			conn := testnode.Connect(t, nodes[0].Addr())
//			…
//		})
//	}
//
// Clients reach the nodes through [Connect], [Dialer] or [HTTP]. Virtual time passes only while all goroutines wait, so a loop that
// waits for an event must sleep. Subtests call [Run] themselves, because package synctest forbids them inside.
//
// A test that needs the operating system's network, for the poller or for another process, begins with [UseSockets] instead.
// The other functions are the same.
package testnode
