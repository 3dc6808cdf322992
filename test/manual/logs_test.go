package manual

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// describedLogLines maps the words with which the manual describes a log line to a part of that line's message. A line that
// the manual quotes, as in "the node logs `the disk hangs`", needs no entry.
var describedLogLines = map[string]string{
	"logs how many it has dropped":            "log lines dropped",
	"its log and status say":                  "data may be lost",
	"and say so in their logs":                "the nodes have formed a new cluster",
	"A node warns when its free disk space":   "the storage is almost full",
	"The node's log counts these keys":        "the kept tables have data",
	"if its storage fails, and logs why":      "storage engine has failed",
	"Keep the logs and directories":           "breaks an invariant",
	"which its log and `dynamo status` name":  "does not join the cluster of a seed",
	"The log names the sender":                "malformed message from peer",
	"the log says where":                      "scrubbing found damage",
	"If the log has a `clock_jump`":           "its clock was set ahead",
	"the nodes log the client's address":      "a client certificate expires",
	"`dynamo status` and the log say why":     "the users file is wrong",
	"keeps its certificate, and its log":      "changed certificate files cannot be used",
	"logs an error, rebuilds the tree or the": "did not match the stored records",
}

var quotedLogLine = regexp.MustCompile("\\blog(?:s|ged)? `([^`]+)`")

// TestLogLinesAreVisible checks that the log lines on which the manual relies exist, and that the default level shows them.
func TestLogLinesAreVisible(t *testing.T) {
	var lines []string
	for _, p := range pages(t) {
		if strings.HasPrefix(p.path, "docs") {
			lines = append(lines, p.lines...)
		}
	}
	manual := strings.Join(strings.Fields(strings.Join(lines, " ")), " ")

	var needed []string
	for words, message := range describedLogLines {
		if !strings.Contains(manual, words) {
			t.Errorf("the manual does not say %q; update describedLogLines", words)
		}
		needed = append(needed, message)
	}
	for _, quote := range quotedLogLine.FindAllStringSubmatch(manual, -1) {
		needed = append(needed, quote[1])
	}
	visible := warningsAndErrors(t)
	for _, part := range needed {
		if !slices.ContainsFunc(visible, func(message string) bool { return strings.Contains(message, part) }) {
			t.Errorf("the manual relies on the log line %q, but no call of Warn or Error has it", part)
		}
	}
}

// warningsAndErrors returns the messages that a node logs at the default level.
func warningsAndErrors(t *testing.T) (messages []string) {
	t.Helper()
	for _, folders := range []string{
		"cmd/dynamo/internal/*", "internal/auth/*", "internal/host/*", "internal/net/*", "internal/server/*", "internal/storage", "internal/storage/*",
	} {
		for _, declaration := range declarations(t, folders+"/*.go") {
			for node := range ast.Preorder(declaration) {
				if message, ok := warningOrError(node); ok {
					messages = append(messages, message)
				}
			}
		}
	}
	return messages
}

// warningOrError returns the message of a call such as logger.Warn("the disk answers again").
func warningOrError(node ast.Node) (message string, ok bool) {
	call, ok := node.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return "", false
	}
	method, isMethod := call.Fun.(*ast.SelectorExpr)
	text, isLiteral := call.Args[0].(*ast.BasicLit)
	if !isMethod || !isLiteral {
		return "", false
	}
	return text.Value, method.Sel.Name == "Warn" || method.Sel.Name == "Error"
}
