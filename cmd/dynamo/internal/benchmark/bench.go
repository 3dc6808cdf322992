package benchmark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/keys"
)

// The limits of a benchmark.
const (
	maxBenchKeys    = 1_000_000_000 // keys have twelve digits; in practice the time to write them is the limit
	maxBenchValue   = 16 << 20      // the limit of a node
	maxBenchCallers = 16384         // each caller has a connection, or a slot in a stream
	maxBenchRate    = 1_000_000     // a caller wakes up for each operation
	maxBenchLength  = 24 * time.Hour
	minBenchLength  = 100 * time.Millisecond // one point of the timeline
	maxBenchNodes   = 16
	// peakLength is the duration of the closed loop that measures the peak for a --rate in
	// percent. It is shorter if the run is.
	peakLength = 10 * time.Second
)

// keyPrefix begins all keys of the command. The keys of YCSB and of the jobs have names that an application could have
// chosen too, so they get the name of this program in front. It is the same in each run, because --phase run and --clean
// must find the keys of earlier runs.
const keyPrefix = "dynamo-bench:"

// benchmark has the flags of dynamo bench.
type benchmark struct {
	workload, op, distribution string
	jobName, values            string
	database                   int
	phase, protocol, rate      string
	progress, plot             string
	duration, warmup           time.Duration
	addrs                      []string
	asJSON, timeline, clean    bool
	access                     remote.Access
	self                       selfCluster
	faults                     faults

	// These fields are computed from the flags, and some flags set the load.
	load      bench.Options
	job       *bench.Job       // nil without --job
	rateFixed float64          // operations a second; 0 for a closed loop or a share
	rateShare float64          // share of the peak; 0 for none
	secure    nodehttp.Options // TLS and user
}

const (
	phaseLoad = "load"
	phaseRun  = "run"
	phaseAll  = "all"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command { return []*cobra.Command{newBench()} }

// newBench returns the command dynamo bench.
func newBench() *cobra.Command {
	var b benchmark
	cmd := &cobra.Command{
		Use:   "bench [--self | --addr HOST:PORT,...]",
		Short: "Run a benchmark on a cluster",
		Long: `Write keys, run a workload on them and measure it. --addr names nodes of the
cluster. With --self the command starts its own cluster, with processes on this
machine, and removes it afterwards. It writes and deletes only its own keys,
which begin with dynamo-bench:. They stay in a running cluster for later runs,
unless you use --clean.

Without --rate each caller sends its next request when it has an answer (closed
loop). This measures the highest throughput. With --rate requests are due at
this rate, even if earlier ones are not answered (open loop). Latency is then
measured from when the request was due. --rate 70% first measures the peak in a
closed loop, and then uses 70% of it.

The workloads are those of YCSB: a (half reads, half updates), b (5 % updates),
c (reads), d (reads of the newest keys, 5 % inserts), f (half reads, half
read-modify-writes). Puts overwrite the stored value.

--job runs an application workload instead, with the Redis protocol and JSON
values. Each job has its own defaults for --keys and --value-size.
  set         SET of 10,000 keys with 100 bytes
  get         GET of one of 100,000 sessions with 1 KiB
  login       SET with EX of a new session
  visit       EXPIRE of a session
  save        SET with EX of an existing session
  logout      DEL of a session; the run ends early if none is left
  counter     INCR of one key
  cart        HINCRBY in 3,000 hashes with 1 to 20 fields
  rate-limit  INCR of 8,000 keys, and EXPIRE after the first in each window
  queue       LPUSH and BRPOP of 200 bytes in 10 lists; --db is 0 by default

The report shows the CPU time and memory of each node, from its metrics. If a
node does not provide them, the report says so.

With --self the command also accepts most settings of 'dynamo serve', such as
--engine memory, and passes them to each node. It does not accept those that
differ between nodes, such as --id, --listen and --data. The faults --kill-at,
--restart-at, --stop-at and --cont-at affect one of these nodes.`,
		Example: `  dynamo bench --self
  dynamo bench --self --job login
  dynamo bench --self --engine memory --op get --value-size 100 --json
  dynamo bench --addr 10.0.0.1:7171,10.0.0.2:7171 --workload b --rate 5000
  dynamo bench --self --rate 70% --duration 60s \
    --kill-at 20s --restart-at 35s --plot kill.svg`,
		Args: cli.Arguments(0, 0),
	}
	b.register(cmd)
	cmd.AddCommand(newBenchEngines())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return b.run(cmd) }
	return cmd
}

