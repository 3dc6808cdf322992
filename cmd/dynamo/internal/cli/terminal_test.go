package cli

import (
	"errors"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// TestDurationsInLogs checks that durations have a unit in each format.
func TestDurationsInLogs(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		var out strings.Builder
		cmd := &cobra.Command{}
		cmd.SetErr(&out)
		logger, err := (&Logging{Level: "info", Format: format}).Logger(cmd)
		if err != nil {
			t.Fatal(err)
		}
		logger.Info("request done", "took", 1500*time.Microsecond)
		if !strings.Contains(out.String(), "1.5ms") {
			t.Errorf("%s: %s", format, out.String())
		}
	}
}

// Whatever somebody wrote into a key or a name, it cannot send commands to the terminal of an operator.
func TestTextStaysTextOnTerminals(t *testing.T) {
	const title = "\x1b]0;title\a and\nmore"
	var log, failed strings.Builder
	shown := Page{Coloured: true}
	logger := slog.New(terminalHandler(&log, slog.LevelDebug, true))
	logger.With("with", title).Warn("message "+title, "key", title, "escaped", `\x1b]0;title`, "blank", `a \x1b]0;title`, "error", errors.New(title), "plain", "a b")
	for _, want := range []string{"WRN", `plain`, `"a b"`, `\x1b]0;title\a and\nmore`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has no %s: %q", want, log.String())
		}
	}
	Report(&failed, errors.New("a node says "+title))
	if want := "dynamo: a node says \\x1b]0;title\\a and\nmore\n"; !strings.HasPrefix(failed.String(), want) {
		t.Errorf("the error is printed as %q; want %q", failed.String(), want)
	}
	shown.Table([][]string{{"ZONE", "NODE"}, {title, "n1"}, {"alive", "ü\xff"}})
	shown.Paint(Yellow, title)
	for _, text := range []string{log.String(), failed.String(), shown.String()} {
		left := regexp.MustCompile("\x1b\\[[0-9;]*m").ReplaceAllString(text, "") // the colours
		if strings.ContainsAny(left, "\x1b\a") || !utf8.ValidString(left) {
			t.Errorf("the terminal gets %q", left)
		}
	}
}

// A backup may go to /dev/null or a tape, which are character devices like a terminal.
func TestOtherDevicesAreNoTerminals(t *testing.T) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = null.Close() }()
	if IsTerminal(null) {
		t.Errorf("%s counts as a terminal", os.DevNull)
	}
}

func TestJSONHasNoControlCharacters(t *testing.T) {
	const raw, escaped = "\"é\u009b2J\x7f\"", `"é\u009b2J\u007f"`
	var out strings.Builder
	cmd := &cobra.Command{}
	cmd.SetOut(&out)
	asJSON := cmd.Flags().Bool("json", false, "")
	if err := Write(cmd, raw); err != nil || out.String() != raw {
		t.Errorf("a value is printed as %q, %v", out.String(), err)
	}
	out.Reset()
	*asJSON = true
	if err := Write(cmd, raw); err != nil || out.String() != escaped {
		t.Errorf("JSON is printed as %q, %v", out.String(), err)
	}
	out.Reset()
	slog.New((&Logging{Format: "json"}).handler(&out, &out, slog.LevelInfo)).Info(strings.Trim(raw, `"`))
	if !strings.Contains(out.String(), escaped) {
		t.Errorf("the log has %q", out.String())
	}
}
