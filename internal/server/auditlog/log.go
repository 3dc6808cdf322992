package auditlog

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// Action is what a client does.
type Action string

// The actions.
const (
	Flush        Action = "flush"
	DeletePrefix Action = "delete_prefix"
	Backup       Action = "backup"
	Restore      Action = "restore"
	Change       Action = "change"
)

func (a Action) message() string {
	return map[Action]string{
		Flush:        "a client is flushing a database",
		DeletePrefix: "a client is listing a prefix in order to delete it",
		Backup:       "a client is backing up or exporting keys",
		Restore:      "a client is restoring or importing keys",
		Change:       "an operator is changing the cluster",
	}[a]
}

// Outcome is how an action has ended.
type Outcome string

// The outcomes.
const (
	Done    Outcome = "done"
	Refused Outcome = "refused" // nothing has changed
	Unknown Outcome = "unknown" // the action may take effect, as a whole or in part
)

func (a Action) endMessage(o Outcome) string {
	switch {
	case a == Change && o == Done:
		return "an operator has changed the cluster"
	case o == Done:
		return "the action is complete"
	case o == Refused:
		return "the action was refused"
	}
	return "the action has ended without a result, and may have taken effect"
}

// Record logs an action before it begins, so that the line exists even if the client gives up or the node stops. from is nil for
// the program that embeds the node.
func Record(logger *slog.Logger, from *top.Sender, a Action, details ...any) {
	write(logger, a.message(), from, a, details)
}

// RecordEnd logs the outcome of an action. reason may be empty.
func RecordEnd(logger *slog.Logger, from *top.Sender, a Action, o Outcome, reason string, details ...any) {
	details = slices.Concat(details, []any{"outcome", string(o)})
	if reason != "" {
		details = append(details, "reason", reason)
	}
	write(logger, a.endMessage(o), from, a, details)
}

func write(logger *slog.Logger, message string, from *top.Sender, a Action, details []any) {
	client := top.Client{Interface: top.Library}
	if from != nil {
		client = from.Client
	}
	who := []any{"audit", string(a), "user", client.User, "address", client.Address, "interface", client.Interface}
	logger.Warn(message, append(who, details...)...) // the default level hides info
}

// Prefix returns the attribute for a key prefix. A node with an encrypted disk hides it.
func Prefix(prefix string) slog.Attr {
	return slog.String("prefix", prefix[:min(len(prefix), rules.MaxLoggedPath)])
}

const (
	// repeatAfter is how often a Transfers logs an action that continues.
	repeatAfter = time.Minute
	// maxRemembered limits its memory. Beyond that, it logs more lines, never fewer.
	maxRemembered = 1024
)

// Transfers logs actions that consist of thousands of requests. The zero value is ready, and safe for concurrent use.
type Transfers struct {
	mu     sync.Mutex
	logged map[transfer]time.Time
}

// transfer has what all requests of one backup or restore share.
type transfer struct {
	action              Action
	user, host, details string
}

// Record is like the function Record, but skips the line if the same user and host have caused it within repeatAfter.
func (t *Transfers) Record(logger *slog.Logger, from *top.Sender, a Action, details ...any) {
	id := transfer{action: a, details: fmt.Sprint(details...)}
	if from != nil {
		id.user = from.User
		id.host, _, _ = net.SplitHostPort(from.Address)
	}
	if t.isDue(id) {
		Record(logger, from, a, details...)
	}
}

func (t *Transfers) isDue(id transfer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at, ok := t.logged[id]; ok && time.Since(at) < repeatAfter {
		return false
	}
	if t.logged == nil || len(t.logged) == maxRemembered {
		t.logged = map[transfer]time.Time{}
	}
	t.logged[id] = time.Now()
	return true
}