// register adds the flags.
func (b *benchmark) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SortFlags = false
	f.StringSliceVar(&b.addrs, "addr", []string{remote.AddrFromEnv()}, "addresses (host:port or URL) of nodes, separated by commas; DYNAMO_ADDR sets the default")
	b.access.Register(cmd)
	b.self.register(f)
	remote.NoProfileWith(cmd, "self")
	f.StringVar(&b.workload, "workload", "a", "YCSB workload: a, b, c, d or f")
	f.StringVar(&b.op, "op", "", "run one operation instead of a workload: put or get")
	f.StringVar(&b.jobName, "job", "", "run a job from the list above instead of a workload")
	f.IntVar(&b.database, "db", int(kvstore.RedisOrdinary), "with --job: the Redis database; 100 has the ordinary keys, and 0 is that of the default URL")
	f.StringVar(&b.distribution, "distribution", "", "key distribution: uniform, zipfian or latest (default: the workload's; uniform with --op and --job)")
	f.StringVar(&b.phase, "phase", phaseAll, "load writes the keys, run runs the workload, all does both")
	f.BoolVar(&b.clean, "clean", false, "delete the keys at the end")
	f.Uint64Var(&b.load.Keys, "keys", 10_000, "number of keys")
	f.IntVar(&b.load.ValueBytes, "value-size", 1024, "size of each value, in bytes")
	cli.AllowUnits(f.Lookup("value-size"))
	f.StringVar(&b.values, "values", "", "content of the values: random or json (default: random; json with --job)")
	f.IntVar(&b.load.Callers, "concurrency", 64, "number of concurrent callers")
	f.DurationVar(&b.duration, "duration", 10*time.Second, "duration of the measured run")
	f.DurationVar(&b.warmup, "warmup", 0, "duration of the unmeasured warm-up")
	f.StringVar(&b.rate, "rate", "", "operations per second, or a share of the peak such as 70% (default: closed loop)")
	f.DurationVar(&b.load.Timeout, "timeout", 2*time.Second, "timeout per operation, 1ms to 1m")
	f.Uint64Var(&b.load.Seed, "seed", 1, "random seed; the same seed gives the same keys, values and operations")
	f.StringVar(&b.protocol, "protocol", protocolGRPC, "protocol: grpc (with the Go client) or http")
	b.faults.register(f)
	f.BoolVar(&b.asJSON, "json", false, "print one JSON object instead of a table")
	f.BoolVar(&b.timeline, "timeline", false, "with --json: also print the points of the plot")
	f.StringVar(&b.plot, "plot", "", "write a plot of throughput and latency to this .svg file")
	f.StringVar(&b.progress, "progress", "auto", "progress on standard error: auto (only on a terminal), lines or off")
}

// check checks the flags and parses them. It reports the first fault.
func (b *benchmark) check(cmd *cobra.Command) error {
	f := cmd.Flags()
	return cli.Usage(cmd, cmp.Or(
		cli.Require(!f.Changed("op") || !f.Changed("workload"), "--workload and --op are mutually exclusive; use one of them"),
		cli.Between("keys", b.load.Keys, 1, maxBenchKeys),
		cli.Between("value-size", b.load.ValueBytes, 0, maxBenchValue),
		cli.Between("concurrency", b.load.Callers, 1, maxBenchCallers),
		cli.Between("duration", b.duration, minBenchLength, maxBenchLength),
		cli.Between("warmup", b.warmup, 0, maxBenchLength),
		cli.Require(b.load.Timeout >= time.Millisecond && b.load.Timeout <= time.Minute, "timeout is %v; it must be between 1ms and 1m", b.load.Timeout),
		cli.Require(b.phase == phaseLoad || b.phase == phaseRun || b.phase == phaseAll, "phase is %q; it must be load, run or all", b.phase),
		checkProgress(b.progress),
		cli.Require(b.plot == "" || strings.HasSuffix(b.plot, ".svg"), "plot is %q; the file name must end in .svg", b.plot),
		cli.Require(b.plot == "" || b.phase != phaseLoad, "--plot needs a run, but the phase is load; omit one of them"),
		cli.Require(!b.timeline || b.asJSON, "--timeline needs --json"),
		cli.Require(!b.self.on || !f.Changed("addr"), "--addr and --self are mutually exclusive; use one of them"),
		cli.Require(!b.self.on || !b.clean, "--self removes its whole cluster; omit --clean"),
		cli.Require(b.self.on || len(b.addrs) > 0, "there is no address; name a node with --addr, or use --self"),
		cli.Require(!b.self.on || b.phase != phaseRun, "phase is run, but the new nodes of --self have no keys; use all"),
		b.checkAddrs(), b.checkRate(), b.checkLoad(),
		cli.Require(b.protocol == protocolGRPC || b.protocol == protocolHTTP, "protocol is %q; it must be grpc or http", b.protocol),
		b.checkJob(f), b.checkValues(),
		b.checkPlot(), b.checkSecurity(f), b.self.check(f), b.faults.check(f, b),
	))
}

