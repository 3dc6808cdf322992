package keys

import (
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// maxStdin limits the bytes of a value that the command reads. It is one more than the
// limit of any node, so that the node reports the error.
const maxStdin = 16<<20 + 1

// newPut returns the command dynamo put.
func newPut() *cobra.Command {
	var q request
	var file string
	cmd := &cobra.Command{
		Use:   "put KEY [VALUE|-]",
		Short: "Store a value under a key",
		Long: `Store a value under a key. Without VALUE, or with -, read the value from
standard input. With --file, read it from a file.

The value replaces all stored values. With --context it replaces only the values
that the context covers. Use this to resolve siblings from 'dynamo get'.

With --ttl (time to live) or --expires, the value expires, and the key then
reads as deleted. A later put without them stores a value that never expires.

With --guarded the write is linearizable, and prints the new version of the key,
which is a fencing token. --if-missing, --if-exists or --if-version makes it a
compare-and-set: if the condition does not hold, nothing is written, and the
exit code is 9.`,
		Example: `  dynamo put greeting hello
  date | dynamo put now -
  dynamo put session/7 token --ttl 30m
  context=$(dynamo get greeting --json | jq -r .context)
  dynamo put greeting hi --context "$context"
  token=$(dynamo put lock me --guarded --if-missing --ttl 30s)`,
		Args: cli.Arguments(1, 2),
	}
	q.register(cmd, "print the context that covers the new value, or the version, as JSON")
	q.registerGuarded(cmd)
	cmd.Flags().String("context", "", "replace only the values that this context covers")
	registerWrite(cmd)
	q.registerConditions(cmd)
	registerLifetime(cmd, "value")
	cmd.Flags().StringVar(&file, "file", "", "read the value from this file")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		value, err := valueFrom(cmd, "VALUE", args[1:], file)
		if err != nil {
			return err
		}
		return q.write(cmd, http.MethodPut, args[0], value)
	}
	return cmd
}

// valueFrom returns the value from the arguments, a file or standard input. name is that of the argument.
func valueFrom(cmd *cobra.Command, name string, args []string, file string) ([]byte, error) {
	switch {
	case file != "" && len(args) > 0:
		return nil, cli.Usagef(cmd, "%s and --file are mutually exclusive; use one of them", name)
	case file != "":
		return readValueFile(cmd, file)
	case len(args) > 0 && args[0] != "-":
		return []byte(args[0]), nil
	}
	return readInput(cmd)
}

// readInput reads the value from standard input. On a terminal it says that it waits.
func readInput(cmd *cobra.Command) ([]byte, error) {
	if cli.IsTerminal(cmd.InOrStdin()) {
		cmd.PrintErrln("Type the value, and then Ctrl-D on a new line. Ctrl-C stores nothing.")
	}
	value, err := cli.AwaitInput(cmd, readValue)
	switch {
	case cmd.Context().Err() != nil:
		return nil, cli.Exitf(cli.ExitNotDone, "interrupted; nothing was stored")
	case err != nil:
		return nil, cli.Usagef(cmd, "standard input: %v", err)
	}
	return value, nil
}

// readValueFile reads the value from a file.
func readValueFile(cmd *cobra.Command, path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, cli.Usage(cmd, err)
	}
	defer func() { _ = f.Close() }() // after reading only
	value, err := readValue(f)
	return value, cli.Usage(cmd, err)
}

// readValue reads a value of up to maxStdin bytes.
func readValue(r io.Reader) ([]byte, error) {
	value, err := io.ReadAll(io.LimitReader(r, maxStdin))
	if err != nil {
		return nil, fmt.Errorf("read the value: %w", err)
	}
	return value, nil
}
