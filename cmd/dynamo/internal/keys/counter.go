package keys

import (
	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// newCounter returns the command dynamo counter.
func newCounter() *cobra.Command {
	return group(&cobra.Command{
		Use:   "counter",
		Short: "Read a counter, or add to it",
		Long: `A counter is a number to which many clients can add at the same time. Every
addition counts, but two clients can get the same result. A counter is also a
value, so you can set it with 'dynamo put'.

` + lifetimeHelp,
		Example: `  dynamo counter add visits
  dynamo counter get visits`,
	}, "To read a counter: dynamo counter get KEY. To change it: dynamo counter add KEY NUMBER.", newCounterGet(), newCounterAdd())
}

func newCounterGet() *cobra.Command {
	return reader(&cobra.Command{
		Use:     "get KEY",
		Short:   "Print the value of a counter",
		Long:    "Print the value of a counter. If the key is not found, the exit code is 1.",
		Example: "  dynamo counter get visits",
		Args:    cli.Arguments(1, 1),
	}, countersPath, `print {"context","value","expires"}`, nil)
}

func newCounterAdd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add KEY [NUMBER]",
		Short: "Add to a counter, and print the result",
		Long: `Add NUMBER, or 1, to a counter, and print the result. A counter begins at 0.

With --window, concurrent additions get different results within one healthy
datacentre. With --guarded they always do; read that key with
'dynamo get --guarded'.

After exit code 5 the addition may have counted. Do not retry it: it can count
twice, even with the same --idempotency-key.`,
		Example: `  dynamo counter add visits
  dynamo counter add stock -5
  dynamo counter add rate/ada --window 1m
  dynamo counter add invoices --guarded`,
		Args: cli.Arguments(1, 2),
	}
	var q request
	q.registerGuarded(cmd)
	cmd.Flags().BoolVar(&q.ifExists, "if-exists", false, "with --guarded: only if the key exists")
	cmd.Flags().String("window", "", `for a rate limit: the time to live of a counter that has none, such as 1m; --json prints the remainder in "ttl_ms"`)
	return q.changer(cmd, countersPath, func(args []string) ([]byte, error) {
		n, err := amountIn(cmd, args)
		return encode("add", n), err
	})
}
