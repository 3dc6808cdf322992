package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// fakeNode answers the questions of the commands that change the cluster.
type fakeNode struct {
	layouts []string // answers about the layout, in order; the last one repeats; empty: none
	answers []string // the same for other requests

	mu   sync.Mutex
	sent []string // requests other than those for the layout
	asks int      // requests for the layout
}

// ServeHTTP implements http.Handler.
func (f *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	from := &f.answers
	if r.Method == http.MethodGet && r.URL.Path == "/v1/layout" {
		from = &f.layouts
		f.asks++
	} else {
		f.sent = append(f.sent, r.Method+" "+r.RequestURI)
	}
	body := (*from)[0]
	if len(*from) > 1 {
		*from = (*from)[1:]
	}
	switch {
	case body == "":
		panic(http.ErrAbortHandler) // closes the connection
	case strings.Contains(body, `"code":"refused"`):
		w.WriteHeader(http.StatusConflict)
	case strings.Contains(body, `"error"`):
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = io.WriteString(w, body)
}

// run runs a command against a node and returns its outputs and its exit code.
func (f *fakeNode) run(t *testing.T, line string) (stdout, stderr string, code int) {
	t.Helper()
	srv := httptest.NewServer(f)
	defer srv.Close()
	cmd := newRoot()
	var out, errs bytes.Buffer
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	addr := strings.TrimPrefix(srv.URL, "http://")
	cmd.SetArgs(append(strings.Fields(line), "--addr", addr))
	code = cli.Report(&errs, cmd.ExecuteContext(t.Context()))
	return out.String(), strings.ReplaceAll(errs.String(), addr, "ADDR"), code
}

// The layouts while only guarded keys move.
const (
	guardedLost = `{"phase":"copying","nodes":[{"id":"n1","status":"alive","state":"active","partitions":8}],
"advice":{"accept_loss":true},"guarded":{"partitions":8,"lost":3,"changing":true,"copying":["n1"]}}`
	guardedCut = `{"phase":"copying","nodes":[{"id":"n1","status":"dead","state":"active","partitions":8},{"id":"n4","status":"alive","state":"leaving"}],
"waits_for":[{"node":"n4","why":"it votes on guarded keys"},{"node":"n1","why":"it does not answer"}],"guarded":{"partitions":8,"changing":true}}`
)

// The layouts while n4 leaves other nodes.
const (
	beforeLeave = `{"version":7,"phase":"stable","replicas":3,"r":2,"w":2,"nodes":[
{"id":"n1","status":"alive","state":"active","partitions":768},
{"id":"n4","status":"alive","state":"leaving","partitions":768}],"waits_for":[{"node":"n1","why":"it plans the next layout"}]}`
	whileLeave = `{"version":8,"phase":"copying","replicas":3,"r":2,"w":2,"nodes":[
{"id":"n1","status":"alive","state":"active","partitions":768,"next_partitions":1024,"copying":256,"left":64},
{"id":"n3","status":"dead","state":"active","partitions":768,"next_partitions":1024,"copying":256,"left":256},
{"id":"n4","status":"alive","state":"leaving","partitions":768,"next_partitions":0}],"advice":{"remove":["n3"]},
"waits_for":[{"node":"n1","why":"it copies partitions"},{"node":"n3","why":"it does not answer, and has not copied its partitions"}]}`
	afterLeave = `{"version":8,"phase":"stable","replicas":3,"r":2,"w":2,"nodes":[
{"id":"n1","status":"alive","state":"active","partitions":1024},
{"id":"n4","status":"alive","state":"left","partitions":0,"delivered":true}]}`
	goneLayout = `{"version":8,"phase":"stable","replicas":3,"r":2,"w":2,"nodes":[{"id":"n1","status":"alive","state":"active","partitions":1024}]}`
	fiveCopies = `{"version":8,"phase":"stable","replicas":5,"r":3,"w":3,"nodes":[{"id":"n1","status":"alive","state":"active","partitions":1024}]}`
	notReady   = `{"error":{"code":"not_ready","message":"the node waits for a seed"}}`
	refused    = `{"error":{"code":"refused","message":"n1 may stop until noon"}}`
	permitted  = `{"node":"n2","until":"2026-12-20T03:46:42Z"}`
	moved      = `{"notes":["each key will have 2 copies"],"moves":[{"node":"n1","gets":256,"gives":0,"bytes":1048576},
{"node":"n4","gets":0,"gives":768}],"least_bytes":1048576,"seconds":42}`
)

const movedText = `each key will have 2 copies
NODE  GETS  GIVES  TO COPY
n1    256   0      1.0 MiB
n4    0     768    -

to copy: at least 1.0 MiB, about 42s at the current rate
`

const waitsForN3 = "waiting for n3: it does not answer, and has not copied its partitions; start it, or use 'dynamo remove n3' if it is lost\n"

func TestOperations(t *testing.T) {
	long.Only(t)
	stays := strings.Replace(whileLeave, "leaving", "active", 1)
	for _, test := range []struct {
		line             string
		layouts, answers []string
		sent             string
		stdout, stderr   string
		code             int
	}{
		{
			line: "leave n4", layouts: []string{beforeLeave}, answers: []string{moved}, sent: "POST /v1/leave?node=n4",
			stdout: movedText + "n4 is leaving; do not stop it before 'dynamo layout' shows it as left\n",
		},
		{ // repeated
			line: "leave n4", layouts: []string{afterLeave}, answers: []string{`{"notes":["n4 is already leaving"]}`},
			sent: "POST /v1/leave?node=n4", stdout: "n4 is already leaving\nn4 has left and may be stopped\n",
		},
		{
			line: "leave n4 --dry-run", answers: []string{moved}, sent: "POST /v1/leave?dry_run=true&node=n4",
			stdout: movedText + "dry run: nothing has changed\n",
		},
		{line: "leave n4 --json", layouts: []string{beforeLeave}, answers: []string{moved}, sent: "POST /v1/leave?node=n4", stdout: moved},
		{ // the node that is asked restarts meanwhile
			line: "leave n4 --wait", layouts: []string{beforeLeave, beforeLeave, whileLeave, "", "", notReady, whileLeave, afterLeave},
			answers: []string{`{}`}, sent: "POST /v1/leave?node=n4", stdout: "n4 has left and may be stopped\n",
			stderr: waitsForN3 + "no answer from the node at ADDR: EOF; retrying until it answers\n" +
				"the node waits for a seed; retrying until it answers\n",
		},
		{
			line: "leave n4 --wait", layouts: []string{beforeLeave, whileLeave, goneLayout},
			answers: []string{`{}`}, sent: "POST /v1/leave?node=n4", stdout: "n4 has left\n", stderr: waitsForN3,
		},
		{
			line: "leave n4 --wait", layouts: []string{beforeLeave, whileLeave, stays}, answers: []string{`{}`}, sent: "POST /v1/leave?node=n4",
			stderr: waitsForN3 + "dynamo: n4 stays in the cluster, because the change was cancelled\n", code: cli.ExitNotDone,
		},
		{
			line: "leave n4 --wait --timeout 10ms", layouts: []string{beforeLeave}, answers: []string{`{}`}, sent: "POST /v1/leave?node=n4",
			stderr: "dynamo: timeout after 10ms; the cluster change continues\n", code: cli.ExitNotDone,
		},
		{
			line: "leave n4", layouts: []string{beforeLeave}, answers: []string{refused}, sent: "POST /v1/leave?node=n4",
			stderr: "dynamo: n1 may stop until noon\n", code: cli.ExitNotDone,
		},
		{
			line: "leave n4", layouts: []string{beforeLeave}, answers: []string{""}, sent: "POST /v1/leave?node=n4",
			stderr: "dynamo: no answer from the node at ADDR: EOF\nRepeat the command, because it may or may not have had an effect.\n" +
				"If the nodes use TLS, set --tls-ca to their certificate authority.\n", code: cli.ExitUnknown,
		},
		{
			line: "remove n3 n4 --force", layouts: []string{beforeLeave}, answers: []string{moved}, sent: "POST /v1/remove?force=true&node=n3&node=n4",
			stdout: movedText + "removed; other nodes copy the partitions, and 'dynamo layout' shows the progress\n",
		},
		{ // another node that leaves does not matter
			line: "remove n4 --wait", layouts: []string{strings.Replace(goneLayout, "}]}", `},{"id":"n5","status":"dead","state":"leaving","partitions":0}],
"waits_for":[{"node":"n5","why":"it does not answer"}]}`, 1)}, answers: []string{`{"moves":[{"node":"n1","gives":3}],"least_bytes":0}`},
			sent:   "POST /v1/remove?node=n4",
			stdout: "NODE  GETS  GIVES  TO COPY\nn1    0     3      -\n\nto copy: nothing\nremoved; the layout is stable\n",
		},
		{ // the layout is stable until the next one is planned
			line: "remove n4 --wait", layouts: []string{beforeLeave, beforeLeave, whileLeave, goneLayout}, answers: []string{moved},
			sent: "POST /v1/remove?node=n4", stdout: movedText + "removed; the layout is stable\n", stderr: waitsForN3,
		},
		{
			line: "replace n4 n9 --wait", layouts: []string{beforeLeave, beforeLeave, whileLeave, afterLeave}, answers: []string{`{}`},
			sent: "POST /v1/replace?node=n4&with=n9", stdout: "n9 has replaced n4, which may be stopped\n", stderr: waitsForN3,
		},
		{
			line: "layout set --fallbacks all --wait", layouts: []string{beforeLeave, goneLayout}, answers: []string{`{}`}, sent: "POST /v1/layout/fallbacks?limit=all",
			stdout: "the layout is stable: all nodes as fallbacks\n",
		},
		{
			line: "layout set --fallbacks 3 --wait", layouts: []string{beforeLeave, goneLayout}, answers: []string{`{}`}, sent: "POST /v1/layout/fallbacks?limit=3",
			stderr: "dynamo: the layout is stable with all nodes as fallbacks, because another change came after this one\n",
			code:   cli.ExitNotDone,
		},
		{
			line: "layout set --replicas 5", layouts: []string{beforeLeave}, answers: []string{`{}`}, sent: "POST /v1/layout?replicas=5",
			stdout: "the layout is changing to 5 replicas of each key, R = 3, W = 3; 'dynamo layout' shows the progress\n",
		},
		{
			line: "layout set --replicas 5 --r 3 --w 3 --wait", layouts: []string{beforeLeave, beforeLeave, fiveCopies}, answers: []string{`{}`},
			sent: "POST /v1/layout?r=3&replicas=5&w=3", stdout: "the layout is stable: 5 replicas of each key, R = 3, W = 3\n",
		},
		{
			line: "layout set --replicas 5 --wait", layouts: []string{beforeLeave, goneLayout}, answers: []string{`{}`}, sent: "POST /v1/layout?replicas=5",
			stderr: "dynamo: the layout is stable with 3 replicas of each key, R = 2 and W = 2, because another change came after this one\n",
			code:   cli.ExitNotDone,
		},
		{
			line: "layout cancel --wait", layouts: []string{beforeLeave, goneLayout}, answers: []string{`{}`}, sent: "POST /v1/layout/cancel",
			stdout: "the layout is stable\n",
		},
		{
			line: "layout accept-loss --force", layouts: []string{goneLayout}, answers: []string{`{}`}, sent: "POST /v1/layout/accept-loss?force=true",
			stdout: "'dynamo status' shows when all guarded keys are available\n",
		},
		{
			line: "remove --datacentre us --force --wait", layouts: []string{guardedLost, goneLayout}, answers: []string{`{}`},
			sent: "POST /v1/remove?datacentre=us&force=true", stdout: "removed; the layout is stable\n",
			stderr: "guarded keys are unavailable in 3 of 8 partitions, because too many disks of their owners are lost; " +
				"to continue with the remaining data, stop the lock holders and use 'dynamo layout accept-loss --force'\n",
		},
		{
			line: "leave n4 --wait", layouts: []string{guardedCut, guardedCut, afterLeave}, answers: []string{`{}`},
			sent: "POST /v1/leave?node=n4", stdout: "n4 has left and may be stopped\n",
			stderr: "waiting for n1: it does not answer; start it\nn4 must not stop yet: it votes on guarded keys\n",
		},
		{line: "layout --json --wait", layouts: []string{"", whileLeave, goneLayout}, stdout: goneLayout, stderr: "no answer from the node at ADDR: EOF; retrying until it answers\n" + waitsForN3},
		{
			line: "status --may-stop n2", answers: []string{permitted}, sent: "POST /v1/may-stop?node=n2",
			stdout: "n2 may stop until 2026-12-20T03:46:42Z\n",
		},
		{
			line: "status --may-stop n2", answers: []string{refused}, sent: "POST /v1/may-stop?node=n2",
			stderr: "dynamo: n2 must not stop yet: n1 may stop until noon\n", code: cli.ExitMustRun,
		},
		{
			line: "status --may-stop n2", answers: []string{notReady}, sent: "POST /v1/may-stop?node=n2",
			stderr: "dynamo: the node waits for a seed\n", code: cli.ExitNotDone,
		},
		{
			line: "status --may-stop n1 --wait", layouts: []string{goneLayout}, answers: []string{refused}, sent: "POST /v1/may-stop?node=n1",
			stderr: "dynamo: waiting cannot help: each key has 1 owner, so requests fail without n1\n" +
				"Stop it without this check when its clients can do without it, or first add nodes or replicas.\n", code: cli.ExitMustRun,
		},
		{
			line: "status --may-stop n2 --wait --json", layouts: []string{beforeLeave}, answers: []string{refused, refused, "", permitted},
			sent:   strings.Repeat("POST /v1/may-stop?node=n2\n", 3) + "POST /v1/may-stop?node=n2",
			stdout: permitted,
			stderr: "n2 must not stop yet: n1 may stop until noon\nno answer from the node at ADDR: EOF; retrying until it answers\n",
		},
	} {
		t.Run(test.line, func(t *testing.T) {
			t.Parallel()
			f := &fakeNode{layouts: test.layouts, answers: test.answers}
			stdout, stderr, code := f.run(t, test.line)
			if code != test.code {
				t.Errorf("exit code %d, want %d", code, test.code)
			}
			for _, diff := range []string{cmp.Diff(test.stdout, stdout), cmp.Diff(test.stderr, stderr), cmp.Diff(test.sent, strings.Join(f.sent, "\n"))} {
				if diff != "" {
					t.Errorf("(-want +got)\n%s", diff)
				}
			}
		})
	}
}

// Wrong arguments and flags are refused before anything is sent.
func TestOperationsCheckArguments(t *testing.T) {
	for line, want := range map[string]string{
		"leave":                                     "an argument is missing: leave NODE",
		"leave n~4":                                 `node ID "n~4" has the character '~'`,
		"leave n4 --dry-run --wait":                 "cannot be used together",
		"leave n4 --timeout 1m":                     "--timeout limits --wait; set --wait too",
		"leave n4 --wait --timeout -1s":             "timeout is -1s; it must be at least 0s",
		"remove n3 n4 n3":                           "n3 is named twice",
		"replace n4":                                "an argument is missing: replace OLD NEW",
		"replace n4 n4":                             "n4 is named twice",
		"layout n4":                                 "layout takes no arguments",
		"layout --nodes 4":                          "--nodes needs --wait",
		"layout --wait --nodes 0":                   "nodes is 0; it must be between 1 and",
		"layout set":                                "set the number of replicas, such as --replicas 3",
		"layout set --fallbacks 0":                  `the fallback limit is "0"; it must be between 1 and 16, or all`,
		"layout set --fallbacks 3 --w 1":            "--fallbacks cannot be combined with --replicas, --r or --w",
		"layout set --replicas 17":                  "replicas is 17; it must be between 1 and 16",
		"layout set --replicas 3 --r 0":             "r is 0; it must be at least 1 and at most replicas, which is 3",
		"layout set --replicas 3 --w 4":             "w is 4; it must be at least 1 and at most replicas, which is 3",
		"status --wait":                             "--wait needs --may-stop",
		"status --may-stop= --addr 10.0.0.1:1":      "--may-stop: node ID is empty",
		"status --may-stop n2 --wait --timeout -1s": "timeout is -1s",
	} {
		f := &fakeNode{}
		_, stderr, code := f.run(t, line)
		if code != cli.ExitUsage || !strings.Contains(stderr, want) || len(f.sent) > 0 || f.asks > 0 {
			t.Errorf("%s: exit code %d, %d requests, %s; want %q", line, code, len(f.sent)+f.asks, stderr, want)
		}
	}
}

// Ctrl-C ends the waiting. The change goes on.
func TestWaitIsInterrupted(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	f := &fakeNode{layouts: []string{beforeLeave, whileLeave}, answers: []string{`{}`}}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.ServeHTTP(w, r)
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.asks == 3 {
			interrupt()
		}
	}))
	defer srv.Close()
	cmd := newRoot()
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	cmd.SetArgs([]string{"leave", "n4", "--wait", "--addr", strings.TrimPrefix(srv.URL, "http://")})
	var stderr bytes.Buffer
	code := cli.Report(&stderr, cmd.ExecuteContext(ctx))
	if want := "dynamo: interrupted; the cluster change continues\n"; code != cli.ExitNotDone || stderr.String() != want {
		t.Errorf("exit code %d, %q, want %d, %q", code, stderr.String(), cli.ExitNotDone, want)
	}
}

