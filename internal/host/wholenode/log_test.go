package wholenode

import (
	"log/slog"
	"strings"
	"testing"
)

// The log of a node with an encrypted disk has no keys, also not in what is wrong with a request.
func TestLogHidesKeys(t *testing.T) {
	var log strings.Builder
	logger := slog.New(withoutKeys{slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})})
	logger.Debug("request failed", "path", "/v1/kv/secret", "why", "the user ann needs the right read for secret")
	logger.Info("request failed", "key", "secret", "why", "too few replicas")
	if text := log.String(); strings.Contains(text, "secret") || !strings.Contains(text, "too few replicas") {
		t.Errorf("the log has:\n%s", text)
	}
}
