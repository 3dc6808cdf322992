//go:build long

package interfaces

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// cliDriver is the driver of the command line. It runs the program.
type cliDriver struct{ program, addr string }

// cliCommands has the command of each operation.
var cliCommands = map[string]string{
	"get": "get", "put": "put", "delete": "delete", "delete-prefix": "delete", "keys": "keys", "entries": "keys --values", "rows": "rows",
	"collections": "collections", "count-rows": "rows --count", "delete-rows": "delete --all-rows",
	"counter get": "counter get", "counter add": "counter add",
	"set get": "set get", "set has": "set get", "set add": "set add", "set remove": "set remove", "set change": "set change",
	"map get": "map get", "map field": "map get", "map put": "map put", "map add": "map add", "map remove": "map remove", "map change": "map change",
	"ttl get": "ttl get", "ttl set": "ttl set", "ttl until": "ttl set", "ttl remove": "ttl remove", "lock": "lock",
}

// exitCodes has the exit code of each error code, unless that is 4, or 5 for an unknown outcome.
var exitCodes = map[string]int{"not_found": 1, "invalid_request": 2, "invalid_context": 2, "too_large": 2, "condition_failed": 9, "locked": 9}

var (
	failurePattern = regexp.MustCompile(`\b(not_found|invalid_request|invalid_context|too_large|condition_failed|locked|quorum|timeout|stale|wrong_type|not_a_number|too_many_siblings|no_majority)( not_written| unknown)?\b`)
	cursorPattern  = regexp.MustCompile(`--cursor (\S+)`)
)

// withExitCodes replaces the codes and outcomes in an expected result, because scripts get only exit codes.
func withExitCodes(want string) string {
	return failurePattern.ReplaceAllStringFunc(want, func(failure string) string {
		code, outcome, _ := strings.Cut(failure, " ")
		if outcome == "unknown" {
			return "exit 5"
		}
		return fmt.Sprint("exit ", cmp.Or(exitCodes[code], 4))
	})
}

func (d cliDriver) do(ctx context.Context, q *request) ([]answer, error) {
	args, stdin, err := d.commandLine(q)
	if err != nil {
		return nil, err
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, d.program, args...)
	cmd.Env, cmd.Stdin, cmd.Stderr = []string{"DYNAMO_ADDR=" + d.addr}, strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if cmd.ProcessState == nil {
		return nil, err
	}
	var all []answer
	for lines := json.NewDecoder(bytes.NewReader(out)); lines.More(); {
		var doc document
		if err := lines.Decode(&doc); err != nil {
			return nil, fmt.Errorf("the output is %q: %w", out, err)
		}
		all = append(all, doc.answer())
	}
	var a answer // the last one
	if len(all) > 0 {
		a, all = all[len(all)-1], all[:len(all)-1]
	}
	switch code := cmd.ProcessState.ExitCode(); {
	case code == 0 && len(out) == 0 && (q.listsNames() || q.op == "rows"):
		return nil, nil
	case code == 0 && (q.op != "get" || len(a.items) == 1), code == 3 && len(a.items) > 1:
	case code == 9:
		a = answer{code: "exit 9", version: a.version, requestID: a.requestID}
	default:
		a = answer{code: fmt.Sprint("exit ", code), token: a.token}
	}
	if m := cursorPattern.FindStringSubmatch(stderr.String()); m != nil {
		a.token = m[1]
	}
	switch a.message = stderr.String(); {
	case q.op == "lock" && a.code == "": // the command under the lock has read its key
		a.expires, a.items = a.items[0].expires, nil
	case q.op != "ttl get" && q.op != "entries": // only HTTP and the command line add it to the content
		a.expires = time.Time{}
	}
	return append(all, a), nil
}

// commandLine returns the arguments and the standard input for a request.
func (d cliDriver) commandLine(q *request) (args []string, stdin string, err error) {
	args = strings.Fields(cliCommands[q.op])
	if len(args) == 0 || q.session || q.op == "delete-rows" && q.has("prefix") {
		return nil, "", noWay(q.op)
	}
	flags, err := cliFlags(q)
	args = append(args, flags...)
	words := append([]string{q.key}, q.args...)
	switch q.op {
	case "lock":
		return append(args, q.key, "--", d.program, "get", q.key, "--guarded", "--json", "--db="+cmp.Or(q.options["db"], "1")), "", err
	case "put", "map put":
		words, stdin = words[:len(words)-1], words[len(words)-1]
	case "set change", "map change":
		words, stdin = words[:1], string(changeJSON(q))
	case "ttl until":
		words, args = words[:1], append(args, "--expires", words[1])
	case "delete-prefix":
		words, args = nil, append(args, "--prefix", q.key)
	}
	if slices.ContainsFunc(words, func(word string) bool { return strings.Contains(word, "\x00") }) {
		return nil, "", noWay("a zero byte in an argument")
	}
	return slices.Concat(args, []string{"--json", "--"}, words), stdin, err
}

func cliFlags(q *request) (flags []string, err error) {
	writes := !q.guarded && (q.op == "put" || q.op == "delete") // overwrite unless they have a context
	switch {
	case q.guarded:
		flags = append(flags, "--guarded")
	case writes && !q.has("overwrite") && !q.has("context"):
		flags = append(flags, "--context=")
	case q.op == "lock" && !q.has("wait"):
		flags = append(flags, "--wait=0s")
	}
	for name, value := range q.options {
		switch {
		case name == "wait", name == "overwrite" && writes && !q.has("context"):
		case name == "most":
			flags = append(flags, "--limit="+value)
		case name == "overwrite", name == "report", name == "settle", name == "keep-expiry":
			return nil, noWay(name)
		default:
			flags = append(flags, "--"+name+"="+value)
		}
	}
	return flags, nil
}
