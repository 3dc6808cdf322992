//go:build clients

package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// patience limits one line of the table.
const patience = 2 * time.Minute

// driver executes commands with one client. A failure is answered with "KIND OUTCOME # MESSAGE".
type driver struct {
	name string
	send func(ctx context.Context, command string) string
}

// ask returns the answer to a command, and an error unless the answer matches a regular expression.
func (d driver) ask(ctx context.Context, command, want string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	named := strings.NewReplacer("@", d.name)
	answer, message, _ := strings.Cut(d.send(ctx, named.Replace(command)), " # ")
	var printable []byte
	for _, b := range []byte(answer) {
		if b < ' ' || b > '~' {
			printable = fmt.Appendf(printable, "%%%02X", b)
		} else {
			printable = append(printable, b)
		}
	}
	if !regexp.MustCompile("^(" + named.Replace(want) + ")$").Match(printable) {
		return "", fmt.Errorf("%s: %s: got %q, want %q %s", d.name, command, printable, want, message)
	}
	return answer, nil
}

// expect runs a line of the table.
func (d driver) expect(ctx context.Context, line string) error {
	line, repeats := strings.CutPrefix(line, "soon ")
	command, want, hasResult := strings.Cut(line, " =>")
	if !hasResult {
		want = "ok"
	}
	if d.name == "chromium" { // a browser does not say whether a request to a dead node was sent
		want = strings.Replace(want, "Unavailable not_written", "Unavailable (not_written|unknown)", 1)
	}
	step := func() error {
		_, err := d.ask(ctx, command, strings.TrimSpace(want))
		return err
	}
	if repeats {
		return soon(ctx, step)
	}
	return step()
}

// startDriver starts the driver of a client. A driver in another process posts each answer to the web server, and gets the
// next command as the response. That also works in a browser.
func startDriver(t *testing.T, c *cluster, name string) driver {
	t.Helper()
	if name == "go" {
		return startGo(t, c)
	}
	commands, answers := make(chan string, 1), make(chan string, 1)
	c.routes.HandleFunc("GET /"+name+"/commands", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(c.settings) })
	c.routes.HandleFunc("POST /"+name+"/commands", func(w http.ResponseWriter, r *http.Request) {
		answer, _ := io.ReadAll(r.Body) // a part of an answer fails the test
		answers <- string(answer)
		select {
		case command := <-commands:
			_, _ = io.WriteString(w, command)
		case <-t.Context().Done():
		}
	})
	var p *procs.Process
	switch url := c.web.URL + "/" + name + "/commands"; name {
	case "python", "asyncio":
		p = c.spawn(t, "python3", "driver.py", url, name)
	case "node":
		p = c.spawn(t, "node", "driver.mjs", url)
	case "chromium":
		p = c.openPage(t, `import "/driver.mjs";`)
	default:
		t.Fatalf("the client %q is unknown", name)
	}
	receive := func() string {
		select {
		case answer := <-answers:
			return answer
		case <-time.After(patience):
			return "no answer # " + p.Stderr()
		}
	}
	if first := receive(); first != "ready" {
		t.Fatal(name, ": ", first)
	}
	return driver{name, func(_ context.Context, command string) string {
		commands <- command
		return receive()
	}}
}

// command returns a command that finds only the installed packages.
func command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = installed
	cmd.Env = append(procs.Environment(), "PYTHONPATH=site:../frameworks", "DYNAMO_PROFILE=off")
	return cmd
}

func (c *cluster) spawn(t *testing.T, args ...string) *procs.Process {
	t.Helper()
	cmd := command(t.Context(), args...)
	cmd.Env = append(cmd.Env, "NODE_EXTRA_CA_CERTS="+c.CA)
	p, err := procs.Start(args[0], cmd, nil)
	must(t, err)
	t.Cleanup(p.Close)
	return p
}

// openPage runs a module in Chromium, which can reach only loopback.
func (c *cluster) openPage(t *testing.T, module string) *procs.Process {
	t.Helper()
	c.routes.HandleFunc("GET /chromium/page", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `<!doctype html>
			<script type="importmap">{"imports": {"dynamo-kv": "/node_modules/dynamo-kv/dist/index.js"}}</script>
			<script type="module">`+module+`</script>`)
	})
	profile, err := os.MkdirTemp(installed, "profile") //nolint:usetesting // Chromium's helpers may write after the test
	must(t, err)
	return c.spawn(t, "chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--enable-logging=stderr",
		"--disable-background-networking", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
		"--ignore-certificate-errors", "--user-data-dir="+profile, c.web.URL+"/chromium/page")
}

// soon repeats a step until it succeeds.
func soon(ctx context.Context, step func() error) error {
	return eventually.Within(ctx, patience/2, 200*time.Millisecond, step)
}
