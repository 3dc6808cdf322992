package clitest

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// Progress runs work in virtual time, and returns what its progress has shown, as a bar or as lines.
func Progress(t *testing.T, bar bool, work func(*cli.Progress)) string {
	t.Helper()
	var out strings.Builder
	synctest.Test(t, func(*testing.T) {
		p := cli.NewProgress(&out)
		p.Bar = bar
		work(p)
		p.End()
	})
	return out.String()
}
