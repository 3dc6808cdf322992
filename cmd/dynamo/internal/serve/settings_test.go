package serve

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// loaded returns the settings that serve would use.
func loaded(t *testing.T, args ...string) (*nodeSettings, *cobra.Command, error) {
	t.Helper()
	var s nodeSettings
	cmd := &cobra.Command{Use: "serve"}
	s.register(cmd)
	if err := cmd.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	cmd.SetErr(&bytes.Buffer{})
	err := s.load(cmd)
	return &s, cmd, err
}

func writeConfig(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dynamo.yaml")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestPrecedence(t *testing.T) {
	path := writeConfig(t, "id: file\nn: 5\nr: 4\nw: 4\nrequest-timeout: 5s\nlayout-auto: false\njoin: [a:1, b:2]\nzone: 17\n")
	t.Setenv("DYNAMO_R", "3")
	t.Setenv("DYNAMO_W", "3")
	t.Setenv("DYNAMO_GOSSIP_INTERVAL", "250ms")
	t.Setenv("DYNAMO_CONFIG", path)
	s, _, err := loaded(t, "--w", "2")
	if err != nil {
		t.Fatal(err)
	}
	want := dynamo.DefaultConfig()
	want.N, want.R, want.W = 5, 3, 2
	want.RequestTimeout, want.GossipInterval = 5*time.Second, 250*time.Millisecond
	want.LayoutAuto, want.Seeds, want.Zone = false, []string{"a:1", "b:2"}, "17"
	if diff := cmp.Diff(want, s.config); diff != "" {
		t.Errorf("settings (-want +got):\n%s", diff)
	}
	if s.id != "file" {
		t.Errorf("the id is %q", s.id)
	}
}

func TestEmptyVariablesAreUnset(t *testing.T) {
	path := writeConfig(t, "users: users.txt\ndata: /disk\nencryption-key-file: disk.key\njoin: [a:1]\nr: 3\n")
	want, _, err := loaded(t, "--config", path)
	if err != nil {
		t.Fatal(err)
	}
	for _, empty := range []string{"", " "} {
		for _, name := range []string{"USERS", "DATA", "ENCRYPTION_KEY_FILE", "JOIN", "R", "W", "ENGINE"} {
			t.Setenv("DYNAMO_"+name, empty)
		}
		got, _, err := loaded(t, "--config", path)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want.config, got.config); diff != "" {
			t.Errorf("with variables of %q (-want +got):\n%s", empty, diff)
		}
	}
}

func TestDefaultData(t *testing.T) {
	volume, disk, copied := t.TempDir(), t.TempDir(), t.TempDir()
	for _, dir := range []string{volume, copied} {
		identity := `{"format": 1, "engine": "pebble", "node": "n1", "instance": "0000000000000001"}`
		if err := os.WriteFile(filepath.Join(dir, "identity.json"), []byte(identity), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv(defaultDataVariable, volume)
	const refused = "refused"
	for _, c := range []struct {
		file string
		args []string
		want string
	}{
		{"id: n1", nil, volume},
		{"id: n1\ndata: ''", nil, volume},
		{"id: n2\ndata: " + disk, nil, disk},
		{"id: n1\ndata: " + disk, nil, refused},
		{"id: n1\ndata: " + volume, nil, volume},
		{"id: n1\ndata: " + copied, nil, copied},
		{"id: n1", []string{"--data", disk}, disk},
	} {
		s, _, err := loaded(t, append(c.args, "--config", writeConfig(t, c.file))...)
		got := s.config.StoragePath
		if err != nil && strings.Contains(err.Error(), "the data of node n1 is in "+volume) {
			got = refused
		} else if err != nil {
			t.Fatal(err)
		}
		if got != c.want {
			t.Errorf("%q with %q: the data directory is %s, want %s", c.file, c.args, got, c.want)
		}
	}
}

func TestListsAreReplaced(t *testing.T) {
	path := writeConfig(t, "join: [a:1, b:2]\n")
	t.Setenv("DYNAMO_JOIN", "c:3, d:4")
	s, _, err := loaded(t, "--config", path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"c:3", "d:4"}, s.config.Seeds); diff != "" {
		t.Errorf("the environment (-want +got):\n%s", diff)
	}
	if s, _, err = loaded(t, "--config", path, "--join", "e:5"); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"e:5"}, s.config.Seeds); diff != "" {
		t.Errorf("the flag (-want +got):\n%s", diff)
	}
}

