package main

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lmittmann/tint"
	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/self"
)

// isTerminal reports whether a stream is a terminal.
func isTerminal(stream any) bool {
	if o, ok := stream.(*output); ok {
		stream = o.to
	}
	f, ok := stream.(*os.File)
	return ok && self.IsTerminal(f)
}

// colours reports whether to print colours on a stream: on a terminal, unless NO_COLOR is
// set (https://no-color.org).
func colours(w io.Writer) bool { return isTerminal(w) && os.Getenv("NO_COLOR") == "" }

// logging has the flags for the log.
type logging struct{ level, format string }

// register adds the flags.
func (l *logging) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&l.level, "log-level", "warn", "lowest level that is logged to standard error: debug, info, warn or error")
	cmd.Flags().StringVar(&l.format, "log-format", "auto", "format of the log: text, json, or auto (text, with colours on a terminal)")
}

// check checks the flags, and returns the level.
func (l *logging) check(cmd *cobra.Command) (level slog.Level, err error) {
	if err := level.UnmarshalText([]byte(l.level)); err != nil || strings.ContainsAny(l.level, "+-") {
		return 0, usagef(cmd, "log-level is %q; it must be debug, info, warn or error", l.level)
	}
	if !slices.Contains([]string{"auto", "text", "json"}, l.format) {
		return 0, usagef(cmd, "log-format is %q; it must be auto, text or json", l.format)
	}
	return level, nil
}

// logger returns the logger for the flags.
func (l *logging) logger(cmd *cobra.Command) (*slog.Logger, error) {
	level, err := l.check(cmd)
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
func (l *logging) handler(w, stream io.Writer, level slog.Level) slog.Handler {
	switch {
	case l.format == "json":
		return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: withUnit})
	case l.format == "auto" && isTerminal(stream):
		return tint.NewTextHandler(w, &tint.Options{Level: level, NoColor: !colours(stream), ReplaceAttr: withoutCommands})
	}
	return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level})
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

// visible returns a text for a terminal. Characters that cannot be seen become escapes, as in Go, except those in keep.
func visible(text, keep string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, n := utf8.DecodeRuneInString(text)
		if valid := r != utf8.RuneError || n > 1; valid && (unicode.IsGraphic(r) || strings.ContainsRune(keep, r)) {
			b.WriteString(text[:n])
		} else {
			b.WriteString(strings.Trim(strconv.Quote(text[:n]), `"`))
		}
		text = text[n:]
	}
	return b.String()
}

// printf prints to a command's standard output.
func printf(cmd *cobra.Command, format string, args ...any) error {
	return write(cmd, fmt.Appendf(nil, format, args...))
}

// write prints bytes to a command's standard output.
func write(cmd *cobra.Command, b []byte) error {
	if _, err := cmd.OutOrStdout().Write(b); err != nil {
		return exitf(exitUsage, "standard output: %w", err)
	}
	return nil
}
