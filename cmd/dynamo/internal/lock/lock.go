package lock

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/store"
)

// connectTimeout limits the wait for the first node.
const connectTimeout = 5 * time.Second

// Commands returns the commands of this package.
func Commands() []*cobra.Command { return []*cobra.Command{newLock()} }

// locker has the flags of dynamo lock.
type locker struct {
	addr      string
	node      remote.Node
	ttl, wait time.Duration
	database  int
}

func newLock() *cobra.Command {
	var l locker
	cmd := &cobra.Command{
		Use:   "lock NAME -- COMMAND [ARGUMENT...]",
		Short: "Run a command while holding a lock",
		Long: `Wait for the lock NAME, and run COMMAND. The lock is a guarded (linearizable)
key with a TTL. It is renewed automatically while the command runs, and released
when the command exits. The command receives the fencing token in
DYNAMO_LOCK_TOKEN. Signals are passed on to the command.

If the lock cannot be renewed, the command and its children get SIGTERM, and
SIGKILL before the lock can expire. Children that outlive the command are
stopped in the same way. On Windows they are killed at once.

The exit code is that of the command, or 128 plus the signal that killed it.
It is 9 if somebody else holds the lock at the end of --wait, 11 if the lock was
lost, 126 if the command cannot be run, and 127 if it is not found.`,
		Example: `  dynamo lock migration -- ./migrate.sh --all
  dynamo lock nightly-job --wait 0s -- ./report.sh
  dynamo lock printer --ttl 1m -- sh -c 'print-all --token $DYNAMO_LOCK_TOKEN'`,
		Args: func(cmd *cobra.Command, args []string) error {
			return cli.Usage(cmd, cli.Require(cmd.ArgsLenAtDash() == 1 && len(args) > 1, "lock needs one name, then --, and a command: %s", cmd.Use))
		},
		RunE: func(cmd *cobra.Command, args []string) error { return l.run(cmd, args[0], args[1:]) },

		DisableFlagsInUseLine: true, // those at the end would be the command's
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.DurationVar(&l.ttl, "ttl", store.DefaultLockTTL, "the lock expires this long after its last renewal; at least 1s")
	f.DurationVar(&l.wait, "wait", 0, "give up after this time; 0s tries once (default: no limit)")
	f.IntVar(&l.database, "db", int(kvstore.DefaultDatabase.Number()), "the database of the lock, 0 to 15")
	f.StringVar(&l.addr, "addr", remote.AddrFromEnv(), remote.AddrUsage)
	l.node.Access.Register(cmd)
	return cmd
}

func (l *locker) run(cmd *cobra.Command, name string, command []string) error {
	if err := cmp.Or(
		cli.Require(name != "" && len(name) <= id.MaxKeyBytes, "the name has %d bytes; it must have 1 to %d", len(name), id.MaxKeyBytes),
		cli.Between("ttl", l.ttl, store.MinLockTTL, contract.MaxTTL),
		cli.Require(l.wait >= 0, "wait is %v; it must not be negative", l.wait),
		checkDatabase(l.database),
	); err != nil {
		return cli.Usage(cmd, err)
	}
	job, err := newJob(command) // a wrong name shows before the wait
	if err != nil {
		return err
	}
	c, err := l.connect(cmd.Context())
	if err != nil {
		return err
	}
	defer c.Close()
	lock, err := l.acquire(cmd, c.Guarded(name, client.WithTTL(l.ttl), client.WithDatabase(l.database)))
	if err != nil {
		return failure(cmd.Context(), name, err)
	}
	result := job.run(cmd.Context(), lock)
	switch err := lock.Unlock(); {
	case errors.Is(err, client.ErrLockLost):
		return cli.Exitf(cli.ExitLockLost, "the lock %q was lost while the command ran: %s", name, detailOf(err))
	case err != nil:
		cmd.PrintErrf("dynamo: warning: the lock %q may not be released, and expires within %v: %s\n", name, l.ttl, detailOf(err))
	}
	return result
}

// connect returns a client of the whole cluster, so that the lock outlives the nodes at --addr.
func (l *locker) connect(ctx context.Context) (_ *client.Client, err error) {
	if l.node.Addrs, err = l.node.Access.ParseAddrs(l.addr); err != nil {
		return nil, cli.Exit(cli.ExitUsage, err)
	}
	o, err := l.node.Access.Options()
	if err != nil {
		return nil, cli.Exit(cli.ExitUsage, err)
	}
	if _, err := l.node.Choose(ctx, o); err != nil { // the client would try wrong addresses until its timeout
		return nil, err
	}
	config := client.DefaultConfig()
	config.User, config.Secret = o.User.Name, o.User.Secret
	if o.TLS != nil {
		config.Dial = o.TLS.Dial
	}
	limited, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	c, err := client.New(limited, l.node.Addrs, config)
	if errors.Is(err, client.ErrTimeout) {
		return nil, &cli.Error{
			Code: cli.ExitUnreachable, Err: errors.New(detailOf(err)),
			Hint: "Give the address of a node with --addr. If the nodes use TLS, set --tls-ca to their certificate authority.",
		}
	}
	if err != nil {
		return nil, failure(ctx, "", err)
	}
	return c, nil
}

// acquire takes the lock, within the time of --wait if that is set.
func (l *locker) acquire(cmd *cobra.Command, key *client.Guarded) (*client.Lock, error) {
	ctx := cmd.Context()
	switch {
	case l.wait > 0:
		limited, cancel := context.WithTimeout(ctx, l.wait)
		defer cancel()
		return key.Lock(limited)
	case cmd.Flags().Changed("wait"):
		return key.TryLock(ctx)
	}
	lock, err := key.TryLock(ctx)
	if ctx.Err() != nil || !errors.Is(err, client.ErrLocked) && !client.IsTemporary(err) {
		return lock, err
	}
	if cli.IsTerminal(cmd.ErrOrStderr()) {
		cmd.PrintErrf("Waiting for the lock: %s\n", detailOf(err))
	}
	return key.Lock(ctx)
}

// failure returns the error of a command that has not got its lock.
func failure(ctx context.Context, name string, err error) error {
	switch {
	case ctx.Err() != nil:
		return errInterrupted()
	case errors.Is(err, client.ErrLocked):
		return cli.Exitf(cli.ExitCondition, "cannot take the lock %q: %s", name, detailOf(err))
	case errors.Is(err, client.ErrUnauthenticated):
		return &cli.Error{Code: cli.ExitUsage, Err: errors.New(detailOf(err)), Hint: "Set --credentials-file, or DYNAMO_CREDENTIALS to NAME:SECRET."}
	case errors.Is(err, client.ErrForbidden), errors.Is(err, client.ErrInvalidConfig), errors.Is(err, client.ErrWrongType):
		return cli.Exit(cli.ExitUsage, errors.New(detailOf(err)))
	}
	return cli.Exitf(cli.ExitNotDone, "cannot take the lock %q: %s", name, detailOf(err))
}

func errInterrupted() error {
	return cli.Exitf(cli.ExitNotDone, "interrupted; the command has not run")
}

// detailOf returns the text of an error of the client, without its operation.
func detailOf(err error) string {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return cmp.Or(e.Detail, e.Kind.Error())
	}
	return err.Error()
}

func checkDatabase(number int) error {
	_, err := kvstore.GuardedDatabase(number)
	return err
}
