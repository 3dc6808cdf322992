package wholenode

import (
	"context"
	"log/slog"
)

// withoutKeys is the log handler of a node with an encrypted disk. It hides the keys of
// clients, because the log is probably on a disk that is not encrypted.
type withoutKeys struct{ slog.Handler }

// Handle implements slog.Handler.
func (h withoutKeys) Handle(ctx context.Context, r slog.Record) error {
	hidden := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		quotes := a.Key == "why" && r.Level < slog.LevelInfo                  // what a client did wrong, often with its key
		if quotes || a.Key == "key" || a.Key == "prefix" || a.Key == "path" { // the path of an HTTP request has its key
			a.Value = slog.StringValue("hidden")
		}
		hidden.AddAttrs(a)
		return true
	})
	return h.Handler.Handle(ctx, hidden)
}

// WithAttrs implements slog.Handler.
func (h withoutKeys) WithAttrs(attrs []slog.Attr) slog.Handler {
	return withoutKeys{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h withoutKeys) WithGroup(name string) slog.Handler {
	return withoutKeys{h.Handler.WithGroup(name)}
}
