//go:build linux

package check

import (
	"os/exec"
	"strings"
	"testing"
	"time"
)

const installed = "/usr/bin/dynamo"

func TestDeb(t *testing.T) {
	testPackage(t, ".deb", "dpkg --install", "dpkg --purge dynamo")
}

// The package follows Debian's policy.
func TestLintian(t *testing.T) {
	if _, err := exec.LookPath("lintian"); err != nil {
		t.Skipf("Debian's package lintian has the check: %v", err)
	}
	onHost(t, t.TempDir(), "lintian", "--allow-root", "--fail-on", "error", released(newVersion, ".deb"))
}

// Debian's rpm does not know the packages of the system, so it cannot check dependencies.
func TestRPM(t *testing.T) {
	testPackage(t, ".rpm", "rpm --force-debian --nodeps --upgrade", "rpm --force-debian --erase dynamo")
}

// testPackage installs the old version, writes, upgrades while the node runs, reads, and removes the package.
func testPackage(t *testing.T, ending, install, remove string) {
	r := newDebian(t)
	onHost(t, r.folder, "cp", released(oldVersion, ending), "old"+ending)
	onHost(t, r.folder, "cp", released(newVersion, ending), "new"+ending)

	began := time.Now()
	r.shell(install + " /old" + ending)
	equal(t, "listening addresses after the installation", listening(r), "")
	equal(t, "enabled units", r.shell("find /etc/systemd -name 'dynamo*'"), "")
	stop := startService(r)
	r.putAndGet(installed, began)
	r.checkVersion(installed, oldVersion)
	equal(t, "listening addresses", listening(r), "0100007F:1C03") // 127.0.0.1:7171
	equal(t, "the data directory", r.shell("stat --format '%U:%G %a' /var/lib/dynamo"), "dynamo:dynamo 750")
	equal(t, "data of other users", r.shell("find /var/lib/dynamo -not -user dynamo"), "")
	r.run("/bin/bash", "-ec", "source /usr/share/bash-completion/completions/dynamo; complete -p dynamo")

	equal(t, "the secret", r.shell("stat --format '%U:%G %a' /etc/dynamo.secret"), "root:dynamo 640")
	r.run(installed, "secret", "ca", "--secret-file", "/etc/dynamo.secret")
	r.shell("rm /etc/dynamo.secret")

	r.shell(`sed --in-place 's/^listen: 127.0.0.1/listen: 10.0.0.1/' /etc/dynamo.yaml`)
	if said := r.shell("! " + install + " /new" + ending + " 2>&1"); !strings.Contains(said, "insecure: true") {
		t.Errorf("the upgrade of an open node says:\n%s", said)
	}
	r.checkVersion(installed, oldVersion)
	r.shell(`sed --in-place 's/^listen: 10.0.0.1/listen: 127.0.0.1/' /etc/dynamo.yaml`)

	r.shell(`sed --in-place 's/^id: .*/&\nzone: edited/' /etc/dynamo.yaml`)
	r.shell(install + " /new" + ending)
	equal(t, "secrets that the upgrade has created", r.shell("find /etc -name 'dynamo.secret*'"), "")
	r.get(installed) // the old process still serves
	stop()
	stop = startService(r)
	r.get(installed)
	r.checkVersion(installed, newVersion)
	if status := r.run(installed, "status"); !strings.Contains(status, "edited") {
		t.Errorf("the upgrade has lost the operator's settings:\n%s", status)
	}
	stop()

	data := r.shell("ls -R /var/lib/dynamo")
	r.shell(remove)
	equal(t, "files after the removal", r.shell("find /usr -name '*dynamo*'"), "")
	equal(t, "the data after the removal", r.shell("ls -R /var/lib/dynamo"), data)
}

// startService starts the command of the installed unit as the user of that unit.
func startService(r *root) (stop func()) {
	r.t.Helper()
	setting := func(name string) string {
		return r.shell("sed --quiet 's/^" + name + "=//p' /usr/lib/systemd/system/dynamo.service")
	}
	asUser := []string{"/usr/bin/setpriv", "--reuid", setting("User"), "--regid", setting("Group"), "--clear-groups", "--no-new-privs"}
	return r.start(append(asUser, strings.Fields(setting("ExecStart"))...)...)
}

// listening returns the TCP addresses that programs listen on, in the kernel's hexadecimal form.
func listening(r *root) string {
	r.t.Helper()
	return r.shell(`awk '$4 == "0A" { print $2 }' /proc/net/tcp*`)
}