func TestLayoutText(t *testing.T) {
	replaced := strings.Replace(whileLeave, `"next_partitions":0`, `"next_partitions":0,"replacement":"n9"`, 1)
	for name, test := range map[string]struct{ answer, want string }{
		"stable": {afterLeave, `layout 8, stable: 3 replicas of each key, R = 2, W = 2
n4 has left and may be stopped

NODE  STATUS  STATE   PARTITIONS
n1    alive   active  1024
n4    alive   left    0
`},
		"copying": {strings.Replace(replaced, `"phase"`, `"may_stop":`+permitted+`,"phase"`, 1), `layout 8, copying: 3 replicas of each key, R = 2, W = 2
the cluster is waiting for n1: it copies partitions
the cluster is waiting for n3: it does not answer, and has not copied its partitions; start it, or use 'dynamo remove n3' if it is lost
n2 may stop until 2026-12-20T03:46:42Z

NODE  STATUS  STATE    PARTITIONS  NEXT  COPIED      REPLACED BY
n1    alive   active   768         1024  192 of 256  -
n3    dead    active   768         1024  0 of 256    -
n4    alive   leaving  768         0     -           n9
`},
	} {
		f := &fakeNode{layouts: []string{test.answer}}
		got, stderr, code := f.run(t, "layout")
		if diff := cmp.Diff(test.want, got); diff != "" || code != cli.ExitOK {
			t.Errorf("%s: exit code %d, %s (-want +got)\n%s", name, code, stderr, diff)
		}
	}
}

