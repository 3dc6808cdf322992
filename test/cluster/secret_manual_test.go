//go:build long

package cluster

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestSecretManual runs the commands with which docs/guide/start.md reaches three secured nodes and a connected redis-cli.
func TestSecretManual(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"redis-cli", "bash"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	code := codeIn(t, manualSections(t, "guide/start.md")["Run three machines"], 4)
	if commands := strings.Count(strings.ReplaceAll(code[0]+code[1]+code[2], "\\\n", ""), "\n"); commands > 6 {
		t.Errorf("the guide has %d commands; want at most 6", commands)
	}
	dir, operator := t.TempDir(), &process{t: t}
	operator.run(dir, "set -e\nscp() { :; }\n"+code[0]) // all nodes share this machine

	here := []string{"dynamo.secret", filepath.Join(dir, "dynamo.secret")}
	addrs := []string{freeAddr(t), freeAddr(t), freeAddr(t)}
	for i, addr := range addrs {
		here = append(here, fmt.Sprintf("10.0.0.%d:7171", i+1), addr)
	}
	host, port, _ := net.SplitHostPort(addrs[1])
	replacer := strings.NewReplacer(append(here, "-h 10.0.0.2 -p 7171", "-h "+host+" -p "+port)...)
	for i, command := range strings.Split(strings.TrimSpace(replacer.Replace(code[1])), "\n") {
		serve(t, fmt.Sprint("n", i+1), addrs[i], t.TempDir(), strings.Fields(command)[2:]...)
	}
	untilRarely(t, "redis-cli to write", func() error {
		out, err := operator.try(dir, "bash <<'END'\n"+replacer.Replace(code[2])+"END")
		return unless(strings.TrimSpace(out) == "OK", "it prints %q, %v", out, err)
	})
}

// freeAddr returns an address on loopback that is free now.
func freeAddr(t *testing.T) string {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", ownHost()+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}