func TestFaultsOfFileAndEnvironment(t *testing.T) {
	tests := []struct {
		name, file, env string
		says            []string
	}{
		{"unknown settings", "reqest-timeout: 1s\nprint-config: true\n", "", []string{`"reqest-timeout"`, `"print-config"`}},
		{"several faults", "n: three\nrequest-timeout: 5\nlayout-auto: perhaps\n", "", []string{
			`n is "three"; it must be an integer`, `request-timeout is "5"; it must be a duration with a unit, such as 300ms, 2s or 1m`,
			`layout-auto is "perhaps"; it must be true or false`,
		}},
		{"no value", "r: 1\nn:\n", "", []string{"line 2: n: the value is missing"}},
		{"null", "zone: null\n", "", []string{"line 1: zone: the value is missing"}},
		{"nested", "r: 1\nadmission:\n  enabled: false\n", "", []string{"line 2: admission: nested settings are not supported"}},
		{"a list in a list", "join: [[a:1]]\n", "", []string{"line 1: join: a list in a list"}},
		{"a list for one value", "zone: [a, b]\n", "", []string{"line 1: zone is a list; it must be a single value"}},
		{"words of old YAML", "layout-auto: yes\n", "", []string{`line 1: layout-auto is "yes"; it must be true or false`}},
		{"no YAML", "n: [1\n", "", []string{"dynamo.yaml is not a settings file", "line 1"}},
		{"no YAML below", "r: 1\njoin: [::1:7171]\n", "", []string{"line 2"}},
		{"no colon", "id n1\n", "", []string{"line 1: a setting must begin with its name, a colon and a space"}},
		{"a list", "- n: 1\n", "", []string{"which has lines such as 'request-timeout: 300ms'", "line 1"}},
		{"a setting twice", "n: 1\nr: 1\nn: 2\n", "", []string{"line 3: n: this setting is already on line 1"}},
		{"a tab at the begin", "\tn: 1\n", "", []string{"line 1: the line begins with a tab"}},
		{"a tab below", "n: 1\njoin:\n- a:1\n\t- b:2\n", "", []string{"line 4: the line begins with a tab"}},
		{"two documents", "n: 1\n---\nr: 1\n", "", []string{"line 3: a second document"}},
		{"a failed copy", "", "", []string{"the file is empty"}},
		{"another code page", "n: 1\nzone: Z\xfcrich\n", "", []string{"line 2: the text is not UTF-8"}},
		{"UTF-16 without a mark", "n\x00:\x00 \x001\x00", "", []string{"save it as UTF-8"}},
		{"another file", strings.Repeat("# a log\n", maxSettingsBytes/8+1), "", []string{"more than 1048576 bytes"}},
		{"the environment", "# nothing", "many", []string{"the environment", "weight", `"many"`}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if test.env != "" {
				t.Setenv("DYNAMO_WEIGHT", test.env)
			}
			_, _, err := loaded(t, "--config", writeConfig(t, test.file))
			if err == nil {
				t.Fatal("the settings are accepted")
			}
			for _, want := range test.says {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("the error does not contain %q: %v", want, err)
				}
			}
		})
	}
	if _, _, err := loaded(t, "--config", filepath.Join(t.TempDir(), "none.yaml")); err == nil || !strings.Contains(err.Error(), "there is no file") {
		t.Errorf("a file that does not exist: %v", err)
	}
}

// YAML would read the name 010 as the number 8 and 1.10 as 1.1. Then two nodes or racks
// could get the same name.
func TestNamesAreNotConverted(t *testing.T) {
	for _, name := range []string{"007", "010", "08", "1.10", "1e3", "0x1f", "1_0", "2026-01-01", "12:30:45", "true", "No", "on", ".inf", "n1"} {
		for _, written := range []string{name, `"` + name + `"`, "'" + name + "'"} {
			s, _, err := loaded(t, "--config", writeConfig(t, "id: "+written+"\nzone: "+written+" # a rack\njoin: ["+written+"]\n"))
			if err != nil {
				t.Errorf("%s: %v", written, err)
				continue
			}
			if s.id != name || s.config.Zone != name || !slices.Equal(s.config.Seeds, []string{name}) {
				t.Errorf("%s gives the id %s, the zone %s and the seeds %s", written, s.id, s.config.Zone, s.config.Seeds)
			}
		}
	}
}

