package keys

import (
	"encoding/base64"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// newMap returns the command dynamo map.
func newMap() *cobra.Command {
	return group(&cobra.Command{
		Use:   "map",
		Short: "Read or change a map of fields",
		Long: `A map has fields with values, like a Redis hash. Many clients can change it at
the same time: the later of two puts to a field wins, and all additions count.

` + lifetimeHelp,
		Example: `  dynamo map put user/7 name Ada
  dynamo map get user/7`,
	}, "To read a map: dynamo map get KEY. To change it: dynamo map put KEY FIELD VALUE.",
		newMapGet(), newMapPut(), newMapAdd(), newMapRemove(),
		newChange("map", mapsPath, `{"put":{"name":"Ada"},"add":{"visits":1},"remove":["old"]}`))
}

func newMapGet() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "get KEY [FIELD]",
		Short: "Print the fields of a map, or the value of one",
		Long: `Print a line for each field, with a tab between its name and its value. A name
or value that is not plain text is printed in double quotes, so scripts should
read --json. With FIELD, print only its value, unchanged, as 'dynamo get' does.

If the map or FIELD is not found, the exit code is 1. A map without fields does
not exist.`,
		Example: `  dynamo map get user/7
  dynamo map get user/7 photo > photo.jpg
  dynamo map get user/7 --json | jq .fields`,
		Args: cli.Arguments(1, 2),
	}
	jsonUsage := `print {"context","fields","expires"}; fields whose name or value is not UTF-8 are in "fields_base64"`
	return reader(cmd, mapsPath, jsonUsage, func(q *request, t *typedJSON, field string) error {
		switch {
		case !t.keep(field):
			return cli.Exitf(cli.ExitNotFound, "the map has no field %q", field)
		case q.JSON:
			return cli.PrintJSON(cmd, t)
		}
		return printValue(cmd, []byte(t.fields()[field]))
	})
}

func newMapPut() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "put KEY FIELD [VALUE|-]",
		Short: "Store a value in a field of a map",
		Long: `Store a value in a field. Without VALUE, or with -, read the value from standard
input. With --file, read it from a file. For several fields in one step, use
'dynamo map change'.

The node's limit for values applies to the whole change, encoded as JSON. A
value that is not UTF-8 is sent in base64, which makes it a third larger.`,
		Example: `  dynamo map put user/7 name Ada
  dynamo map put user/7 photo --file photo.jpg
  dynamo map put session/9f2c theme dark --ttl 30m`,
		Args: cli.Arguments(2, 3),
	}
	changer(cmd, mapsPath, func(args []string) ([]byte, error) {
		value, err := valueFrom(cmd, "VALUE", args[1:], file)
		return encodePut(args[0], value), err
	})
	cmd.Flags().StringVar(&file, "file", "", "read the value from this file")
	return cmd
}

// encodePut returns the shortest body that puts a field, because the limit for values applies to the body.
func encodePut(field string, value []byte) []byte {
	body := encode("put_base64", map[string][]byte{base64.StdEncoding.EncodeToString([]byte(field)): value})
	if utf8.ValidString(field) && utf8.Valid(value) {
		if text := encode("put", map[string]string{field: string(value)}); len(text) < len(body) {
			return text
		}
	}
	return body
}

func newMapAdd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add KEY FIELD [NUMBER]",
		Short: "Add to the number in a field, and print the result",
		Long: `Add NUMBER, or 1, to the number in a field, and print the result. It begins at
0. Do not retry after exit code 5, because the addition can count twice.`,
		Example: `  dynamo map add cart/7 tea 2
  dynamo map add cart/7 tea -1`,
		Args: cli.Arguments(2, 3),
	}
	return changer(cmd, mapsPath, func(args []string) ([]byte, error) {
		n, err := amountIn(cmd, args[1:])
		return encode("add_base64", map[string]int64{base64.StdEncoding.EncodeToString([]byte(args[0])): n}), err
	})
}

func newMapRemove() *cobra.Command {
	return listChanger(&cobra.Command{
		Use:     "remove KEY FIELD...",
		Short:   "Remove fields from a map",
		Long:    "Remove fields from a map in one step. It is not an error if they are not in it.",
		Example: "  dynamo map remove user/7 photo",
	}, mapsPath, "remove")
}
