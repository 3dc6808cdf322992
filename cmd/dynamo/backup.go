package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/backup"
	"github.com/dynamo-kv/dynamo/internal/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// stdStream is the name of standard input and output in place of a file.
const stdStream = "-"

// files is the value of a flag that can be repeated. Unlike a list it keeps commas in names.
type files []string

func (f *files) String() string { return strings.Join(*f, " ") }

func (f *files) Set(name string) error {
	*f = append(*f, name)
	return nil
}

// Type returns the name of the type in the help.
func (f *files) Type() string { return "file" }

// newBackup returns the command dynamo backup.
func newBackup() *cobra.Command {
	var q request
	var since files
	var check bool
	cmd := &cobra.Command{
		Use:   "backup FILE|- | --check FILE...",
		Short: "Copy all data of the cluster into a file",
		Long: `Copy all data of the cluster into a file, while clients continue. Each key is
read from a quorum, with all siblings and their times. With - the backup goes to
standard output.

If the command is interrupted, run it again to continue.

With --since the backup has only what has changed since an earlier one. Name
that one, and all that it is based on, in the order in which they were made.

--check reads backups completely, without a cluster, and checks that each is
based on the one before.`,
		Example: `  dynamo backup full.bak --addr 10.0.0.1:7171
  dynamo backup monday.bak --since full.bak
  dynamo backup tuesday.bak --since full.bak --since monday.bak
  dynamo backup --check full.bak monday.bak tuesday.bak
  dynamo backup - | ssh store 'umask 077; cat > full.bak'`,
		Args: arguments(1, backup.MaxFiles),
	}
	q.registerAddr(cmd, "print a description of the backup as JSON")
	cmd.Flags().Var(&since, "since", "earlier backup; can be repeated")
	cmd.Flags().BoolVar(&check, "check", false, "check files")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case slices.Contains(slices.Concat(args, since), ""):
			return usagef(cmd, "the name of a file is empty")
		case check && len(since) > 0:
			return usagef(cmd, "--check and --since cannot be used together; name all files after --check")
		case check:
			return q.checkBackups(cmd, args)
		case len(args) > 1:
			return usagef(cmd, "there are %d files; name one for the backup, and earlier ones with --since", len(args))
		case args[0] == stdStream && isTerminal(cmd.OutOrStdout()):
			return usagef(cmd, "standard output is a terminal; name a file, or redirect the output")
		}
		return q.takeBackup(cmd, args[0], since)
	}
	return cmd
}

// takeBackup makes a backup.
func (q *request) takeBackup(cmd *cobra.Command, path string, since []string) error {
	p := &sharedProgress{progress: newProgress(cmd.ErrOrStderr())}
	defer p.end()
	st, nodes, err := q.nodes(cmd.Context(), p)
	if err != nil {
		return err
	}
	defer nodes.Close()
	o := &backup.TakeOptions{Nodes: nodes, Status: st, Path: path, Since: since, Progress: p.ofBackup}
	var info backup.Info
	take := func() (err error) {
		info, err = backup.Take(cmd.Context(), o)
		return err
	}
	if path == stdStream {
		o.Path, o.Out = "", cmd.OutOrStdout()
		err = printSecret(cmd, take)
	} else {
		err = take()
	}
	p.end()
	if err != nil {
		return q.transferError(err, "run the same command again to continue")
	}
	if path == stdStream { // which has the backup
		cmd.SetOut(cmd.ErrOrStderr())
		info.File = "standard output"
	}
	if q.json {
		return printJSON(cmd, &info)
	}
	return printf(cmd, "%s\n", infoText(&info))
}

// infoText describes a complete backup.
func infoText(i *backup.Info) string {
	keys, id := plural(int(i.Keys), "key"), i.ID
	if i.Since != "" {
		keys = fmt.Sprintf("%s changed, %d gone", keys, i.Gone)
		id += ", based on " + i.Since
	}
	return fmt.Sprintf("%s: %s, %s, read from %s to %s\n  cluster %s, backup %s", i.File, keys, storage.Size(uint64(i.Bytes)),
		i.Began.Format(time.RFC3339), i.Ended.Format(time.RFC3339), i.Cluster, id)
}

