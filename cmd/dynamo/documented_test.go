package main

import (
	"flag"
	"fmt"
	"go/format"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/settings"
)

var update = flag.Bool("update", false, "write the table of settings into docs/cli.md and the comments in config.go")

// docs/cli.md and the comments of dynamo.Config have what package settings says.
func TestDocumentedSettings(t *testing.T) {
	for path, document := range map[string]func(*pflag.FlagSet, string) string{
		"../../docs/cli.md": withTable, "../../config.go": withComments,
	} {
		old, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		cmd, _, err := newRoot().Find([]string{"serve"})
		if err != nil {
			t.Fatal(err)
		}
		want := document(cmd.Flags(), string(old))
		if *update {
			err = os.WriteFile(path, []byte(want), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, string(old)); diff != "" && !*update {
			t.Errorf("run make generate, which changes %s (-want +got):\n%s", path, diff)
		}
	}
}

// withTable returns a page with the present table of settings between its marks.
func withTable(flags *pflag.FlagSet, page string) string {
	fields := map[string]string{}
	for _, one := range settings.All() {
		fields[one.Flag] = "`" + one.Field + "`"
	}
	var b strings.Builder
	b.WriteString("| flag | environment | `dynamo.Config` | default | meaning |\n|---|---|---|---|---|\n")
	flags.VisitAll(func(f *pflag.Flag) {
		variable := "`" + cli.EnvPrefix + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_")) + "`"
		if f.Name == "print-config" {
			variable = ""
		}
		value := "`" + f.DefValue + "`"
		if f.DefValue == "" || f.DefValue == "[]" {
			value = ""
		}
		fmt.Fprintf(&b, "| `--%s` | %s | %s | %s | %s |\n", f.Name, variable, fields[f.Name], value, f.Usage)
	})
	marked := regexp.MustCompile(`(?s)(<!-- settings: begin -->\n).*(<!-- settings: end -->)`)
	return marked.ReplaceAllString(page, "${1}"+strings.ReplaceAll(b.String(), "$", "$$")+"${2}")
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

// The exit codes in docs/cli.md are those of the program.
func TestDocumentedExitCodes(t *testing.T) {
	content, err := os.ReadFile(filepath.Join("..", "..", "docs", "cli.md"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(content), cli.ExitCodes) {
		t.Errorf("docs/cli.md does not have the text of 'dynamo help exit-codes':\n%s", cli.ExitCodes)
	}
}
