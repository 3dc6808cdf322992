//go:build upgrade

package cluster

import (
	"slices"
	"strings"
	"testing"
)

// TestUpgradeAllowsQueues upgrades a cluster while clients work. The commands of queues get an error that names the cause until the members
// have agreed on the format, and work afterwards.
func TestUpgradeAllowsQueues(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, quickPresentProgram)
	u := newUpgrade(t, replicas, both[0], clientSettings...)
	u.startClients()
	u.whileClientsWork(func() {
		for i, p := range u.all {
			if u.replace(i, both[1], false); i == len(u.all)-1 {
				break
			}
			for _, command := range [][]string{{"RPUSH", "jobs", "early"}, {"XADD", "log", "*", "n", "1"}, {"BZPOPMIN", "marks", "0"}} {
				u.until(p.ID+" to refuse "+command[0], func() error {
					_, err := pipelineInDatabase1(t, p, [][]string{command})
					return unless(err != nil && strings.Contains(err.Error(), "upgrade all nodes"), "it answers %v", err)
				})
			}
		}
		u.awaitAgreement()
	})
	u.checkClients()

	replies, err := pipelineInDatabase1(t, u.all[0], [][]string{{"EXISTS", "jobs", "log"}, {"RPUSH", "jobs", "late"}, {"XADD", "log", "1", "n", "1"}})
	if want := []string{"0", "1", "1-0"}; err != nil || !slices.Equal(replies, want) {
		t.Errorf("after the agreement, the replies are %v, %v; want %v", replies, err, want)
	}
	replies, err = pipelineInDatabase1(t, u.all[1], [][]string{{"BLPOP", "jobs", "0"}})
	if want := []string{"jobs", "late"}; err != nil || !slices.Equal(replies, want) {
		t.Errorf("BLPOP at another node returns %v, %v; want %v", replies, err, want)
	}
}
