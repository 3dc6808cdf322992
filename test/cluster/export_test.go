//go:build long

package cluster

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

// redisLines sends inline commands of Redis to the node, and returns the lines of all replies, with spaces between them.
func (p *process) redisLines(commands ...string) string {
	p.t.Helper()
	conn, err := new(net.Dialer).DialContext(p.t.Context(), "tcp", p.Addr)
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.WriteString(conn, "PING\r\n"+strings.Join(commands, "\r\n")+"\r\nQUIT\r\n"); err != nil {
		p.t.Fatal(err)
	}
	replies, err := io.ReadAll(conn)
	if err != nil || strings.Contains(string(replies), "\n-") {
		p.t.Fatalf("%q, %v", replies, err)
	}
	return strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(string(replies), "+PONG\r\n"), "\r\n+OK\r\n"), "\r\n", " ")
}

// changingFields matches the fields that may differ between two exports of the same keys.
var changingFields = regexp.MustCompile(`,"version":"\d+"|,"more":true|,"total":\d+`)

// exported returns the sorted lines of an export, without changingFields.
func (p *process) exported() []string {
	p.t.Helper()
	return slices.Sorted(strings.Lines(changingFields.ReplaceAllString(p.run(".", "dynamo export"), "")))
}

// TestExportIntoAnotherCluster pipes keys of all kinds that clients have written into a cluster whose clients have
// used some of the names. Clients then read and change them there.
func TestExportIntoAnotherCluster(t *testing.T) {
	t.Parallel()
	from, to := startNodes(t, 3), startNodes(t, 3, "--partitions", "4")[0]
	keys := fillAllKinds(t, from)
	for _, db := range []string{"0", "1", "15", "100"} {
		from[0].redisLines("SELECT "+db, "INCRBY visits 3", `SADD tags red "\xff"`, `HSET user name Ada photo "\xff"`, `SET "\xfe" "\xfd" EX 9000`)
		from[1].redisLines("SELECT "+db, "INCRBY visits 4", "EXPIRE tags 9000", "HINCRBY user logins 2", "SET gone 1", "DEL gone")
		to.redisLines("SELECT "+db, "INCRBY visits 100", "EXPIRE visits 9000", "HINCRBY tags n 1", "HINCRBY user logins 50", "HSET user old 1", "EXPIRE user 9000")
	}
	want := from[2].exported()
	if len(want) != len(keys)+4*4 {
		t.Fatalf("the export has %d lines", len(want))
	}
	for _, written := range []int{len(want), 0} {
		out := to.run(".", "dynamo export --addr "+from[0].Addr+" | dynamo import --replace")
		if !strings.HasPrefix(out, fmt.Sprint(written, " keys written\n")) {
			t.Errorf("the import prints %q; want %d keys written", out, written)
		}
	}
	if diff := cmp.Diff(want, to.exported()); diff != "" {
		t.Error(diff)
	}
	for _, key := range keys {
		if diff := cmp.Diff(from[0].read(key), to.read(key)); diff != "" {
			t.Fatalf("%q: %s", key, diff)
		}
	}
	for _, db := range []string{"0", "1", "15", "100"} {
		got := to.redisLines("SELECT "+db, "INCR visits", "TTL visits", `SADD tags "\xff" blue`, "HINCRBY user logins 1", "HLEN user", "HGET user photo", `GET "\xfe"`)
		if want := "+OK :8 :-1 :1 :3 :3 $1 \xff $1 \xfd"; got != want {
			t.Errorf("database %s answers %q; want %q", db, got, want)
		}
	}
}

