package cli

import (
	"bytes"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/lmittmann/tint"
	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/osutil/safejson"
)

// Logging has the flags for the log.
type Logging struct{ Level, Format string }

// Register adds the flags.
func (l *Logging) Register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&l.Level, "log-level", "warn", "lowest level that is logged to standard error: debug, info, warn or error")
	cmd.Flags().StringVar(&l.Format, "log-format", "auto", "log format: text, json, or auto (text, with colours on a terminal)")
}

// Check checks the flags, and returns the level.
func (l *Logging) Check(cmd *cobra.Command) (level slog.Level, err error) {
	if err := level.UnmarshalText([]byte(l.Level)); err != nil || strings.ContainsAny(l.Level, "+-") {
		return 0, Usagef(cmd, "log-level is %q; it must be debug, info, warn or error", l.Level)
	}
	if !slices.Contains([]string{"auto", "text", "json"}, l.Format) {
		return 0, Usagef(cmd, "log-format is %q; it must be auto, text or json", l.Format)
	}
	return level, nil
}

// Logger returns the logger for the flags.
func (l *Logging) Logger(cmd *cobra.Command) (*slog.Logger, error) {
	level, err := l.Check(cmd)
	if err != nil {
		return nil, err
	}
	stream := cmd.ErrOrStderr()
	h := l.handler(stream, stream, level)
	if out, ok := stream.(*output); ok {
		out.setNotice(func(lines uint64) []byte {
			var line bytes.Buffer
			slog.New(l.handler(&line, stream, level)).Error("log lines dropped", "lines", lines)
			return line.Bytes()
		})
		h = countingHandler{h, out}
	}
	return slog.New(h), nil
}

// handler returns a log handler that writes to w, in the format for stream.
func (l *Logging) handler(w, stream io.Writer, level slog.Level) slog.Handler {
	switch {
	case l.Format == "json":
		return slog.NewJSONHandler(safejson.Writer{To: w}, &slog.HandlerOptions{Level: level, ReplaceAttr: withUnit})
	case l.Format == "auto" && IsTerminal(stream):
		return terminalHandler(w, level, Colours(stream))
	}
	return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level})
}

// terminalHandler returns the handler for a log that people read on a terminal.
func terminalHandler(w io.Writer, level slog.Level, colours bool) slog.Handler {
	return tint.NewTextHandler(w, &tint.Options{Level: level, NoColor: !colours, ReplaceAttr: withoutCommands})
}

// withUnit converts durations in JSON to text with a unit. They would be numbers otherwise.
func withUnit(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		a.Value = slog.StringValue(a.Value.Duration().String())
	}
	return a
}

// withoutCommands keeps what users wrote from sending commands to the terminal. With colours, tint prints escape
// characters in strings as they are. It quotes them in bytes.
func withoutCommands(groups []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return a
	}
	text := a.Value.String()
	switch {
	case visible(text, "") == text && !strings.Contains(text, `\x1b`): // tint also converts this text
	case len(groups) == 0 && a.Key == slog.MessageKey: // tint does not quote it
		a.Value = slog.StringValue(visible(text, ""))
	default:
		a.Value = slog.AnyValue([]byte(text))
	}
	return a
}
