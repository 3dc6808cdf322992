package transporttest

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

// Run runs the tests for a protocol. Each test checks that no goroutine is
// left.
func Run(t *testing.T, p Protocol) {
	for _, c := range []struct {
		name string
		test func(*testing.T, *loopback)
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
		{"HostNames", testHostNames},
		{"SilentPeer", testSilentPeer},
		{"CloseWhileConnecting", testCloseWhileConnecting},
		{"SuspendedReceiver", testSuspendedReceiver},
		{"SuspendedSender", testSuspendedSender},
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
			leaks.Check(t)
			c.test(t, &loopback{Protocol: p})
		})
	}
}
