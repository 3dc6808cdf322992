//go:build long

package cluster

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestDrainDatacentre drains us under the load of a Go client that prefers it, and of which no request may fail.
func TestDrainDatacentre(t *testing.T) {
	t.Parallel()
	eu, us := startDatacentres(t)
	expect := func(p *process, command, want string) {
		t.Helper()
		if out := p.run(".", command+" 2>&1; echo exit $?"); !strings.Contains(out, want) {
			t.Fatalf("%s at %s prints\n%s\nwant %q", command, p.ID, out, want)
		}
	}
	file := filepath.Join(t.TempDir(), "us.bak")
	expect(us[0], "dynamo backup "+file, " in datacentre us\n")
	expect(eu[0], "dynamo restore "+file, "written in datacentre eu\n")
	expect(us[0], "dynamo export --json", `"datacentre":"us"`)
	expect(eu[0], `echo '{"key":"a","value":1}' | dynamo import`, "1 key written in datacentre eu\n")
	load := loadDatacentre(t, "us", us[0].Addr)
	expect(eu[0], "dynamo leave --datacentre us", "ask one of them, for example at "+us[0].Addr)
	expect(us[0], "dynamo leave n4 --datacentre us", "name either a node or --datacentre")
	expect(us[0], "dynamo leave --datacentre us --dry-run", "nothing has changed\nexit 0")
	expect(us[1], "dynamo leave --datacentre us --wait", "us is drained; stop its nodes")
	expect(us[1], "dynamo status", "replication lag from us to eu: at most ")
	expect(us[2], "dynamo put k v", "its datacentre is leaving")
	expect(us[1], "dynamo export", "use --addr with a node of another datacentre")
	expect(eu[0], "dynamo leave --datacentre eu", "us is leaving too")
	us[2].awaitMetric("dynamo_datacentre_leaving", 1)
	if lag := us[1].metric(`dynamo_replication_lag_seconds{from="us",to="eu"}`); lag < 1 || lag > patience.Seconds() {
		t.Errorf("the metric has a lag of %v s", lag)
	}
	untilRarely(t, "the client to write in eu", func() error {
		_, err := eu[0].try(".", "dynamo get key-0-99")
		return err
	})
	load.end()

	us[2].kill()
	us[2].restart()
	expect(us[2], "dynamo leave --datacentre us --wait", "us is already leaving")
	expect(us[2], "dynamo layout cancel", "us stays in the cluster")
	us[0].awaitMetric("dynamo_serving", 1)
	expect(us[0], "dynamo put k v", "exit 0")

	expect(us[0], "dynamo leave --datacentre us --wait", "us is drained")
	awaitStatus := func(filter string) {
		untilRarely(t, filter, func() error {
			_, err := eu[0].try(".", "dynamo status "+filter)
			return err
		})
	}
	awaitStatus(`--json | grep -F '"drained":["us"]'`)
	for _, p := range us {
		p.kill()
	}
	awaitStatus("| grep 'no node in datacentre us answers; us is drained'")
	expect(eu[0], "dynamo remove --datacentre us", "us is drained, so if you have stopped its nodes")
	expect(eu[0], "dynamo explain k", "owner in us")
}
