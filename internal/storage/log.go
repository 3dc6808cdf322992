package storage

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
)

// Logf logs a message of an engine's library. It formats only messages that are logged.
func Logf(log *slog.Logger, level slog.Level, library, format string, args ...any) {
	if ctx := context.Background(); log.Enabled(ctx, level) {
		log.Log(ctx, level, library, "message", strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}