// A node that has copied everything, or cannot be asked, still counts in the progress.
func TestCopies(t *testing.T) {
	var c copies
	waits := []nodestatus.Wait{{Node: "n1"}, {Node: "n2"}}
	for i, step := range []struct {
		l             layoutAnswer
		copied, total int
	}{
		{layoutAnswer{Version: 2, WaitsFor: waits, Nodes: []nodestatus.Node{{ID: "n1", Copying: 10, Left: 6}, {ID: "n2", Copying: 20, Left: 20}, {ID: "n3"}}}, 4, 30},
		{layoutAnswer{Version: 2, WaitsFor: waits, Nodes: []nodestatus.Node{{ID: "n1"}, {ID: "n2", Copying: 20, Left: 10}}}, 14, 30},
		{layoutAnswer{Version: 2, WaitsFor: waits[1:], Nodes: []nodestatus.Node{{ID: "n1"}, {ID: "n2", Copying: 20, Left: 5}}}, 25, 30},
		{layoutAnswer{Version: 3, Nodes: []nodestatus.Node{{ID: "n1", Copying: 7, Left: 7}}}, 0, 7},
	} {
		if copied, total := c.add(&step.l); copied != step.copied || total != step.total {
			t.Errorf("answer %d: %d of %d, want %d of %d", i, copied, total, step.copied, step.total)
		}
	}
}

