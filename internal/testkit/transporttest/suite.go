package transporttest

import (
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/dynamo-kv/dynamo/internal/transport"
)

// Network creates the transports under test, which can reach each other.
type Network interface {
	// Start returns a transport that listens on addr, and its address. An empty addr means
	// any free address.
	Start(tb testing.TB, addr string, h transport.Handler, mono func() time.Duration) (transport.Transport, string)
	// Unused returns an address without a listener.
	Unused(tb testing.TB) string
	// Point makes name, which is a host and port, point to the node at addr for all later
	// connections.
	Point(name, addr string)
	// Inject sends b as one message to the node at addr, like a malicious peer. It returns
	// the error that such a peer gets, or nil.
	Inject(tb testing.TB, addr string, b []byte) error
}

// Run runs the tests for the transports of a network. Each test checks that no goroutine is
// left.
func Run(t *testing.T, network func(testing.TB) Network) {
	for _, c := range []struct {
		name string
		test func(*testing.T, Network)
	}{
		{"RequestAndReply", testRequestAndReply},
		{"OrderIsKept", testOrderIsKept},
		{"EveryoneToEveryone", testEveryoneToEveryone},
		{"DeadlinesAreCarried", testDeadlinesAreCarried},
		{"ExpiredIsNotSent", testExpiredIsNotSent},
		{"RefusedComesBack", testRefusedComesBack},
		{"RestartIsReached", testRestartIsReached},
		{"ReachEndsAPause", testReachEndsAPause},
		{"Redial", testRedial},
		{"LargeEnvelopes", testLargeEnvelopes},
		{"SetsOfThreeSides", testSetsOfThreeSides},
		{"SmallPassesLarge", testSmallPassesLarge},
		{"TooLargeIsRefused", testTooLargeIsRefused},
		{"OutboxIsBounded", testOutboxIsBounded},
		{"CloseReturnsUnsent", testCloseReturnsUnsent},
		{"CloseIsFinal", testCloseIsFinal},
		{"HostileMessages", testHostileMessages},
		{"UnknownMessages", testUnknownMessages},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := goleak.IgnoreCurrent()
			t.Cleanup(func() { goleak.VerifyNone(t, before) }) // runs after the cleanups of the test
			c.test(t, network(t))
		})
	}
}
