package checkredis

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/ops/jsonl"
	"github.com/dynamo-kv/dynamo/internal/server/redis"
	"github.com/dynamo-kv/dynamo/internal/server/redis/monitor"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command { return []*cobra.Command{newCheck()} }

func newCheck() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check-redis [FILE]",
		Short: "Check whether an application can move from Redis",
		Long: `Read the MONITOR output of your Redis or Valkey server from a file or from
standard input. For each of its databases, report which database and settings
the application needs here, and which of its commands would be refused. The
command needs no cluster, and shows no keys or values. It judges database 0 as a
new cluster has it, with guarded keys.

Record while the application starts, because libraries load their scripts then,
and include rare work such as clearing the cache. MONITOR slows Redis down, and
omits administrative commands such as CONFIG. The file may be compressed with
gzip or be in UTF-16, and its lines may have a prefix. An interrupt ends the
input, and prints the result so far.

The exit code is 1 if the best database would still refuse a command.`,
		Example: `  timeout 60 redis-cli monitor >monitor.txt; dynamo check-redis monitor.txt
  redis-cli monitor | head -n 100000 | dynamo check-redis --json`,
		Args: cli.Arguments(0, 1),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON, with the refusals of each database")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := checkInput(cmd, args)
		if err != nil {
			return cli.Exit(cli.ExitUsage, err)
		}
		if err := cli.PrintResult(cmd, asJSON, r, r.text()); err != nil || r.Refused == 0 {
			return err
		}
		return cli.Exitf(cli.ExitRefused, "%s would be refused", cli.Plural(r.Refused, "command"))
	}
	return cmd
}

func checkInput(cmd *cobra.Command, args []string) (*report, error) {
	if len(args) == 0 && cli.IsTerminal(cmd.InOrStdin()) {
		return nil, errors.New("name a file with the output of 'redis-cli monitor', or pipe that output into this command")
	}
	if len(args) == 0 || args[0] == "-" {
		return check(cmd.Context(), cmd.InOrStdin())
	}
	file, err := os.Open(args[0])
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return check(cmd.Context(), file)
}

// check reads the input until it ends, or ctx does.
func check(ctx context.Context, input io.Reader) (*report, error) {
	from, to := io.Pipe() // a read of standard input cannot be interrupted
	defer func() { _ = from.Close() }()
	defer context.AfterFunc(ctx, func() { _ = to.Close() })()
	go func() {
		_, err := io.Copy(to, input)
		to.CloseWithError(err)
	}()
	text, err := jsonl.OpenText(from)
	if err != nil {
		return nil, err
	}
	checker := redis.NewChecker() //nolint:contextcheck // it only reads the command tables, and sends no request
	unreadable, err := monitor.Read(text, checker.Add)
	switch {
	case err != nil && !errors.Is(err, io.ErrUnexpectedEOF): // an interrupt of 'redis-cli monitor | gzip' cuts the file off
		return nil, err
	case len(checker.Usages()) == 0:
		return nil, errors.New(`the input has no commands; 'redis-cli monitor' prints lines such as: 1767225600.123456 [0 10.0.0.7:51234] "GET" "k"`)
	}
	return newReport(checker.Usages(), unreadable), nil
}