// A settings file may have any format in which editors save text.
func TestTextFormats(t *testing.T) {
	const content = "# Zürich\nid: n1\nzone: \"Zürich\"\nn: 1\njoin:\n  - a:1\n  - b:2\nquorum: strict\n"
	wide := func(order binary.AppendByteOrder) string {
		b := order.AppendUint16(nil, 0xfeff)
		for _, unit := range utf16.Encode([]rune(content)) {
			b = order.AppendUint16(b, unit)
		}
		return string(b)
	}
	for name, file := range map[string]string{
		"plain":             content,
		"byte order mark":   "\ufeff" + content,
		"Windows":           strings.ReplaceAll(content, "\n", "\r\n"),
		"old Mac":           strings.ReplaceAll(content, "\n", "\r"),
		"UTF-16":            wide(binary.LittleEndian),
		"big-endian UTF-16": wide(binary.BigEndian),
		"document markers":  "---\n" + content + "---\n",
		"no end of line":    strings.TrimSpace(content),
		"tabs as spaces":    strings.ReplaceAll(content, ": ", ":\t"),
		"one line lists":    strings.ReplaceAll(content, "\n  - a:1\n  - b:2", " a:1, b:2"),
		"aliases":           strings.ReplaceAll(content, "zone: ", "datacentre: &here Zürich\nzone: *here #"),
	} {
		t.Run(name, func(t *testing.T) {
			s, _, err := loaded(t, "--config", writeConfig(t, file))
			if err != nil {
				t.Fatal(err)
			}
			c := s.config
			if s.id != "n1" || c.Zone != "Zürich" || c.N != 1 || c.Quorum != "strict" || !slices.Equal(c.Seeds, []string{"a:1", "b:2"}) {
				t.Errorf("id %q, zone %q, n %d, quorum %q, seeds %q", s.id, c.Zone, c.N, c.Quorum, c.Seeds)
			}
		})
	}
	for _, empty := range []string{"# nothing\n", "---\n"} {
		if _, _, err := loaded(t, "--config", writeConfig(t, empty)); err != nil {
			t.Errorf("the file %q: %v", empty, err)
		}
	}
}

// The letter case of choices does not matter, wherever they are set.
func TestChoicesInAnyCase(t *testing.T) {
	t.Setenv("DYNAMO_SYNC", "Interval")
	t.Setenv("DYNAMO_LOG_FORMAT", "JSON")
	s, _, err := loaded(t, "--config", writeConfig(t, "quorum: STRICT\nread-fanout: All\n"), "--engine", "Memory", "--transport", "HTTP", "--log-level", "INFO")
	if err != nil {
		t.Fatal(err)
	}
	c := s.config
	got := []string{c.Quorum, c.Read.Fanout, c.StorageEngine, c.Transport, c.Sync, s.log.Level, s.log.Format}
	if want := []string{"strict", "all", "memory", "http", "interval", "info", "json"}; !slices.Equal(got, want) {
		t.Errorf("the choices are %s, want %s", got, want)
	}
}

// Unknown variables cause a warning and no error, because they may belong to another
// program called dynamo.
func TestUnknownVariables(t *testing.T) {
	t.Setenv("DYNAMO_SERVICE_HOST", "10.0.0.1")
	t.Setenv("DYNAMO_ADDR", "10.0.0.1:7171")
	_, cmd, err := loaded(t)
	if err != nil {
		t.Fatal(err)
	}
	said := cmd.ErrOrStderr().(*bytes.Buffer).String()
	if !strings.Contains(said, "DYNAMO_SERVICE_HOST") || strings.Contains(said, "DYNAMO_ADDR") {
		t.Errorf("the warning is %q", said)
	}
}

