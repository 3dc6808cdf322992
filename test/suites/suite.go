package main

import (
	"go/scanner"
	"go/token"
	"slices"
	"strings"
)

// suite is a long test suite.
type suite struct {
	target string // in the Makefile
	// covers lists what the suite can find faults in: files, and folders that end in "/". Entries with
	// a star stand for all files with that ending.
	covers []string
}

// shared lists files that can break every suite.
func shared() []string {
	return []string{"go.mod", "go.sum", "Makefile", ".ci/", "test/all", "test/suites/", "tools/", ".golangci.yml"}
}

// machines lists the groups of packages that decide without IO. The simulator and all nodes run them.
func machines() []string { return []string{"internal/model/", "internal/calc/", "internal/machine/"} }

// suites lists all suites in the order in which they run.
func suites() []suite {
	return []suite{
		{"race", []string{"*.go"}},
		{"sim-bugs", append(machines(), "internal/testkit/sim/", "internal/testkit/audit/", "test/library/")},
		{"transports", []string{"internal/net/transport/", "internal/testkit/memconn/", "test/library/"}},
		{"tier3", append(machines(),
			"internal/net/transport/", "internal/host/runtime/", "internal/storage/", "internal/server/", "internal/testkit/audit/",
			"internal/osutil/safefile/", "internal/ops/procs/", "internal/testkit/testclient/", "test/cluster/",
		)},
		{"upgrade", []string{
			"api/", "internal/model/core/", "internal/model/decision/", "internal/net/frame/", "internal/machine/membership/", "internal/machine/replica/", "internal/model/ring/",
			"internal/server/debugapi/", "internal/storage/", "internal/net/transport/", "internal/model/types/", "internal/model/version/", "test/cluster/", "test/compat/",
			"internal/ops/procs/", "internal/testkit/testclient/", "test/internal/",
		}},
		{"export-check", []string{"internal/ops/jsonl/", "internal/ops/backup/", "internal/server/dump/", "internal/server/restore/", "cmd/dynamo/internal/data/", "test/cluster/"}},
		{"install-test", []string{"*.go"}},
		{"redis-check", []string{"internal/server/", "internal/model/types/", "store/", "internal/ops/procs/", "internal/ops/jsonl/", "examples/fromredis/", "test/redis/"}},
		{"deploy-check", []string{"cmd/dynamo/", "deploy/", "internal/host/metrics/", "internal/host/settings/", "test/deploy/"}},
		{"peers-check", []string{"bench/", "internal/ops/procs/"}},
		{"web-check", []string{"web/", "internal/server/", "internal/model/nodestatus/", "internal/host/metrics/", "internal/host/wholenode/"}},
		{"lab-check", append(machines(), "web/", "internal/testkit/lab/", "internal/testkit/sim/", "internal/testkit/audit/")},
		{"examples-check", []string{"examples/", "internal/server/", "internal/model/types/", "store/", "internal/ops/procs/", "cmd/dynamo/internal/serve/"}},
		{"openapi-check", []string{
			"internal/server/httpapi/", "internal/server/openapi/", "internal/server/rules/", "internal/model/nodestatus/", "internal/ops/procs/",
			"examples/openapi/", "examples/python/", "examples/testdata/", "test/openapi/",
		}},
		{"balancers-check", []string{"deploy/", "test/deploy/balancers/", "internal/server/"}},
		{"release-check", []string{"release/", "deploy/systemd/", "deploy/docker/", "cmd/dynamo/", "internal/host/settings/"}},
	}
}

// affected returns the first changed file that can have broken the suite, or an empty string.
func (s suite) affected(changed []string) string {
	at := slices.IndexFunc(changed, func(file string) bool {
		return slices.ContainsFunc(append(shared(), s.covers...), func(entry string) bool { return covers(entry, file) })
	})
	if at < 0 {
		return ""
	}
	return changed[at]
}

// covers reports whether an entry of a suite includes a file.
func covers(entry, file string) bool {
	if ending, ok := strings.CutPrefix(entry, "*"); ok {
		return strings.HasSuffix(file, ending)
	}
	return file == entry || strings.HasSuffix(entry, "/") && strings.HasPrefix(file, entry)
}

// sameCode reports whether two versions of a Go file differ only in comments and spaces. Comments that
// the Go tool reads, such as //go:build, are code.
func sameCode(a, b []byte) bool { return slices.Equal(tokens(a), tokens(b)) }

// tokens returns the code of a Go file without comments.
func tokens(source []byte) (code []string) {
	var s scanner.Scanner
	file := token.NewFileSet().AddFile("", -1, len(source))
	s.Init(file, source, nil, scanner.ScanComments)
	for {
		_, kind, text := s.Scan()
		switch {
		case kind == token.EOF:
			return code
		case kind != token.COMMENT:
			code = append(code, kind.String(), text)
		case strings.HasPrefix(text, "//go:"):
			code = append(code, text)
		}
	}
}
