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

// The present commands fail if keys at nodes of the latest release differ from a file.
// That release can import what they export from its nodes.
func TestUpgradeDifferentKeys(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, presentProgram)
	latest, present := both[0], both[1]
	u, dir := newUpgrade(t, replicas, latest), t.TempDir()
	backup, export := filepath.Join(dir, "full.bak"), filepath.Join(dir, "keys.jsonl")
	const differs = "1 key in the cluster different from the file"
	for _, step := range []struct {
		tool    program
		args    []string
		failure string
	}{
		{present, []string{"put", "same", "old"}, ""},
		{present, []string{"put", "changed", "old"}, ""},
		{present, []string{"backup", backup}, ""},
		{present, []string{"export", export}, ""},
		{present, []string{"restore", backup}, ""},
		{latest, []string{"import", export}, ""},
		{present, []string{"put", "changed", "new"}, ""},
		{present, []string{"restore", backup}, differs},
		{present, []string{"import", export}, differs},
		{present, []string{"restore", backup, "--keep"}, ""},
	} {
		_, err := released.Run(t.Context(), step.tool.path, append(step.args, "--addr", u.all[0].Addr)...)
		if (err == nil) != (step.failure == "") || err != nil && !strings.Contains(err.Error(), step.failure) {
			t.Fatalf("dynamo %s of %s: %v; want %q", strings.Join(step.args, " "), step.tool.release, err, step.failure)
		}
	}
}