// The output of --print-config is a file with the same settings.
func TestPrintedConfigCanBeRead(t *testing.T) {
	first, cmd, err := loaded(t, "--id", "n1", "--listen", "127.0.0.1:0", "--n", "5", "--zone", "true", "--join", "a:1,b:2",
		"--layout-auto=false", "--data", "with: colon # and more", "--log-level", "info", "--weight", "7", "--cache-bytes", "2000000")
	if err != nil {
		t.Fatal(err)
	}
	printed, err := first.yaml(cmd)
	if err != nil {
		t.Fatal(err)
	}
	second, _, err := loaded(t, "--config", writeConfig(t, string(printed)))
	if err != nil {
		t.Fatalf("%v:\n%s", err, printed)
	}
	ignore := cmpopts.IgnoreFields(nodeSettings{}, "file", "print", "given")
	if diff := cmp.Diff(first, second, cmp.AllowUnexported(nodeSettings{}), ignore, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("settings (-first +second):\n%s\n%s", diff, printed)
	}
}

// Printing and reading a text does not change it, whatever characters it has.
func TestPrintedTextsCanBeRead(t *testing.T) {
	for _, text := range []string{
		"010", "1.10", "null", "~", "true", "yes", "2026-01-01", "0x1f", " a ", "a: b", "#a", "- a", "a\nb\n", "a\tb", "[a]", "'a'", `"a"`, "&a", "*a", "!a",
		"%a", "@a", "\x7f", "\ufeff", "\u2028", "Zürich", "not UTF-8: \xff", "!!binary",
	} {
		first, cmd, err := loaded(t, "--zone", text, "--data", text)
		if err != nil {
			t.Fatal(err)
		}
		printed, err := first.yaml(cmd)
		if err != nil {
			t.Fatal(err)
		}
		second, _, err := loaded(t, "--config", writeConfig(t, string(printed)))
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		if second.config.Zone != text || second.config.StoragePath != text {
			t.Errorf("%q is read as the zone %q and the directory %q", text, second.config.Zone, second.config.StoragePath)
		}
	}
}

// Lists in flags may have spaces, like those in the file and the environment.
func TestListsWithSpaces(t *testing.T) {
	s, _, err := loaded(t, "--join", "a:1, b:2,", "--join", " c:3 ", "--metrics-buckets", "1ms, 1s")
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprintf("%q %v", s.config.Seeds, s.config.Metrics.Buckets); got != `["a:1" "b:2" "c:3"] [1ms 1s]` {
		t.Errorf("the lists are %s", got)
	}
}

// --print-config refuses what a node refuses, but needs neither an ID nor the files.
func TestPrintedConfigIsChecked(t *testing.T) {
	for line, says := range map[string]string{
		"engine: pebble.": `engine is "pebble."`, "r: 4": "at most n", "id: a b": `"a b"`, "listen: :7171": "advertise-addr is empty",
		"log-level: loud": "log-level is", "debug-addr: :6060": "debug-addr is", "tls-cert: nowhere\ntls-key: nowhere": "",
	} {
		s, cmd, err := loaded(t, "--print-config", "--config", writeConfig(t, line))
		if err != nil {
			t.Fatal(err)
		}
		var out, errs strings.Builder
		cmd.SetOut(&out)
		code := cli.Report(&errs, s.serve(cmd))
		if (code == cli.ExitUsage) != (says != "") || !strings.Contains(errs.String(), says) || !strings.Contains(out.String(), "\nw: 2\n") {
			t.Errorf("%s: exit code %d, %d bytes of settings, and %q; want %q", line, code, out.Len(), errs.String(), says)
		}
	}
}

// The files of settings that this project provides are refused if they are cut off. The settings for TLS are last.
func TestCutSettings(t *testing.T) {
	s, cmd, err := loaded(t)
	if err != nil {
		t.Fatal(err)
	}
	printed, err := s.yaml(cmd)
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("../../../../deploy/systemd/dynamo.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, whole := range []string{string(printed), string(example)} {
		if _, err := readFile(writeConfig(t, whole)); err != nil {
			t.Error(err)
		}
		cut, _, _ := strings.Cut(whole, "tls-cert:")
		if _, err := readFile(writeConfig(t, cut)); err == nil || !strings.Contains(err.Error(), "the file is truncated") {
			t.Errorf("a file without its end: %v", err)
		}
	}
}
