package redis

import (
	"regexp"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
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

func TestFlagsAgreeWithTheHandlers(t *testing.T) {
	k := newCatalogue()
	for name, spec := range k.specs {
		isDivided := spec.Step() > 0 && !spec.Has(commands.Atomic)
		needsFlag := isDivided && spec.Keys != commands.Pairs // MSET replies OK
		if spec.Has(commands.Sums|commands.Collects) != needsFlag {
			t.Errorf("%s must have Sums or Collects exactly if it combines the replies for its keys", name)
		}
		if spec.Has(commands.Peeks|commands.ByName) && spec.Has(commands.Writes) {
			t.Errorf("%s writes, but gets only a part of its value", name)
		}
	}
	for _, r := range exec.Readers() {
		if row := k.find(r.Name); row.Has(commands.ByName) != (r.Form == exec.Named) {
			t.Errorf("the row and the reader of %s disagree on ByName", r.Name)
		}
	}
	for _, refused := range refusedSubcommands() {
		if name, _, _ := strings.Cut(refused, " "); !k.find(name).Has(commands.PartlyRefused) {
			t.Errorf("%s lacks PartlyRefused, so %s is not counted", name, refused)
		}
	}
}
