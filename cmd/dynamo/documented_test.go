package main

import (
	"flag"
	"fmt"
	"go/format"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

var update = flag.Bool("update", false, "write docs/settings.md, docs/commands.md and the comments in config.go")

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

// docs/commands.md has the help of each command, and the exit codes.
func TestDocumentedCommands(t *testing.T) {
	commands := commandsBelow(plainRoot(t))
	common := commonFlags(commands)
	list := generated.NewTable("command", "what it does")
	var sections strings.Builder
	for _, cmd := range commands {
		path := cmd.CommandPath()
		list.Add(fmt.Sprintf("[`%s`](#%s)", path, strings.ReplaceAll(path, " ", "-")), generated.Text(cmd.Short))
		sections.WriteString(commandSection(cmd, common))
	}
	text := fmt.Sprintf("%s\n## Exit codes\n\n```\n%s\n```\n\n## Common flags\n\n%s%s",
		list, strings.TrimRight(cli.ExitCodes, "\n"), flagsTable(common), &sections)
	generated.Part(t, "../../docs/commands.md", "commands", text, *update)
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

// equalTo returns a function that reports whether a flag has the name and the description of f.
func equalTo(f *pflag.Flag) func(*pflag.Flag) bool {
	return func(other *pflag.Flag) bool { return other.Name == f.Name && description(other) == description(f) }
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

// commandSection returns the help of a command as a section of a page.
func commandSection(cmd *cobra.Command, common []*pflag.Flag) string {
	text := "\n## " + cmd.CommandPath() + "\n\n```\n" + cmd.UseLine() + "\n```\n\n"
	if cmd.Long == "" {
		text += generated.Text(cmd.Short) + ".\n"
	} else {
		text += paragraphs(cmd.Long)
	}
	if cmd.HasExample() {
		text += "\n```sh\n" + regexp.MustCompile(`(?m)^  `).ReplaceAllString(cmd.Example, "") + "\n```\n"
	}
	if cmd.Name() == "serve" {
		return text + "\nIts flags are the [settings](settings.md#all-settings).\n"
	}
	var own []*pflag.Flag
	var shared []string
	for _, f := range shownFlags(cmd) {
		if slices.ContainsFunc(common, equalTo(f)) {
			shared = append(shared, generated.Code("--"+f.Name))
		} else {
			own = append(own, f)
		}
	}
	if len(own) > 0 {
		text += "\n" + flagsTable(own)
	}
	if len(shared) > 0 {
		text += "\n[Common flags](#common-flags): " + strings.Join(shared, ", ") + ".\n"
	}
	return text
}

// paragraphs returns a help text as Markdown. Paragraphs with indented lines keep their layout.
func paragraphs(help string) string {
	var out []string
	for p := range strings.SplitSeq(strings.TrimSpace(help), "\n\n") {
		if strings.Contains("\n"+p, "\n ") {
			out = append(out, "```\n"+p+"\n```\n")
		} else {
			out = append(out, wrap(generated.Text(p), 110)+"\n")
		}
	}
	return strings.Join(out, "\n")
}

func flagsTable(flags []*pflag.Flag) string {
	table := generated.NewTable("flag", "meaning")
	for _, f := range flags {
		text := description(f)
		if f.DefValue == os.TempDir() { // differs between machines
			text = f.Usage + " (default: the directory for temporary files)"
		}
		table.Add(generated.Code(strings.TrimSpace(flagText(f))), generated.Text(text))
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
