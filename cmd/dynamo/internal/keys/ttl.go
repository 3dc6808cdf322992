package keys

import (
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// newTTL returns the command dynamo ttl.
func newTTL() *cobra.Command {
	return group(&cobra.Command{
		Use:   "ttl",
		Short: "Read, set or remove the time to live of a key",
		Long: `Read, set or remove the time to live (TTL) of a value, counter, set, map or
guarded key. The content stays as it is. If the key is not found, the exit code
is 1.

Changing the TTL of a guarded key gives the key a new version, and does not
check who has written the key. To renew a lock, use 'dynamo put --if-version'.`,
		Example: `  dynamo ttl set session/7 30m
  dynamo ttl get session/7`,
	}, "To read the time to live: dynamo ttl get KEY. To change it: dynamo ttl set KEY 30m.", newTTLGet(), newTTLSet(), newTTLRemove())
}

func newTTLGet() *cobra.Command {
	var q request
	cmd := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the time until a key expires",
		Long: `Print the time until a key expires, such as 29m58.5s, or "never". If the key is
not found, the exit code is 1.`,
		Example: `  dynamo ttl get session/7
  dynamo ttl get lock --guarded --json | jq .ttl_ms`,
		Args: cli.Arguments(1, 1),
	}
	q.register(cmd, `print {"expires","ttl_ms"}, or {} if the key never expires`)
	q.registerGuarded(cmd)
	registerRead(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a, err := q.sendTTL(cmd, http.MethodGet, args[0])
		if err != nil {
			return err
		}
		var left struct {
			Millis *int64 `json:"ttl_ms"`
		}
		if err := q.Decode(a, &left); err != nil {
			return err
		}
		return q.Print(cmd, a, func(bool) string {
			if left.Millis == nil {
				return "never\n"
			}
			return (time.Duration(*left.Millis) * time.Millisecond).String() + "\n"
		})
	}
	return cmd
}

func newTTLSet() *cobra.Command {
	cmd := ttlChanger(&cobra.Command{
		Use:   "set KEY [TTL]",
		Short: "Make a key expire",
		Long: `Make a key expire after TTL, such as 90s, 30m, 12h or 7d, or at the time of
--expires. If the key is not found, the exit code is 1.`,
		Example: `  dynamo ttl set session/7 30m
  dynamo ttl set offer --expires 2030-01-31T10:00:00Z
  dynamo ttl set seat 10m --guarded`,
		Args: func(cmd *cobra.Command, args []string) error {
			given := cmd.Flags().Changed("ttl") || cmd.Flags().Changed("expires")
			switch {
			case len(args) == 1 && !given:
				return cli.Usagef(cmd, "the time is missing; add a TTL such as 30m, or --expires")
			case len(args) == 2 && given:
				return cli.Usagef(cmd, "TTL, --ttl and --expires are mutually exclusive; use one of them")
			case len(args) == 2:
				return cmd.Flags().Set("ttl", args[1])
			}
			return cli.Arguments(1, 2)(cmd, args)
		},
	}, http.MethodPut)
	registerLifetime(cmd, "key")
	return cmd
}

func newTTLRemove() *cobra.Command {
	return ttlChanger(&cobra.Command{
		Use:     "remove KEY",
		Short:   "Keep a key from expiring",
		Long:    "Keep a key from expiring. If it is not found, the exit code is 1.",
		Example: "  dynamo ttl remove session/7",
		Args:    cli.Arguments(1, 1),
	}, http.MethodDelete)
}

// ttlChanger completes a command that sets or removes a TTL.
func ttlChanger(cmd *cobra.Command, method string) *cobra.Command {
	var q request
	q.register(cmd, `print {"context"}, or with --guarded {}`)
	q.registerGuarded(cmd)
	registerWrite(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a, err := q.sendTTL(cmd, method, args[0])
		if err != nil {
			return err
		}
		return cli.PrintResult(cmd, q.JSON, typedJSON{Context: a.Header.Get("Dynamo-Context")}, "")
	}
	return cmd
}

// sendTTL sends a request for the TTL of a key.
func (q *request) sendTTL(cmd *cobra.Command, method, key string) (nodehttp.Answer, error) {
	query := queryOf(cmd)
	if q.guarded { // only this parameter says that the key is a guarded one
		query.Set("db", strconv.Itoa(q.database))
	}
	r := requestOf(cmd, method, ttlPath, key, query)
	a, err := q.send(cmd, r)
	return a, q.explainFailure(cmd, r, a, err)
}
