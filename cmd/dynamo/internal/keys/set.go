package keys

import (
	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// newSet returns the command dynamo set.
func newSet() *cobra.Command {
	return group(&cobra.Command{
		Use:   "set",
		Short: "Read or change a set of members",
		Long: `Many clients can change a set at the same time. A member that is added and
removed at the same time stays. To store a value, as Redis' SET does, use
'dynamo put'.

` + lifetimeHelp,
		Example: `  dynamo set add basket tea milk
  dynamo set get basket`,
	}, "To store a value: dynamo put KEY VALUE. To add to a set: dynamo set add KEY MEMBER.",
		newSetGet(), newSetAdd(), newSetRemove(), newChange("set", setsPath, `{"add":["bread"],"remove":["milk"]}`))
}

func newSetGet() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "get KEY [MEMBER]",
		Short: "Print the members of a set, or check for one",
		Long: `Print the members of a set in order, one per line, or only MEMBER. A member that
is not plain text is printed in double quotes, so scripts should read --json.

If the set or MEMBER is not found, the exit code is 1. A set without members
does not exist.`,
		Example: `  dynamo set get basket
  dynamo set get basket tea > /dev/null && echo 'there is tea'
  dynamo set get basket --json | jq '.members | length'`,
		Args: cli.Arguments(1, 2),
	}
	jsonUsage := `print {"context","members","expires"}; members that are not UTF-8 are in "members_base64"`
	return reader(cmd, setsPath, jsonUsage, func(q *request, t *typedJSON, member string) error {
		if !t.keep(member) {
			return cli.Exitf(cli.ExitNotFound, "the set has no member %q", member)
		}
		return q.printTyped(cmd, t)
	})
}

func newSetAdd() *cobra.Command {
	return listChanger(&cobra.Command{
		Use:   "add KEY MEMBER...",
		Short: "Add members to a set",
		Long:  "Add members to a set in one step. It is not an error if the set has them.",
		Example: `  dynamo set add basket tea milk
  dynamo set add online ada --ttl 5m`,
	}, setsPath, "add")
}

func newSetRemove() *cobra.Command {
	return listChanger(&cobra.Command{
		Use:     "remove KEY MEMBER...",
		Short:   "Remove members from a set",
		Long:    "Remove members from a set in one step. It is not an error if they are not in it.",
		Example: "  dynamo set remove basket milk",
	}, setsPath, "remove")
}
