package exec

import (
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// ParseIn is Parse for a client that has selected a database. COPY may name that database, as go-redis always does.
func (s *Spec) ParseIn(selected kvstore.DatabaseNumber, args [][]byte) (Command, string) {
	for i := 3; s.Has(commands.NamesDatabase) && i+1 < len(args); i++ {
		if syntax.Is(args[i], "db") && string(args[i+1]) == strconv.Itoa(int(selected)) {
			return s.Parse(slices.Concat(args[:i], args[i+2:]))
		}
	}
	return s.Parse(args)
}

// copyValue is COPY.
func copyValue(vs *Values, args [][]byte, env Env) Reply {
	replaces := false
	for i, option := range args[2:] {
		switch hasValue := i+3 < len(args); {
		case syntax.Is(option, "replace"):
			replaces = true
		case syntax.Is(option, "db") && hasValue: // ParseIn has removed the selected database
			env.Effects.Refuse("copy", refusal.NoCommand)
			return Refusal(refusal.NoCommand, "ERR COPY cannot write to another database; read the value, and write it there")
		default:
			return Error(syntax.ErrSyntax)
		}
	}
	from, to := vs.use(args[0]), vs.use(args[1])
	switch {
	case from == to:
		return Error("ERR a key cannot be copied to itself")
	case !from.isVisible(), to.isVisible() && !replaces:
		return truth(false)
	}
	return vs.replace(args[1], "copy", env, func(k *key) Reply {
		k.GuardedValue = from.forOtherKey(&env)
		return truth(true)
	})
}
