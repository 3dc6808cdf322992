//go:build upgrade

package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// TestUpgradeCommands uses the commands of the latest release with nodes of the present program, and the reverse, because
// operators upgrade their tools and their nodes at different times.
func TestUpgradeCommands(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, presentProgram)
	for i, tool := range both {
		server := both[1-i]
		t.Run(tool.release+" with nodes of "+server.release, func(t *testing.T) {
			t.Parallel()
			u := newUpgrade(t, replicas, server, "--quorum", "strict")
			backup := filepath.Join(t.TempDir(), "full.bak")
			for _, step := range []struct {
				args []string
				want string // a part of the output
			}{
				{[]string{"status"}, "n3"},
				{[]string{"put", "greeting", "hello", "--ttl", "1h"}, ""},
				{[]string{"get", "greeting"}, "hello"},
				{[]string{"put", "lock", "ann", "--guarded", "--if-missing"}, ""},
				{[]string{"get", "lock", "--guarded"}, "ann"},
				{[]string{"keys"}, "greeting"},
				{[]string{"explain", "greeting"}, "n2"},
				{[]string{"backup", backup}, ""},
				{[]string{"delete", "lock", "--guarded"}, ""},
				{[]string{"restore", backup}, ""},
				{[]string{"get", "greeting"}, "hello"},
			} {
				out, err := released.Run(t.Context(), tool.path, append(step.args, "--addr", u.all[0].Addr)...)
				if err != nil || !strings.Contains(out, step.want) {
					t.Fatalf("dynamo %s prints %q, %v; want %q", strings.Join(step.args, " "), out, err, step.want)
				}
			}
		})
	}
}
