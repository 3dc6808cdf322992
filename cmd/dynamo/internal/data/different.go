package data

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// choice has the flags that say what a restore or an import does with keys that differ from its file.
type choice struct{ keep, replace bool }

func (c *choice) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.keep, "keep", false, "keep the values of keys that differ from the file, and do not fail because of them")
	cmd.Flags().BoolVar(&c.replace, "replace", false, "also replace the values of keys that differ from the file")
}

func (c *choice) check() error {
	if c.keep && c.replace {
		return errors.New("--keep and --replace contradict each other; use one of them")
	}
	return nil
}

// judge returns an error if keys differ from the file, and the user has not chosen to keep them. It names the first one, for
// those who do not see standard output.
func (c *choice) judge(different uint64, keys []backup.DifferentKey) error {
	if different == 0 || c.keep {
		return nil
	}
	text := cli.Plural(different, "key") + " in the cluster different from the file"
	if len(keys) > 0 {
		text += ", such as " + keyText(&keys[0].ListedKey)
	}
	hint := "Repeat the command with --replace to overwrite such keys with the file's values, or with --keep to keep them."
	if c.replace {
		hint = "Clients have written such keys while they were being replaced. Stop those clients, and repeat the command."
	}
	return &cli.Error{Code: cli.ExitCondition, Err: errors.New(text), Hint: hint}
}

// listDifferent adds lines for the keys that differ from the file.
func listDifferent(b *cli.Page, different uint64, keys []backup.DifferentKey) {
	listCount(b, different, "not changed: exists with other values or another expiry")
	listSome(b, keys, int(different)-len(keys), backup.MaxFailed, func(k *backup.DifferentKey) { b.Linef("  %s", keyText(&k.ListedKey)) })
}

// keyText returns the name of a key in quotes, with its database or sort key.
func keyText(k *backup.ListedKey) string {
	switch key := k.Name().Key; {
	case key.IsRow():
		return fmt.Sprintf("%q, row %q", key.Name(), key.SortKey())
	case !k.Database.IsOrdinary():
		return fmt.Sprintf("%q in database %d", key.Name(), k.Database.Number())
	default:
		return fmt.Sprintf("%q", key.Name())
	}
}
