package benchmark

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/ops/enginebench"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// The limits of an engine benchmark.
const (
	maxEngineKeys = 100_000_000
	maxLoadLength = time.Hour
)

// engineBench has the flags of dynamo bench engines.
type engineBench struct {
	options  enginebench.Options
	engines  []string
	dir      string
	progress string
	asJSON   bool
	alone    string // what this child process does; empty in the parent
}

// The tasks of a child process, which uses one engine.
const (
	aloneMeasure = "measure" // then waits until it is killed
	aloneReopen  = "reopen"
)

// newBenchEngines returns the command dynamo bench engines.
func newBenchEngines() *cobra.Command {
	var b engineBench
	cmd := &cobra.Command{
		Use:   "engines [--dir DIR] [--engine NAME,...]",
		Short: "Compare the storage engines",
		Long: `Compare the storage engines without a cluster: synced and unsynced puts, gets
and scans, the CPU time per operation, the time to open a store after a kill,
and memory and disk usage.

Set --dir to the disk that the nodes will use, because synced puts depend mostly
on the disk. Each engine runs in its own process and directory, which are
removed afterwards. The keys are written first. Then each load runs for
--duration, so all engines take about the same time.

docs/storage.md explains the table and recommends engines.`,
		Example: `  dynamo bench engines
  dynamo bench engines --dir /var/lib/dynamo --engine pebble,lss --keys 1000000
  dynamo bench engines --value-size 100 --duration 10s --json`,
		Args: cli.Arguments(0, 0),
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&b.dir, "dir", os.TempDir(), "existing directory, in which each engine gets its own subdirectory")
	f.StringSliceVar(&b.engines, "engine", enginebench.Names(), "engines to measure, separated by commas")
	f.Uint64Var(&b.options.Keys, "keys", 100_000, "number of keys")
	f.IntVar(&b.options.ValueBytes, "value-size", 1024, "size of each value, in bytes")
	cli.AllowUnits(f.Lookup("value-size"))
	f.DurationVar(&b.options.Length, "duration", 3*time.Second, "duration of each of the seven loads, for each engine")
	f.BoolVar(&b.asJSON, "json", false, "print one JSON object instead of a table")
	f.StringVar(&b.progress, "progress", "auto", "progress on standard error: auto (only on a terminal), lines or off")
	f.StringVar(&b.alone, "alone", "", "")
	_ = f.MarkHidden("alone") // fails only for an unknown flag
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return b.run(cmd) }
	return cmd
}

// check checks the flags.
func (b *engineBench) check(cmd *cobra.Command) error {
	names := strings.Join(enginebench.Names(), ", ")
	err := cmp.Or(
		cli.Require(len(b.engines) > 0, "there is no engine; name one of %s", names),
		cli.Between("keys", b.options.Keys, 1, maxEngineKeys),
		cli.Between("value-size", b.options.ValueBytes, 0, maxBenchValue),
		cli.Between("duration", b.options.Length, time.Millisecond, maxLoadLength),
		checkProgress(b.progress),
	)
	for _, e := range b.engines {
		err = cmp.Or(err, cli.Require(slices.Contains(enginebench.Names(), e), "engine is %q; it must be one of %s", e, names))
	}
	return cli.Usage(cmd, err)
}

