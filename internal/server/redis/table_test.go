package redis

import (
	"regexp"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
)

func TestRefusalsSayWhereCommandsWork(t *testing.T) {
	for _, row := range commands.All() {
		if (row.WhyNot == "") != (row.Where == commands.Everywhere) || (row.About == "") != (row.Where == commands.Nowhere) {
			t.Errorf("%s lacks a description or a reason, or has one too many", row.Name)
		}
		if row.Where == commands.Everywhere {
			continue
		}
		if namesDatabase := strings.Contains(row.Where.Advice(), "a database"); namesDatabase != (row.Where != commands.Nowhere) {
			t.Errorf("wrong advice about a database: %s", row.Refusal())
		}
		if namesSetting := strings.Contains(row.Refusal(), "--redis-conditions"); namesSetting != (row.Where == commands.Conditions) {
			t.Errorf("wrong advice about --redis-conditions: %s", row.Refusal())
		}
	}
}

func TestEachHandlerHasARow(t *testing.T) {
	k := newCatalogue()
	for name := range directHandlers() {
		if cmd := k.find(name); cmd == nil || cmd.refused {
			t.Errorf("no database uses the handler of %s", name)
		}
	}
	for name, spec := range k.specs {
		if spec.Name != name || spec.Where == commands.Nowhere {
			t.Errorf("no database has the command %s of package exec", name)
		}
	}
}

func TestUsagesMatchTheArity(t *testing.T) {
	usages, optional := commands.Usages(), regexp.MustCompile(`\[.*?\]`)
	for _, group := range commands.Groups() {
		for _, row := range group.Commands {
			required := strings.Fields(optional.ReplaceAllString(usages[row.Name], ""))
			if 1+len(required) != max(row.Arity, -row.Arity) {
				t.Errorf("%s has the arity %d, and the usage %q", row.Name, row.Arity, usages[row.Name])
			}
			delete(usages, row.Name)
		}
	}
	if len(usages) > 0 {
		t.Errorf("usages without a command: %q", usages)
	}
}