// checkProgress checks --progress.
func checkProgress(how string) error {
	return cli.Require(how == "auto" || how == "lines" || how == "off", "progress is %q; it must be auto, lines or off", how)
}

// checkAddrs parses the addresses of nodes. The nodes of --self have none yet.
func (b *benchmark) checkAddrs() (err error) {
	if b.self.on {
		return nil
	}
	b.addrs, err = b.access.ParseAddrs(strings.Join(b.addrs, ","))
	return err
}

// checkPlot checks that the directory of the plot exists, before the benchmark runs.
func (b *benchmark) checkPlot() error {
	info, err := os.Stat(filepath.Dir(b.plot))
	return cli.Require(b.plot == "" || err == nil && info.IsDir(), "plot is %q; its directory must exist", b.plot)
}

// checkRate parses the rate, which is a number or a share.
func (b *benchmark) checkRate() error {
	if b.rate == "" {
		return nil
	}
	text, share := strings.CutSuffix(b.rate, "%")
	n, err := strconv.ParseFloat(text, 64)
	most := float64(maxBenchRate)
	if share {
		most = 1000
	}
	if err != nil || !(n > 0 && n <= most) {
		return fmt.Errorf("rate is %q; it must be a number up to %d, or a share of the peak up to 1000%%, such as 70%%", b.rate, maxBenchRate)
	}
	if share {
		b.rateShare = n / 100
	} else {
		b.rateFixed = n
	}
	return nil
}

// checkLoad parses the workload.
func (b *benchmark) checkLoad() error {
	w, err := bench.ParseWorkload(b.workload)
	if b.op != "" {
		w, err = bench.ParseOp(b.op)
	}
	if err != nil {
		return err
	}
	b.load.Workload, b.load.Distribution = w, w.Distribution
	b.load.Prefix = keyPrefix + bench.DefaultPrefix
	if b.distribution != "" {
		b.load.Distribution, err = keys.Parse(b.distribution)
	}
	return err
}

// checkJob parses the job, which replaces the workload and the defaults of other flags.
func (b *benchmark) checkJob(f *pflag.FlagSet) error {
	if !f.Changed("job") {
		return cli.Require(!f.Changed("db"), "--db needs --job")
	}
	for _, other := range []string{"workload", "op", "protocol"} {
		if f.Changed(other) {
			return fmt.Errorf("--job and --%s are mutually exclusive; a job sends its own commands with the Redis protocol", other)
		}
	}
	job, err := bench.ParseJob(b.jobName)
	if err != nil {
		return err
	}
	usual := job.Options()
	b.job, b.protocol = &job, protocolRedis
	b.load.Workload, b.load.JSON = usual.Workload, usual.JSON
	b.load.Prefix = keyPrefix + strings.TrimPrefix(usual.Prefix, "bench:")
	if b.distribution == "" {
		b.load.Distribution = usual.Distribution
	}
	if job.NeedsGuardedKeys() && !f.Changed("db") {
		b.database = 0
	}
	if !f.Changed("keys") {
		b.load.Keys = usual.Keys
	}
	if !f.Changed("value-size") {
		b.load.ValueBytes = usual.ValueBytes
	}
	return cli.Require(job.ValueBytes > 0 || b.load.ValueBytes == 0, "the job %s writes no values; omit --value-size", job.Name)
}

// checkValues parses the content of the values.
func (b *benchmark) checkValues() error {
	if b.values == "" {
		return nil
	}
	b.load.JSON = b.values == "json"
	return cli.Require(b.load.JSON || b.values == "random", "values is %q; it must be random or json", b.values)
}

// run runs the benchmark. With --self it first starts a cluster.
func (b *benchmark) run(cmd *cobra.Command) (err error) {
	if err := b.check(cmd); err != nil {
		return err
	}
	ctx := cmd.Context()
	if b.self.on {
		if err := b.self.start(ctx); err != nil {
			return interruptedOr(ctx, cli.ExitNode, err)
		}
		defer func() { err = cmp.Or(err, cli.Exit(cli.ExitNode, b.self.cluster.Remove())) }()
		if err := b.self.cluster.Ready(ctx); err != nil {
			return interruptedOr(ctx, cli.ExitNode, err)
		}
		b.addrs = b.self.cluster.Addrs()
	}
	load, disconnect, err := b.connect(ctx)
	if err != nil && !b.self.on && ctx.Err() == nil {
		return &cli.Error{
			Code: cli.ExitUnreachable, Err: err,
			Hint: "Start a cluster with 'dynamo dev', name a node with --addr, or use --self.",
		}
	}
	if err != nil {
		return interruptedOr(ctx, cli.ExitUnreachable, err)
	}
	defer disconnect()
	return b.runOn(cmd, load)
}

