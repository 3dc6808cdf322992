package coretest

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// Scenario plays a sequence of events in which a rule prevents a failure.
type Scenario struct {
	Name string
	Bug  bug.Bug // turns the rule off
	// Run plays the events. It returns a description of the failure, or "" if there is none.
	Run func(t *testing.T) (bad string)
}

// RunScenarios checks that no scenario ends in its failure.
func RunScenarios(t *testing.T, all []Scenario) {
	for _, s := range all {
		t.Run(s.Name, func(t *testing.T) {
			if bad := s.Run(t); bad != "" {
				t.Error(bad)
			}
		})
	}
}