// newRoot returns a program with the commands of this package.
func newRoot() *cobra.Command {
	root := &cobra.Command{Use: "dynamo", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(Commands()...)
	return root
}

// --may-stop --wait gives up only if requests need all owners.
func TestCheckSpare(t *testing.T) {
	for _, c := range []struct {
		nodes, replicas, w int
		guarded, spare     bool
	}{
		{1, 1, 1, false, false},
		{2, 3, 2, false, false},
		{5, 3, 3, false, false},
		{2, 2, 1, true, false},
		{2, 2, 1, false, true},
		{3, 3, 2, true, true},
	} {
		l := layoutAnswer{Phase: "stable", Replicas: c.replicas, R: 1, W: c.w}
		for i := range c.nodes {
			l.Nodes = append(l.Nodes, nodestatus.Node{ID: fmt.Sprint("n", i+1), Status: "dead", State: "active", Partitions: 8})
		}
		if c.guarded {
			l.Guarded = new(nodestatus.Guarded)
		}
		if err := l.checkSpare("n1"); (err == nil) != c.spare {
			t.Errorf("%+v: %v", c, err)
		}
		l.Nodes = append(l.Nodes, nodestatus.Node{ID: "new", State: "joining"})
		if err := l.checkSpare("n1"); err != nil {
			t.Errorf("%+v, while a node joins: %v", c, err)
		}
	}
}

// With --nodes, a stable layout is not enough before the new node has joined.
func TestWaitForNodes(t *testing.T) {
	with := func(state string) string {
		return strings.Replace(goneLayout, "}]}", `},{"id":"n2","status":"alive","state":"`+state+`"}]}`, 1)
	}
	f := &fakeNode{layouts: []string{goneLayout, with("spare"), with("joining"), with("active")}}
	if _, stderr, code := f.run(t, "layout --wait --nodes 2"); code != cli.ExitOK || f.asks != 4 || stderr != "waiting for new nodes: 1 of 2 are in the cluster\n" {
		t.Errorf("exit code %d after %d answers: %s", code, f.asks, stderr)
	}
}
