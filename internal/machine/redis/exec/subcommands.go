package exec

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
)

// subcommands has the forms of a command whose key follows a word, by that word in lower case.
type subcommands map[string]subcommand

type subcommand struct {
	arity int // as that of a command
	usage string
	run   handler
}

// parseSubcommand is Parse for a command with subcommands.
func (s *Spec) parseSubcommand(args [][]byte) (Command, string) {
	var memory [32]byte
	word := string(syntax.Lower(args[1], &memory))
	sub, found := s.subcommands[word]
	switch {
	case word == "help" && len(args) == 2:
		return s.help(), ""
	case !found && word != "help":
		return Command{}, syntax.UnknownSubcommand(s.Name, args[1])
	case !found, !syntax.HasArity(args, sub.arity):
		return Command{}, syntax.WrongArity(s.Name + "|" + word)
	}
	return s.onKey(args[2], sub.run, args[3:]), ""
}

// help returns the subcommand HELP.
func (s *Spec) help() Command {
	lines := Array(Status(strings.ToUpper(s.Name) + " has these subcommands:"))
	for _, word := range slices.Sorted(maps.Keys(s.subcommands)) {
		lines.Items = append(lines.Items, Status(strings.ToUpper(word)+" "+s.subcommands[word].usage))
	}
	c := OnKeys(nil, func(*Values, Env) Reply { return lines })
	c.ReadOnly = true
	return c
}

// wrongSubcommand returns the error line for a subcommand with wrong options.
func wrongSubcommand(command, word string) string {
	return fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.", strings.ToUpper(word), strings.ToUpper(command))
}
