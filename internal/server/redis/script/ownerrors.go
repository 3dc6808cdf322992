package script

import (
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
)

// In Redis, a script that raises an error keeps its earlier writes, and programs rely on that: a script counts an attempt, and then
// rejects it. But no script expects an error that only this server raises, such as a limit. Such an error undoes the script, which
// would otherwise stop halfway.

// maxOwnErrors limits the errors that a run remembers.
const maxOwnErrors = 16

// ownErrors has the latest errors of a run's commands that Redis would not have returned.
type ownErrors []string

// note remembers a reply if it is such an error.
func (own *ownErrors) note(reply exec.Reply) {
	if !reply.DiffersFromRedis() {
		return
	}
	if len(*own) == maxOwnErrors {
		*own = slices.Delete(*own, 0, 1)
	}
	*own = append(*own, string(reply.Data))
}

// haveCaused reports whether the error that has ended a script is one of these. The script may have caught it, and raised it again
// with further text.
func (own *ownErrors) haveCaused(text string) bool {
	return slices.ContainsFunc(*own, func(line string) bool { return strings.Contains(text, line) })
}

// refuse counts a refusal of a command, and returns its error.
func (r *run) refuse(command string, why refusal.Reason, line string) exec.Reply {
	r.env.Effects.Refuse(command, why)
	return exec.Refusal(why, line)
}

// redisCommands returns the names of all commands, including those that this server lacks.
func redisCommands() map[string]bool {
	names := map[string]bool{}
	for _, c := range commands.All() {
		names[c.Name] = true
	}
	return names
}
