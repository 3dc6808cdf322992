package exec

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A blocking command never waits here. Without an Env.Try, as in a transaction or script, it replies with null if it finds nothing. Package
// blocking runs it with a Try, and runs it again when one of its keys has changed.

// Wait says how a blocking command waits.
type Wait struct {
	Keys    [][]byte      // for which it waits, each once
	Timeout time.Duration // 0: for ever
	// Rivals is equal for the commands that take the same elements of a key. It is empty if the command takes nothing.
	Rivals string
}

// Try is one run of a blocking command.
type Try struct {
	// HasWaited says that an earlier run has found nothing. A key of another type then no longer fails a pop or XREAD.
	HasWaited bool
	// Behind has the keys whose elements are for rivals that have waited longer.
	Behind [][]byte
	// After has the IDs behind which XREAD reads. Its first run sets them, so that $ keeps its meaning.
	After []kinds.StreamID

	// The command sets the remaining fields.

	FoundNothing bool
	// YieldedAt is a key of Behind that has an element for the command. The command has then changed nothing.
	YieldedAt []byte
	// PushBack returns the elements that BLPOP, BRPOP or BLMPOP has taken to their list. It is nil after other commands.
	PushBack *Command
}

func (t *Try) hasWaited() bool { return t != nil && t.HasWaited }

// yields reports whether the command must leave the elements of a key to others. t may be nil.
func (t *Try) yields(key []byte) bool {
	if t == nil || !Contains(t.Behind, key) {
		return false
	}
	t.YieldedAt = key
	return true
}

// nothing returns the reply of a command that has found nothing. t may be nil.
func (t *Try) nothing() Reply {
	if t != nil {
		t.FoundNothing = true
	}
	return Reply{Kind: KindNullArray}
}

// popFirst returns the reply of pop for the first of some keys that has elements of a kind.
func (vs *Values) popFirst(kind kinds.Kind, keys [][]byte, env Env, pop func(key []byte) Reply) Reply {
	for _, name := range keys {
		switch k := vs.view(name); {
		case !k.Exists(), k.isNot(kind) && env.Try.hasWaited():
		case k.isNot(kind):
			return Error(syntax.ErrWrongType)
		case env.Try.yields(name):
			return Reply{}
		default:
			return pop(name)
		}
	}
	return env.Try.nothing()
}

const (
	errNegativeTimeout = "ERR timeout is negative"
	errLongTimeout     = "ERR timeout is out of range"

	// longestTimeout stands for all longer ones.
	longestTimeout = 100 * 365 * 24 * time.Hour
)

// parseSeconds returns the timeout of a pop, or an error line.
func parseSeconds(arg []byte) (timeout time.Duration, line string) {
	seconds, isNumber := parseScore(string(arg))
	switch ms := math.Ceil(1000 * seconds); {
	case !isNumber:
		return 0, "ERR timeout is not a float or out of range"
	case ms < 0:
		return 0, errNegativeTimeout
	case ms >= math.MaxInt64:
		return 0, errLongTimeout
	default:
		return timeoutOf(int64(ms))
	}
}

// parseMilliseconds returns the timeout of the option BLOCK, or an error line.
func parseMilliseconds(arg []byte) (timeout time.Duration, line string) {
	ms, isNumber := types.Number(arg)
	if !isNumber {
		return 0, "ERR timeout is not an integer or out of range"
	}
	return timeoutOf(ms)
}

func timeoutOf(ms int64) (timeout time.Duration, line string) {
	switch {
	case ms < 0:
		return 0, errNegativeTimeout
	case ms > math.MaxInt64-longestTimeout.Milliseconds(): // Redis adds the present time
		return 0, errLongTimeout
	}
	return time.Duration(min(ms, longestTimeout.Milliseconds())) * time.Millisecond, ""
}

// waitParser returns Command.Wait for the arguments after the name of a command. It returns nil if they are wrong.
type waitParser func(args [][]byte) *Wait

// waitParsers returns a parser for each command with the flag Blocks.
func waitParsers() map[string]waitParser {
	wait := func(kind kinds.Kind, keys [][]byte, seconds []byte) *Wait {
		timeout, line := parseSeconds(seconds)
		if line != "" {
			return nil
		}
		return &Wait{Keys: Distinct(keys), Timeout: timeout, Rivals: kind.RedisName()}
	}
	pop := func(kind kinds.Kind) waitParser {
		return func(args [][]byte) *Wait { return wait(kind, args[:len(args)-1], args[len(args)-1]) }
	}
	multiPop := func(kind kinds.Kind) waitParser {
		return func(args [][]byte) *Wait {
			keys, _ := splitCounted(args[1:])
			return wait(kind, keys, args[0])
		}
	}
	move := func(args [][]byte) *Wait { return wait(kinds.List, args[:1], args[len(args)-1]) }
	return map[string]waitParser{
		"blpop": pop(kinds.List), "brpop": pop(kinds.List), "blmpop": multiPop(kinds.List), "blmove": move, "brpoplpush": move,
		"bzpopmin": pop(kinds.SortedSet), "bzpopmax": pop(kinds.SortedSet), "bzmpop": multiPop(kinds.SortedSet),
		"xread": waitForEntries("xread"), "xreadgroup": waitForEntries("xreadgroup"),
	}
}

// beforeTimeout returns a handler that checks the timeout in the last argument, and calls h with the others.
func beforeTimeout(h atomicHandler) atomicHandler {
	return func(vs *Values, args [][]byte, env Env) Reply {
		if _, line := parseSeconds(args[len(args)-1]); line != "" {
			return Error(line)
		}
		return h(vs, args[:len(args)-1], env)
	}
}

// afterTimeout is beforeTimeout for a timeout in the first argument.
func afterTimeout(h atomicHandler) atomicHandler {
	return func(vs *Values, args [][]byte, env Env) Reply {
		if _, line := parseSeconds(args[0]); line != "" {
			return Error(line)
		}
		return h(vs, args[1:], env)
	}
}
