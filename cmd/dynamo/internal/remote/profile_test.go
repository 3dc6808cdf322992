package remote

import (
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestUseProfile checks which values come from the profile.
func TestUseProfile(t *testing.T) {
	folder := t.TempDir()
	path := writeProfile(t, folder, "addr: p:1\ntls-ca: p-ca\ntls-cert: p-cert\ntls-key: p-key\ncredentials-file: p-secret\n")
	for _, c := range []struct{ flags, variable, want string }{
		{"", "", "p:1 p-ca p-cert p-key p-secret"},
		{"--addr f:1", "DYNAMO_ADDR=e:1", "f:1 p-ca p-cert p-key p-secret"},
		{"", "DYNAMO_ADDR=e:1", "e:1 p-ca p-cert p-key p-secret"},
		{"--tls-cert f-cert --tls-key f-key", "", "p:1 p-ca f-cert f-key"},
		{"--credentials-file f-secret", "", "p:1 p-ca f-secret"},
		{"", "DYNAMO_CREDENTIALS=ann:secret", "p:1 p-ca"},
		{"--tls-ca f-ca", "", "127.0.0.1:7171 f-ca"},
		{"", "DYNAMO_TLS_CA=e-ca", "127.0.0.1:7171 e-ca"},
		{"--tls-ca=", "", "127.0.0.1:7171"},
		{"--profile OFF", "", "127.0.0.1:7171"},
		{"", "DYNAMO_PROFILE=off", "127.0.0.1:7171"},
	} {
		t.Run(c.flags+" "+c.variable, func(t *testing.T) {
			for _, name := range append(ProfileFlags(), "credentials") {
				t.Setenv(variableOf(name), "")
			}
			t.Setenv("DYNAMO_PROFILE", path)
			if name, value, ok := strings.Cut(c.variable, "="); ok {
				t.Setenv(name, value)
			}
			var n Node
			cmd := &cobra.Command{}
			n.Register(cmd, "")
			if err := cmd.ParseFlags(strings.Fields(c.flags)); err != nil {
				t.Fatal(err)
			}
			if err := UseProfile(cmd); err != nil {
				t.Fatal(err)
			}
			all := strings.Join([]string{cmd.Flag("addr").Value.String(), n.Access.ca, n.Access.cert, n.Access.key, n.Access.credentialsFile}, " ")
			if got := strings.Join(strings.Fields(strings.ReplaceAll(all, folder+string(filepath.Separator), "")), " "); got != c.want {
				t.Errorf("the command has %q; want %q", got, c.want)
			}
		})
	}
}

func writeProfile(t *testing.T, folder, text string) string {
	t.Helper()
	path := filepath.Join(folder, "profile.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestReadProfile checks files as people save them.
func TestReadProfile(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	const utf16 = "\xff\xfea\x00d\x00d\x00r\x00:\x00 \x00a\x00"
	for text, want := range map[string]Profile{
		"# end of file":                {},
		"\ufeffaddr: a:1\r\ntls-ca:\n": {"addr": "a:1"},
		utf16:                          {"addr": "a"},
		"tls-ca: ~/ca.pem":             {"tls-ca": filepath.Join(home, "ca.pem")},
	} {
		if got, err := ReadProfile(writeProfile(t, t.TempDir(), text)); err != nil || !maps.Equal(got, want) {
			t.Errorf("%q is read as %v, %v; want %v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"addr=a:1":                             "must have lines such as",
		"addr: [a:1, b:1]":                     "must have lines such as",
		"addr: a:1\naddr: b:1":                 "already defined",
		"tls-ca: \xe4.pem":                     "UTF-8",
		"addr: a:1\n---\ntls-ca: ca.pem":       "a second document",
		"":                                     "the file is empty",
		"secret: x":                            `has the setting "secret"`,
		strings.Repeat("#", maxProfileBytes+1): "more than 65536 bytes",
	} {
		if _, err := ReadProfile(writeProfile(t, t.TempDir(), text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v; want an error with %q", text, err, want)
		}
	}
}

func TestCutProfileIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "profile.yaml")
	if err := (Profile{"addr": "a:1", "tls-ca": "ca.pem"}).Save(path); err != nil {
		t.Fatal(err)
	}
	saved, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	withoutTLS, _, _ := strings.Cut(string(saved), "tls-ca")
	if p, err := ReadProfile(writeProfile(t, t.TempDir(), withoutTLS)); err == nil || !strings.Contains(err.Error(), "truncated") {
		t.Errorf("%q is read as %v, %v", withoutTLS, p, err)
	}
}

// TestProfileModes checks that a saved profile is private, and that one that all users can change is refused.
func TestProfileModes(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no modes")
	}
	path := filepath.Join(t.TempDir(), "dynamo", "profile.yaml")
	if err := (Profile{"addr": "a:1"}).Save(path); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]os.FileMode{path: 0o600, filepath.Dir(path): 0o700} {
		if info, err := os.Stat(name); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v; want the mode %v", name, info, err, want)
		}
	}
	if err := os.Chmod(path, 0o666); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadProfile(path); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("a profile that all can change: %v", err)
	}
}
