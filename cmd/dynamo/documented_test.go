package main

import (
	"flag"
	"fmt"
	"go/format"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

var update = flag.Bool("update", false, "write docs/settings.md, docs/cli-reference.md and the comments in config.go")

// docs/settings.md and the comments of dynamo.Config have what package settings says.
func TestDocumentedSettings(t *testing.T) {
	serve, _, err := plainRoot(t).Find([]string{"serve"})
	if err != nil {
		t.Fatal(err)
	}
	generated.Part(t, "../../docs/settings.md", "settings", settingsTable(serve.Flags()), *update)
	generated.File(t, "../../config.go", func(source string) string { return withComments(serve.Flags(), source) }, *update)

	var names strings.Builder // the Helm chart refuses other settings, and values that YAML has given another type
	serve.Flags().VisitAll(func(f *pflag.Flag) { names.WriteString(f.Name + " " + f.Value.Type() + "\n") })
	generated.File(t, "../../deploy/kubernetes/settings.txt", func(string) string { return names.String() }, *update)
}

// docs/cli-reference.md lists the commands, the exit codes, the common flags, and the fields of an export.
func TestDocumentedCommands(t *testing.T) {
	const page = "../../docs/cli-reference.md"
	root := plainRoot(t)
	commands := commandsBelow(root)
	list := generated.NewTable("command", "what it does")
	for _, cmd := range commands {
		list.Add(generated.Code(cmd.CommandPath()), generated.Text(cmd.Short))
	}
	text := fmt.Sprintf("%s\n## Exit codes\n\n```\n%s\n```\n\n## Common flags\n\n%s",
		list, strings.TrimRight(cli.ExitCodes, "\n"), flagsTable(commonFlags(commands)))
	generated.Part(t, page, "commands", text, *update)
	generated.Part(t, page, "lines", "```\n"+exportFields(t, root)+"\n```\n", *update)
}

// exportFields returns the paragraph of the help of dynamo import that lists the fields of a line.
func exportFields(t *testing.T, root *cobra.Command) string {
	t.Helper()
	cmd, _, err := root.Find([]string{"import"})
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(cmd.Long, "\n\n") {
		if strings.HasPrefix(paragraph, "  key ") {
			return paragraph
		}
	}
	t.Fatal("the help of dynamo import has no list of fields that begins with key")
	return ""
}

// plainRoot returns the root command with defaults that do not depend on the environment of the test.
func plainRoot(t *testing.T) *cobra.Command {
	t.Helper()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, cli.EnvPrefix) {
			t.Setenv(name, "")
		}
	}
	return newRoot()
}

// settingsTable returns the table of the flags of dynamo serve.
func settingsTable(flags *pflag.FlagSet) string {
	fields := map[string]string{}
	for _, one := range settings.All() {
		fields[one.Flag] = one.Field
	}
	table := generated.NewTable("flag", "environment", "`dynamo.Config`", "default", "meaning")
	flags.VisitAll(func(f *pflag.Flag) {
		variable := cli.EnvPrefix + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		if f.Name == "print-config" {
			variable = ""
		}
		value := f.DefValue
		if _, list := f.Value.(pflag.SliceValue); list {
			value = strings.ReplaceAll(strings.Trim(value, "[]"), ",", ", ")
		}
		table.Add(generated.Code("--"+f.Name), generated.Code(variable), generated.Code(fields[f.Name]), generated.Code(value), generated.Text(f.Usage))
	})
	return table.String()
}

// commandsBelow returns the commands below parent, at all levels. It omits the shells of dynamo completion.
func commandsBelow(parent *cobra.Command) (all []*cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() && parent.Name() != "completion" {
			all = append(append(all, cmd), commandsBelow(cmd)...)
		}
	}
	return all
}

// shownFlags returns the flags that the help of a command lists, except --help.
func shownFlags(cmd *cobra.Command) (flags []*pflag.Flag) {
	cmd.InheritedFlags() // adds those of the parents to cmd.Flags
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			flags = append(flags, f)
		}
	})
	return flags
}

// commonFlags returns the flags that say how to reach a node. Most commands have them, so the page describes them once.
func commonFlags(commands []*cobra.Command) (common []*pflag.Flag) {
	const fewest = 10 // commands
	uses := map[string]int{}
	for _, cmd := range commands {
		for _, f := range shownFlags(cmd) {
			key := f.Name + " " + description(f)
			if uses[key]++; uses[key] == fewest {
				common = append(common, f)
			}
		}
	}
	return common
}

func flagsTable(flags []*pflag.Flag) string {
	table := generated.NewTable("flag", "meaning")
	for _, f := range flags {
		table.Add(generated.Code(strings.TrimSpace(flagText(f))), generated.Text(description(f)))
	}
	return table.String()
}

// withComments returns the source of dynamo.Config with the present descriptions of its fields,
// each of which is the first paragraph of a comment.
func withComments(flags *pflag.FlagSet, source string) string {
	comments := map[string]string{}
	for _, one := range settings.All() {
		text := withDefault(one.Description(), flags.Lookup(one.Flag))
		text = strings.ToUpper(text[:1]) + text[1:] + "."
		comments[one.Field] = "\t// " + strings.ReplaceAll(wrap(text, 90), "\n", "\n\t// ") + "\n"
	}
	structs := regexp.MustCompile(`(?ms)^type (\w*)Config struct \{$.*?^\}$`)
	fields := regexp.MustCompile(`(?m)^(?:\t// .*\n)*((?:\t//.*\n)*\t(\w+) .*)$`)
	source = structs.ReplaceAllStringFunc(source, func(whole string) string {
		prefix := structs.FindStringSubmatch(whole)[1]
		if prefix != "" {
			prefix += "."
		}
		return fields.ReplaceAllStringFunc(whole, func(field string) string {
			found := fields.FindStringSubmatch(field)
			if comment, ok := comments[prefix+found[2]]; ok {
				return comment + found[1]
			}
			return field
		})
	})
	formatted, err := format.Source([]byte(source))
	if err != nil {
		panic(err)
	}
	return string(formatted)
}
