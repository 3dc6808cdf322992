package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A package refuses an upgrade exactly if the program would refuse the settings.
func TestPackageChecksTheSettings(t *testing.T) {
	bin, err := filepath.Abs(filepath.Dir(program))
	if err != nil {
		t.Fatal(err)
	}
	const public, certificates = "listen: 10.0.0.1:7171\n", "tls-cert: c\ntls-key: k\ntls-ca: a\n"
	for text, starts := range map[string]bool{
		"":                         false,
		"# end of file":            true,
		"listen: '[::1]:7171'":     true,
		"listen: localhost:7171":   true,
		"monitor-listen: :9090":    true,
		"users: u":                 true,
		public + "insecure: true":  true,
		public + "secret-file: s":  true,
		public + certificates:      true,
		public:                     false,
		public + "insecure: false": false,
		public + `secret-file: ""`: false,
		"redis-listen: :6379":      false,
		"users: u\njoin: [a:1]":    false,

		"listen: :7171\nadvertise-addr: a:7171":                     false,
		public + "tls-cert: c\ntls-key: k":                          false,
		public + certificates + "tls-optional: true":                false,
		public + certificates + "users: u\nnode-certificates: true": true,
	} {
		file := filepath.Join(t.TempDir(), "dynamo.yaml")
		if err := os.WriteFile(file, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if said, err := exec.CommandContext(t.Context(), program, "serve", "--config", file, "--print-config").CombinedOutput(); (err == nil) != starts {
			t.Errorf("the program with %q: %v\n%s", text, err, said[max(0, len(said)-500):])
		}
		advice := "insecure: true"
		if text == "" {
			advice = "# end of file"
		}
		for argument, isUpgrade := range map[string]bool{"upgrade": true, "2": true, "install": false, "1": false} {
			script := exec.CommandContext(t.Context(), "sh", "../../release/scripts/preinstall.sh", argument)
			script.Env = []string{"DYNAMO_CONFIG=" + file, "PATH=" + bin + ":/usr/bin:/bin"}
			said, err := script.CombinedOutput()
			if refused := err != nil && strings.Contains(string(said), advice); refused != (isUpgrade && !starts) {
				t.Errorf("%s with %q: %v\n%s", argument, text, err, said)
			}
		}
	}
}
