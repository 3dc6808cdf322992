package sentinel

import "testing"

func TestIsChannel(t *testing.T) {
	for name, want := range map[string]bool{
		"+switch-master": true,

		// Lettuce subscribes to these three without the plus sign.
		"fix-slave-config":         true,
		"failover-end":             true,
		"failover-end-for-timeout": true,

		// Every user may subscribe to a channel of Sentinel, so similar names must remain channels of applications.
		"switch-master":  false,
		"sdown":          false,
		"failover":       false,
		"failover-end/1": false,
		"failover-end*":  false,
		"Failover-End":   false,
	} {
		if got := IsChannel(name); got != want {
			t.Errorf("IsChannel(%q) = %v, want %v", name, got, want)
		}
	}
}
