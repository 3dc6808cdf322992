package main

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commands returns all commands except those that cobra adds for shells.
func commands(from *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{from}
	for _, c := range from.Commands() {
		if c.Name() != "completion" {
			all = append(all, commands(c)...)
		}
	}
	return all
}

func helpOf(t *testing.T, cmd *cobra.Command) string {
	t.Helper()
	var out bytes.Buffer
	cmd.SetOut(&out)
	if err := cmd.Help(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// Help texts fit into 80 columns and describe each flag.
func TestHelp(t *testing.T) {
	for _, cmd := range commands(newRoot()) {
		help := helpOf(t, cmd)
		for line := range strings.SplitSeq(help, "\n") {
			if n := utf8.RuneCountInString(line); n > helpWidth {
				t.Errorf("%s: a line has %d columns: %s", cmd.CommandPath(), n, line)
			}
		}
		flat := strings.Join(strings.Fields(help), " ")
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			want := strings.Join(strings.Fields(flagText(f)+" "+description(f)), " ")
			if shown := strings.Contains(flat, want); shown == f.Hidden {
				t.Errorf("%s: shown is %v for %q", cmd.CommandPath(), shown, want)
			}
		})
		switch cmd.Name() {
		case "dynamo", "version", "help", "exit-codes":
		default:
			if cmd.Example == "" {
				t.Errorf("%s has no example", cmd.CommandPath())
			}
		}
	}
}

// The help of dynamo lists each command once, below the title of its group.
func TestEachCommandHasAGroup(t *testing.T) {
	root := newRoot()
	root.InitDefaultHelpCmd()
	help := helpOf(t, root)
	for _, cmd := range root.Commands() {
		in := slices.DeleteFunc(groups(), func(g group) bool { return !slices.Contains(g.commands, cmd.Name()) })
		if len(in) != 1 {
			t.Errorf("%s is in %d groups; name it once in the function groups", cmd.CommandPath(), len(in))
			continue
		}
		_, section, _ := strings.Cut(help, "\n"+in[0].title+":")
		section, _, _ = strings.Cut(section, "\n\n")
		if !strings.Contains(section, "\n  "+cmd.Name()+" ") {
			t.Errorf("%s is not below %q:\n%s", cmd.CommandPath(), in[0].title, help)
		}
	}
}

func TestWrapped(t *testing.T) {
	for text, want := range map[string]string{
		"":                   "",
		"one":                "one",
		"one two":            "one two",
		"one two three":      "one two\nthree",
		"longer-than-that a": "longer-than-that\na",
	} {
		if got := wrap(text, 7); got != want {
			t.Errorf("%q is wrapped to %q, want %q", text, got, want)
		}
	}
}
