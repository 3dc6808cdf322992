package exec

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// MemoryUsage returns MEMORY USAGE key [SAMPLES count] for a guarded key, or an error line. args begin with the name of the command, and
// have a subcommand. The reply has the bytes that dynamo keys --sizes counts.
func MemoryUsage(args [][]byte) (c Command, line string) {
	switch {
	case !syntax.Is(args[1], "usage"):
		return c, "ERR MEMORY supports only USAGE: the keys are on the disks of many nodes; use dynamo keys --sizes"
	case len(args) == 2:
		return c, syntax.WrongArity("memory|usage")
	case len(args) == 3:
	case len(args) != 5 || !syntax.Is(args[3], "samples"):
		return c, syntax.ErrSyntax
	default: // the whole key is measured, so the number of samples has no effect
		_, line = parseSize(args[4], syntax.ErrSyntax)
	}
	name := args[2]
	measure := func(v clientop.GuardedValue, _ Env) (clientop.GuardedValue, Reply) {
		if visible := Visible(v); !visible.Exists() {
			return v, Reply{}
		}
		return v, count(len(name) + len(v.Data))
	}
	return Command{Key: name, Apply: measure, ReadOnly: true, If: clientop.IfVersion}, line
}
