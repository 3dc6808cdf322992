package redis

import (
	"regexp"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// describeCommands implements COMMAND.
func describeCommands(c *call, args [][]byte) {
	table := c.session.table()
	named := func(names [][]byte) (out []*command) {
		for _, name := range names {
			var memory [32]byte
			cmd := table[string(syntax.Lower(name, &memory))]
			if cmd != nil && cmd.refused { // libraries ask for a command, and take another way if it is unknown
				cmd = nil
			}
			out = append(out, cmd)
		}
		return out
	}
	switch {
	case len(args) == 1, len(args) == 2 && syntax.Is(args[1], "info"):
		c.replyInfos(supported(table))
	case syntax.Is(args[1], "info"):
		c.replyInfos(named(args[2:]))
	case syntax.Is(args[1], "count") && len(args) == 2:
		n := len(supported(table))
		c.reply = func(_ *call, w *writer) { w.integer(int64(n)) }
	case syntax.Is(args[1], "list") && len(args) == 2:
		all := supported(table)
		c.reply = func(_ *call, w *writer) {
			w.array(len(all))
			for _, cmd := range all {
				w.text(cmd.Name)
			}
		}
	case syntax.Is(args[1], "docs"):
		all := supported(table)
		if len(args) > 2 {
			wanted := named(args[2:])
			all = slices.DeleteFunc(all, func(cmd *command) bool { return !slices.Contains(wanted, cmd) })
		}
		c.reply = func(_ *call, w *writer) { writeDocs(w, all) }
	case syntax.Is(args[1], "getkeys") && len(args) > 2:
		c.replyKeys(named(args[2:3])[0], args[2:])
	default:
		c.fail(syntax.UnknownSubcommand("command", args[1]))
	}
}

// supported returns the commands that are not refused, sorted by name.
func supported(table map[string]*command) []*command {
	var all []*command
	for _, cmd := range table {
		if !cmd.refused {
			all = append(all, cmd)
		}
	}
	slices.SortFunc(all, func(a, b *command) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (c *call) replyInfos(all []*command) {
	c.reply = func(_ *call, w *writer) {
		w.array(len(all))
		for _, cmd := range all {
			if cmd == nil {
				w.null()
				continue
			}
			w.array(10)
			w.text(cmd.Name)
			w.integer(int64(cmd.Arity))
			writeFlags(w, cmd)
			first, last, step := cmd.Keys.Positions()
			w.integer(int64(first))
			w.integer(int64(last))
			w.integer(int64(step))
			for range 4 { // categories of rights, tips, further positions of keys, subcommands
				w.array(0)
			}
		}
	}
}

func writeFlags(w *writer, cmd *command) {
	flags := []string{"readonly"}
	if cmd.Has(commands.Writes) {
		flags = []string{"write"}
	}
	if cmd.Keys.AreMovable() { // proxies must ask COMMAND GETKEYS
		flags = append(flags, "movablekeys")
	}
	w.set(len(flags))
	for _, flag := range flags {
		w.status(flag)
	}
}

// writeDocs writes the reply of COMMAND DOCS. The help of redis-cli crashes without a group, and prints "(null)" without arguments.
func writeDocs(w *writer, all []*command) {
	topics := map[string]string{}
	for _, group := range commands.Groups() {
		for _, row := range group.Commands {
			topics[row.Name] = group.Topic
		}
	}
	usages := commands.Usages()
	argument := regexp.MustCompile(`\[.*?\]|\S+`)
	w.mapping(len(all))
	for _, cmd := range all {
		w.text(cmd.Name)
		w.mapping(3)
		for _, text := range []string{"summary", cmd.About, "group", topics[cmd.Name], "arguments"} {
			w.text(text)
		}
		arguments := argument.FindAllString(usages[cmd.Name], -1)
		w.array(len(arguments))
		for _, text := range arguments {
			writeArgument(w, text)
		}
	}
}

// writeArgument describes a word of a usage, or a part in brackets.
func writeArgument(w *writer, text string) {
	name := strings.Trim(text, "[]")
	w.mapping(3)
	for _, text := range []string{"name", name, "type", "string", "flags"} {
		w.text(text)
	}
	if name == text {
		w.set(0)
		return
	}
	w.set(1)
	w.status("optional")
}

// replyKeys replies with the keys in the arguments of another command.
func (c *call) replyKeys(cmd *command, args [][]byte) {
	switch {
	case cmd == nil:
		c.fail("ERR Invalid command specified")
		return
	case !syntax.HasArity(args, cmd.Arity):
		c.fail("ERR Invalid number of arguments specified for command")
		return
	case cmd.Keys == commands.NoKey:
		c.fail("ERR The command has no key arguments")
		return
	}
	keys := cloneAll(slices.Collect(cmd.keysIn(args)))
	if c.reserve(clientop.OpGet, bytesOf(keys)) {
		c.reply = func(_ *call, w *writer) { writeKeys(w, keys) }
	}
}