// checkBackups checks files.
func (q *request) checkBackups(cmd *cobra.Command, paths []string) error {
	p := newProgress(cmd.ErrOrStderr())
	p.begin("checking")
	report, err := backup.Check(cmd.Context(), paths, func(done, total int64) {
		if p.due() {
			p.show(shareOf(done, total), fmt.Sprintf("checking: %s of %s", storage.Size(uint64(done)), storage.Size(uint64(total))))
		}
	})
	p.end()
	switch {
	case errors.Is(err, context.Canceled):
		return exitf(exitNotDone, "interrupted")
	case errors.Is(err, os.ErrNotExist), errors.Is(err, os.ErrPermission):
		return exitf(exitUsage, "%w", err)
	case err != nil:
		return exitf(exitDamaged, "%w", err)
	case q.json:
		err = printJSON(cmd, report)
	default:
		for i := range report.Files {
			err = errors.Join(err, printf(cmd, "%s\n", infoText(&report.Files[i])))
		}
		err = errors.Join(err, printf(cmd, "%s", damageList(&report.Damages)))
	}
	if n := len(report.Damage) + report.MoreDamage; err == nil && n > 0 {
		return exitf(exitDamaged, "%s damaged", plural(n, "part"))
	}
	return err
}

// damageList returns a line for each damaged part.
func damageList(s *backup.Damages) string {
	var b strings.Builder
	for i, d := range s.Damage {
		if i == maxShown {
			fmt.Fprintf(&b, "and %d more; --json lists up to %d\n", len(s.Damage)+s.MoreDamage-maxShown, backup.MaxDamage)
			break
		}
		fmt.Fprintf(&b, "%s: %s at %d: %s\n", d.File, storage.Size(uint64(d.Bytes)), d.Offset, d.Why)
	}
	return b.String()
}

// nodes asks the node at --addr for the others.
func (q *request) nodes(ctx context.Context, p *sharedProgress) (*nodestatus.Status, *backup.Nodes, error) {
	var st nodestatus.Status
	a, err := q.do(ctx, http.MethodGet, &url.URL{Scheme: "http", Host: q.addr, Path: "/v1/status"}, nil)
	if err == nil {
		err = q.decode(a, &st)
	}
	if err != nil {
		return nil, nil, err
	}
	secure, err := q.tls.client()
	if err != nil {
		return nil, nil, exitf(exitUsage, "%w", err)
	}
	user, err := q.login.credentials()
	if err != nil {
		return nil, nil, exitf(exitUsage, "%w", err)
	}
	return &st, backup.NewNodes(&st, q.addr, nodehttp.Options{TLS: secure, User: user}, p.say), nil
}

// transferError returns the error of a backup or a restoration with its exit code.
func (q *request) transferError(err error, hint string) error {
	switch {
	case errors.Is(err, backup.ErrInvalid):
		return exitf(exitUsage, "%w", err)
	case errors.Is(err, context.Canceled):
		return exitf(exitNotDone, "interrupted; %s", hint)
	}
	return exitf(exitNotDone, "%w; %s", err, hint)
}

// sharedProgress is a progress for several goroutines.
type sharedProgress struct {
	mu sync.Mutex // guards the fields below
	*progress
	first float64 // share of the part that was done when it began
}

func (p *sharedProgress) say(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.progress.say(line)
}

func (p *sharedProgress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.progress.end()
}

// ofBackup shows the progress of a backup. It is called often.
func (p *sharedProgress) ofBackup(q backup.Progress) {
	part := "reading"
	if q.Resuming {
		part = "checking the interrupted backup"
	}
	p.update(part, shareOf(int64(q.Partitions), int64(q.TotalPartitions)), func() string {
		return fmt.Sprintf("%d of %d partitions, %s, %s", q.Partitions, q.TotalPartitions, plural(int(q.Keys), "key"), storage.Size(uint64(q.Bytes)))
	})
}

// update shows how far a part is, with the time that is left if the share is known.
func (p *sharedProgress) update(part string, share float64, text func() string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.part != part {
		p.begin(part)
		p.first = share
	}
	if !p.due() {
		return
	}
	line := part + ": " + text()
	if share > p.first {
		line = fmt.Sprintf("%s: %.0f %%, %s, %v left", part, 100*share, text(), p.left(p.first, share))
	}
	p.show(share, line)
}
