package data

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// TestMigrationErrors checks the exit code and the hint of each error.
func TestMigrationErrors(t *testing.T) {
	for _, test := range []struct {
		err  error
		code int
		hint string
	}{
		{migrate.ErrInvalid, cli.ExitUsage, ""},
		{migrate.ErrOther, cli.ExitNotDone, ""},
		{migrate.ErrNoRoom, cli.ExitNotDone, ""},
		{migrate.ErrDiffers, cli.ExitNotDone, ""},
		{storage.ErrDamaged, cli.ExitNotDone, ""},
		{storage.ErrInUse, cli.ExitNotDone, "Stop the node"},
		{context.Canceled, cli.ExitNotDone, "Run the same command again"},
	} {
		e, ok := errors.AsType[*cli.Error](migrationError(fmt.Errorf("d: %w", test.err)))
		if !ok || e.Code != test.code || !strings.Contains(e.Hint, test.hint) || (test.hint == "") != (e.Hint == "") {
			t.Errorf("%v: %+v, want code %d with the hint %q", test.err, e, test.code, test.hint)
		}
	}
}

// TestMigrationReport checks the text after a migration that was killed after the switch to
// the new engine.
func TestMigrationReport(t *testing.T) {
	r := migrate.Result{Identity: storage.Identity{Engine: "pebble", Node: "n1"}}
	if got := migrationReport(r, ""); !strings.Contains(got, "had already moved to pebble") || !strings.Contains(got, "--engine pebble") {
		t.Errorf("the report is %q", got)
	}
}