// runOn measures a load, deletes its keys if the flags say so, and prints the report. Without a
// report, the error says which keys stay.
func (b *benchmark) runOn(cmd *cobra.Command, load *bench.Load) error {
	ctx := cmd.Context()
	report, err := b.measure(ctx, cmd, load)
	if err != nil {
		err = interruptedOr(ctx, cli.ExitNotDone, err)
	}
	left, cleanErr := b.cleanUp(cmd, load)
	if err != nil {
		return &cli.Error{Code: cli.ExitNotDone, Err: errors.Join(err, cleanErr), Hint: bench.DescribeLeft(b.load.Prefix, left)}
	}
	report.KeysLeft = left
	return errors.Join(b.print(cmd, report), cleanErr)
}

// cleanUp deletes the keys with --clean, also after an interrupt. It returns the number of keys that
// may stay in the cluster.
func (b *benchmark) cleanUp(cmd *cobra.Command, load *bench.Load) (left uint64, err error) {
	switch {
	case b.self.on:
		return 0, nil
	case !b.clean:
		return load.Keys(), nil
	}
	show := cli.FlaggedProgress(cmd.ErrOrStderr(), b.progress)
	defer show.End()
	if err := load.Clean(context.WithoutCancel(cmd.Context()), ofLoad(show, "clean")); err != nil {
		return load.Keys(), cli.Exitf(cli.ExitNotDone, "deleting the keys: %w", err)
	}
	return 0, nil
}

// interruptedOr returns err with an exit code, or the error of an interrupt if that has ended
// ctx.
func interruptedOr(ctx context.Context, code int, err error) error {
	if ctx.Err() != nil {
		return cli.Exitf(cli.ExitNotDone, "interrupted before there was a result")
	}
	return cli.Exit(code, err)
}

// measure runs the phases and returns their report.
func (b *benchmark) measure(ctx context.Context, cmd *cobra.Command, load *bench.Load) (*bench.Report, error) {
	report := &bench.Report{
		Workload: b.load.Workload.Name, Distribution: string(b.load.Distribution), Phase: b.phase,
		Protocol: b.protocol, Prefix: b.load.Prefix, Keys: b.load.Keys, ValueBytes: b.load.ValueBytes, Concurrency: b.load.Callers, Seed: b.load.Seed,
	}
	show := cli.FlaggedProgress(cmd.ErrOrStderr(), b.progress)
	defer show.End()
	fill := func() (*bench.Result, error) {
		filled, err := load.Fill(ctx, ofLoad(show, "load"))
		if err != nil {
			return nil, fmt.Errorf("writing the keys: %w", err)
		}
		return filled, nil
	}
	var err error
	if b.phase == phaseLoad {
		return report, b.watch(ctx, report, fill)
	}
	if b.phase == phaseAll {
		if report.Load, err = fill(); err != nil {
			return nil, err
		}
	}
	plan, err := b.plan(ctx, load, report, show)
	if err != nil {
		return nil, err
	}
	return report, b.watch(ctx, report, func() (*bench.Result, error) { return load.Run(ctx, plan) })
}

// plan returns the plan of the measured run. It first runs the closed loop for the peak,
// and the warmup.
func (b *benchmark) plan(ctx context.Context, load *bench.Load, report *bench.Report, show *cli.Progress) (bench.Plan, error) {
	plan := bench.Plan{Duration: b.duration, Rate: b.rateFixed, Events: b.faults.events(b.self.cluster), Settle: b.faults.settle}
	if b.rateShare > 0 {
		peak, err := load.Run(ctx, bench.Plan{Duration: min(peakLength, b.duration), Progress: ofLoad(show, "peak")})
		if err != nil {
			return plan, err
		}
		report.PeakRate = peak.Rate
		plan.Rate = peak.Rate * b.rateShare
		if plan.Rate <= 0 {
			return plan, fmt.Errorf("no request succeeded in the closed loop that measures the peak (%v)", peak.Examples)
		}
	}
	report.TargetRate = plan.Rate
	if b.warmup > 0 {
		if _, err := load.Run(ctx, bench.Plan{Duration: b.warmup, Rate: plan.Rate, Progress: ofLoad(show, "warmup")}); err != nil {
			return plan, err
		}
	}
	plan.Progress = ofLoad(show, "run")
	return plan, ctx.Err()
}
