package runner

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// A job with many keys has more time than its timeout, also for the attempts after its first one.
func TestHugeJobRunsAgainAfterItsTimeout(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		keys := strings.Join(numbered("k%d", clientop.LargeTransactionKeys+1), " ")
		loseUntil := time.Now().Add(timeout * 3 / 2)
		l.answer = func(_ string, s *clientop.GuardedStep) clientop.Result {
			if s.Kind == clientop.HoldStep && time.Now().Before(loseUntil) {
				return clientop.Result{Code: contract.CodeConditionFailed, Outcome: clientop.NotWritten, Guarded: &clientop.GuardedValue{Stamp: 1}}
			}
			return clientop.Result{}
		}
		l.run("incr", keys)
		if code := l.results[keys].Code; code != contract.CodeOK {
			t.Errorf("the job ends with %v", code)
		}
	})
}

// Only seconds are left to verify a missing key of a cache, so a huge attempt holds it.
func TestHugeAttemptHoldsMissingKeys(t *testing.T) {
	withSteps(t, func(t *testing.T, l *stepLog) {
		l.answer = func(key string, s *clientop.GuardedStep) clientop.Result {
			if s.Kind != clientop.ReadStep || key == "missing" {
				return clientop.Result{}
			}
			found := withText("v")
			found.Guarded.Stamp = 1
			return found
		}
		keys := strings.Join(numbered("k%d", clientop.LargeTransactionKeys), " ") + " missing"
		l.run("del", keys)
		if code, isHeld := l.results[keys].Code, slices.Contains(l.steps[clientop.HoldStep], "missing"); code != contract.CodeOK || !isHeld {
			t.Errorf("the job ends with %v; the missing key was held: %v", code, isHeld)
		}
	})
}
