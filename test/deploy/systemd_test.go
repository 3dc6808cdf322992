package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestUnit(t *testing.T) {
	unit := read(t, "systemd/dynamo.service")
	command := strings.Fields(find(t, `(?m)^ExecStart=(.+)$`, unit))
	if command[len(command)-2] != "--config" {
		t.Fatalf("the command is %q", command)
	}
	command[len(command)-1] = files + "systemd/dynamo.yaml"
	got := settings(t, nil, command[1:]...)
	if data := "/var/lib/" + find(t, `(?m)^StateDirectory=(.+)$`, unit); got["data"] != data {
		t.Errorf("the node stores its data in %v, and systemd creates %s", got["data"], data)
	}
	user := find(t, `(?m)^User=(.+)$`, unit)
	if created := find(t, `(?m)^u (\S+)`, read(t, "systemd/sysusers.conf")); created != user {
		t.Errorf("the unit runs as %s, and sysusers.conf creates %s", user, created)
	}
}

// A node lists the machine's addresses for its certificate. Go asks the kernel for them through a netlink socket.
func TestUnitLetsTheNodeListItsAddresses(t *testing.T) {
	allowed := strings.Fields(find(t, `(?m)^RestrictAddressFamilies=([^~].*)$`, read(t, "systemd/dynamo.service")))
	if !slices.Contains(allowed, "AF_NETLINK") {
		t.Errorf("the unit allows only the address families %v; it must allow AF_NETLINK", allowed)
	}
}

// TestUnitIsValid runs the check of systemd, if this machine has it.
func TestUnitIsValid(t *testing.T) {
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skipf("Debian's package systemd has the check: %v", err)
	}
	binary, err := filepath.Abs(program)
	if err != nil {
		t.Fatal(err)
	}
	unit := filepath.Join(t.TempDir(), "dynamo.service")
	text := strings.ReplaceAll(read(t, "systemd/dynamo.service"), "ExecStart=dynamo", "ExecStart="+binary)
	if err := os.WriteFile(unit, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), analyze, "verify", "--man=no", unit).CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
