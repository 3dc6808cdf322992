package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

const (
	// helpWidth is the largest width of a line.
	helpWidth = 80
	// helpColumn limits the column where the descriptions of flags begin. A longer flag has
	// a line of its own.
	helpColumn = 28
)

// showUsage prints the usage of a command after its description, like cobra, but with
// wrapped lines.
func showUsage(cmd *cobra.Command) error {
	var b strings.Builder
	b.WriteString("Usage:\n")
	if cmd.Runnable() {
		fmt.Fprintf(&b, "  %s\n", cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "  %s COMMAND\n", cmd.CommandPath())
	}
	if cmd.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", cmd.Example)
	}
	helpCommands(&b, cmd)
	if cmd.HasAvailableFlags() {
		b.WriteString("\nFlags:\n")
		helpFlags(&b, cmd.Flags())
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "\n'%s COMMAND --help' describes a command.\n", cmd.CommandPath())
	}
	b.WriteString("\n'dynamo exit-codes' describes the exit codes.\n")
	_, err := io.WriteString(cmd.OutOrStderr(), b.String())
	return err
}

// group is a heading in the help, with the names of the commands below it.
type group struct {
	title    string
	commands []string
}

// groups returns the commands of dynamo by task, in the order of the help. A new command needs its name here.
func groups() []group {
	return []group{
		{"Run nodes", []string{"dev", "serve"}},
		{"Read and write keys", []string{"get", "put", "delete", "keys", "collections", "rows", "watch", "ttl", "counter", "set", "map", "lock"}},
		{"Copy data in and out", []string{"export", "import", "backup", "restore"}},
		{"Check and change the cluster", []string{"status", "top", "explain", "layout", "leave", "replace", "remove"}},
		{"Work on a data directory", []string{"doctor", "salvage", "migrate", "discard"}},
		{"Set up access", []string{"secret", "cert", "user", "profile"}},
		{"Plan and measure", []string{"size", "check-redis", "bench"}},
		{"About this program", []string{"help", "exit-codes", "version", "completion"}},
	}
}

// helpCommands lists the subcommands of a command. Those of dynamo itself are in groups.
func helpCommands(b *strings.Builder, cmd *cobra.Command) {
	rest := slices.DeleteFunc(slices.Clone(cmd.Commands()), func(c *cobra.Command) bool {
		return !c.IsAvailableCommand() && !c.IsAdditionalHelpTopicCommand() && c.Name() != "help"
	})
	if !cmd.HasParent() {
		for _, g := range groups() {
			var listed []*cobra.Command
			for _, name := range g.commands {
				if i := slices.IndexFunc(rest, func(c *cobra.Command) bool { return c.Name() == name }); i >= 0 {
					listed = append(listed, rest[i])
					rest = slices.Delete(rest, i, i+1)
				}
			}
			listCommands(b, g.title, listed)
		}
	}
	listCommands(b, "Commands", rest)
}

// listCommands lists commands below a title, if there are any.
func listCommands(b *strings.Builder, title string, commands []*cobra.Command) {
	if len(commands) > 0 {
		fmt.Fprintf(b, "\n%s:\n", title)
	}
	for _, c := range commands {
		fmt.Fprintf(b, "  %-*s  %s\n", c.NamePadding(), c.Name(), c.Short)
	}
}

// helpFlags lists the flags with their types, descriptions and defaults.
func helpFlags(b *strings.Builder, flags *pflag.FlagSet) {
	column := 0
	flags.VisitAll(func(f *pflag.Flag) {
		if n := len(flagText(f)) + 2; !f.Hidden && n <= helpColumn {
			column = max(column, n)
		}
	})
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		name, rest := flagText(f), description(f)
		if len(name)+2 > column {
			fmt.Fprintf(b, "%s\n", name)
			name = ""
		}
		for line := range strings.SplitSeq(wrap(rest, helpWidth-column), "\n") {
			fmt.Fprintf(b, "%-*s%s\n", column, name, line)
			name = ""
		}
	})
}

// flagText returns a flag with the type of its value.
func flagText(f *pflag.Flag) string {
	text := "  --" + f.Name
	if f.Shorthand != "" {
		text = "  -" + f.Shorthand + ", --" + f.Name
	}
	switch kind := f.Value.Type(); kind {
	case "bool":
	case "stringSlice", "durationSlice":
		text += " list"
	case "uint32", "uint64", "int64":
		text += " int"
	case "float64":
		text += " number"
	default:
		text += " " + kind
	}
	return text
}

// description returns the description of a flag, with its default if that is not empty.
func description(f *pflag.Flag) string { return withDefault(f.Usage, f) }

// withDefault adds the default of a flag to a text.
func withDefault(text string, f *pflag.Flag) string {
	if slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		return text
	}
	value := f.DefValue
	if _, list := f.Value.(pflag.SliceValue); list {
		value = strings.ReplaceAll(value[1:len(value)-1], ",", ", ")
	}
	return fmt.Sprintf("%s (default %s)", text, value)
}

// wrap breaks a text into lines of at most width bytes. A longer word has a line of its
// own.
func wrap(text string, width int) string {
	var b strings.Builder
	at := 0
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
		case at+1+len(word) > width:
			b.WriteByte('\n')
			at = 0
		default:
			b.WriteByte(' ')
			at++
		}
		b.WriteString(word)
		at += len(word)
	}
	return b.String()
}

// refuseUnknownShells makes the completion command of cobra return an error for an unknown
// shell.
func refuseUnknownShells(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		if cmd.Name() == "completion" {
			cmd.Args = cli.Arguments(0, 0)
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
}

// newHelp returns the command dynamo help.
func newHelp() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Describe a command",
		RunE: func(cmd *cobra.Command, args []string) error {
			found, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 && found.HasSubCommands() {
				return cli.Usagef(cmd.Root(), "there is no command %q", strings.Join(args, " "))
			}
			return found.Help()
		},
	}
}

func newExitCodes() *cobra.Command {
	return &cobra.Command{
		Use:   "exit-codes",
		Short: "The exit codes of all commands",
		Long:  "The exit codes of all commands:\n\n" + cli.ExitCodes,
	}
}