func (b *engineBench) run(cmd *cobra.Command) error {
	for i, name := range b.engines {
		b.engines[i] = engines.Canonical(name)
	}
	if err := b.check(cmd); err != nil {
		return err
	}
	if b.alone != "" {
		return b.runAlone(cmd)
	}
	dir, err := os.MkdirTemp(b.dir, "dynamo-engines-")
	if err != nil {
		return cli.Exitf(cli.ExitUsage, "create a directory for the engines: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // a directory that remains has a name that explains it
	p := cli.FlaggedProgress(cmd.ErrOrStderr(), b.progress)
	defer p.End()
	var reports []enginebench.Report
	for _, engine := range b.engines {
		r, err := b.measure(cmd.Context(), engine, filepath.Join(dir, engine), p)
		if err != nil {
			return interruptedOr(cmd.Context(), cli.ExitNode, fmt.Errorf("%s: %w", engine, err))
		}
		reports = append(reports, r)
	}
	p.End()
	return cli.PrintResult(cmd, b.asJSON, map[string][]enginebench.Report{"engines": reports}, enginebench.Table(reports))
}

// measure measures one engine in child processes.
func (b *engineBench) measure(ctx context.Context, engine, dir string, p *cli.Progress) (r enginebench.Report, err error) {
	if err := b.child(ctx, aloneMeasure, engine, dir, p, &r); err != nil {
		return r, err
	}
	if enginebench.Durable(engine) {
		r.Open = new(enginebench.Opened)
		err = b.child(ctx, aloneReopen, engine, dir, p, r.Open)
	}
	return r, errors.Join(err, os.RemoveAll(dir))
}

// childMessage is a line that a child process prints. It has either the current stage or
// the result.
type childMessage struct {
	Stage string          `json:"stage,omitempty"`
	Found json.RawMessage `json:"found,omitempty"`
}

// child runs a task of one engine in a child process, stores the result in found, and kills
// the process.
func (b *engineBench) child(ctx context.Context, what, engine, dir string, p *cli.Progress, found any) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	var stderr strings.Builder
	child := exec.CommandContext(ctx, program, "bench", "engines", "--alone", what, "--engine", engine, "--dir", dir,
		"--keys", fmt.Sprint(b.options.Keys), "--value-size", fmt.Sprint(b.options.ValueBytes), "--duration", b.options.Length.String())
	child.Stderr = &stderr
	stdin, err := child.StdinPipe() // closing it tells the child that this process has ended
	if err != nil {
		return err
	}
	stdout, err := child.StdoutPipe()
	if err != nil {
		return err
	}
	if err := child.Start(); err != nil {
		return err
	}
	got, err := listen(stdout, func(stage string) { p.Show(0, engine+": "+stage) })
	_ = child.Process.Kill() // like a crash, so that the next process recovers the store
	_, _ = child.Process.Wait()
	_ = stdin.Close()
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted")
	case err != nil:
		return fmt.Errorf("child process: %w", err)
	case got == nil:
		return errors.New(strings.TrimPrefix(strings.TrimSpace(stderr.String()), "dynamo: "))
	}
	return json.Unmarshal(got, found)
}

// listen reads the messages of a child until it gets the result. It returns nil if the
// child ends without one.
func listen(from io.Reader, stage func(string)) (found []byte, err error) {
	lines := bufio.NewScanner(from)
	for lines.Scan() {
		var s childMessage
		if err := json.Unmarshal(lines.Bytes(), &s); err != nil {
			return nil, err
		}
		if s.Found != nil {
			return s.Found, nil
		}
		stage(s.Stage)
	}
	return nil, lines.Err()
}

// runAlone runs the task of a child process.
func (b *engineBench) runAlone(cmd *cobra.Command) error {
	o := b.options
	o.Engine, o.Dir = b.engines[0], b.dir
	send := json.NewEncoder(cmd.OutOrStdout()).Encode
	foundIt := func(v any) error { return send(map[string]any{"found": v}) }
	if b.alone == aloneReopen {
		_ = send(childMessage{Stage: "opening"}) // if the parent has gone, sending the result fails
		opened, err := enginebench.Reopen(o)
		if err != nil {
			return cli.Exitf(cli.ExitNode, "open the store after the kill: %w", err)
		}
		return foundIt(opened)
	}
	r, closer, err := enginebench.Measure(cmd.Context(), o, func(stage string) { _ = send(childMessage{Stage: stage}) })
	if err != nil {
		return cli.Exit(cli.ExitNode, err)
	}
	if err := foundIt(r); err != nil {
		return errors.Join(err, closer())
	}
	_, _ = io.Copy(io.Discard, cmd.InOrStdin()) // until this process is killed or the parent has gone
	return closer()
}