// TestInterruptedImport interrupts an import while it writes and its input is still open, and repeats it.
func TestInterruptedImport(t *testing.T) {
	t.Parallel()
	const keys = 3000
	node := startNodes(t, 3)[0]
	var file strings.Builder
	for i := range keys {
		file.WriteString(lineOfKind(i))
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = r.Close(), w.Close() }()
	cmd := exec.CommandContext(t.Context(), mustBinary(t), "import", "--addr", node.Addr)
	cmd.Stdin = r
	first, err := procs.Start("dynamo import", cmd, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	if _, err := io.WriteString(w, file.String()); err != nil {
		t.Fatal(err)
	}
	until(t, "the first keys", func() error { return unless(len(node.exported()) > 0, "there are none") })
	if err := first.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if code := first.Wait(); code != 4 || !strings.Contains(first.Stderr(), "interrupted; run the same command again") {
		t.Fatalf("exit code %d: %s", code, first.Stderr())
	}
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/all.jsonl", []byte(file.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	if out := node.run(dir, "dynamo import all.jsonl"); !regexp.MustCompile(`^\d+ keys written\n\d+ keys? not changed: same.*\n$`).MatchString(out) {
		t.Errorf("the second import prints %q", out)
	}
	if diff := cmp.Diff(slices.Sorted(strings.Lines(file.String())), node.exported()); diff != "" {
		t.Error(diff)
	}
}

// Commands fail if a pipe has only a part of an export, or more than one backup.
func TestPipesAreReadToTheEnd(t *testing.T) {
	t.Parallel()
	node, dir := startNodes(t, 3)[0], t.TempDir()
	node.run(dir, "dynamo put a 1 && dynamo put b 1 && dynamo backup full.bak && dynamo put b 2 && dynamo backup monday.bak --since full.bak")
	for command, want := range map[string]string{
		"dynamo export | head -n 1 | dynamo import":         "the end of the export is missing",
		"dynamo export | tail -n 1 | dynamo import":         `"total" says 2 lines, but it has 1`,
		"cat full.bak monday.bak | dynamo restore -":        "another backup follows",
		"cat full.bak monday.bak | dynamo backup --check -": "another backup follows",
	} {
		if out := node.run(dir, "if "+command+" 2>&1; then echo passed; fi"); !strings.Contains(out, want) || strings.Contains(out, "passed") {
			t.Errorf("%s prints %q; want a failure with %q", command, out, want)
		}
	}
}

// TestImportHelp imports the lines that the help and the manual show.
func TestImportHelp(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 3)[0]
	for source, want := range map[string]string{"dynamo import --help": "9 keys", "cat ../../docs/backup.md": "2 keys"} {
		if out := node.run(".", source+` | grep '^ *{"key' | dynamo import --dry-run`); out != want+" would be written\n" {
			t.Errorf("%s: %q", source, out)
		}
	}
}

// lineOfKind returns a line as dynamo export writes it, without a version. Twenty lines in a row have all kinds of keys.
func lineOfKind(i int) string {
	const written, expires = `"timestamp":"2026-01-02T03:04:05.000000006Z"`, `"expires":"2099-01-02T03:04:05Z"`
	text := fmt.Sprintf("%016x é \\\"%080d\\\"", xxhash.Sum64String(strconv.Itoa(i)), i)
	binary := base64.StdEncoding.EncodeToString(fmt.Append([]byte{0xff}, i))
	key, rest := fmt.Sprintf(`"key":"key/%d"`, i), `"value":"`+text+`",`+written
	set := fmt.Sprintf(`"members":["a","b%d"],"members_base64":[%q]`, i, binary)
	hash := fmt.Sprintf(`"fields":{"logins":"%d","name":"%s"},"fields_base64":{"/w==":%q}`, i, text, binary)
	switch i % 20 {
	case 0:
		key, rest = fmt.Sprintf(`"key_base64":%q`, binary), fmt.Sprintf(`"value_base64":%q,%s`, binary, written)
	case 1, 2:
		rest = `"value":"` + text + `",` + expires + "," + written
	case 3, 4:
		rest = fmt.Sprintf(`"siblings":[{%s},{"value":"",%s,%s}]`, rest, expires, written)
	case 5, 6:
		rest = fmt.Sprintf(`"value":"%d",%s`, i, written) // a counter
	case 7, 8:
		rest = set + "," + expires + "," + written
	case 9, 10:
		rest = hash + "," + written
	case 11:
		rest = fmt.Sprintf(`"db":%d,%s`, 1+i/60%15, []string{`"value":"` + text + `",` + expires, set, hash}[i/20%3])
	}
	return "{" + key + "," + rest + `,"redis_db0":"guarded"}` + "\n"
}
