package sizing

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// The limits of the flags. With them, each result fits into an int64.
const (
	maxKeys       = 50_000_000_000
	maxKeyBytes   = 2 * kib
	maxValueBytes = 16 * mib
	maxNodes      = 1024
	maxCopies     = 16
	maxRate       = 1_000_000_000
	maxCacheBytes = 1024 * gib
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command { return []*cobra.Command{newSize()} }

// flags has the flags of dynamo size. The texts are numbers that may have units.
type flags struct {
	keys, key, value, gets, puts string
	cacheLimit                   string
	nodes, copies                int
	engine                       string
	rows, asJSON                 bool
}

// newSize returns the command dynamo size.
func newSize() *cobra.Command {
	var s flags
	cmd := &cobra.Command{
		Use:   "size --keys N --value SIZE",
		Short: "Estimate the memory, disk and CPU of each node",
		Long: `Estimate the memory, the disk and the CPU that each node needs for a number of
keys and requests. The command asks no cluster: it computes from measurements.
docs/size.md says what the estimate assumes, and how far off it can be.`,
		Example: `  dynamo size --keys 1e7 --value 1KiB
  dynamo size --keys 500M --value 200 --nodes 12 --gets 50k --puts 10k --json
  dynamo size --cache-limit 2GiB --value 200 --engine memory`,
		Args: cli.Arguments(0, 0),
	}
	s.register(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := s.load()
		if err != nil {
			return cli.Usage(cmd, err)
		}
		e := s.advise(l, cmd.Flags().Changed("nodes"))
		return cli.PrintResult(cmd, s.asJSON, e, e.text())
	}
	return cmd
}

func (s *flags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&s.keys, "keys", "", "number of keys, such as 5000, 10M or 1e7 (required, except for a cache)")
	f.StringVar(&s.cacheLimit, "cache-limit", "", "instead of --keys: the limit of a cache on each node, such as 64MiB")
	f.StringVar(&s.value, "value", "", "average size of a value, such as 100 or 1KiB (required)")
	f.StringVar(&s.key, "key", "32", "average size of a key")
	f.BoolVar(&s.rows, "rows", false, "the keys are rows: --key is the size of collection name plus sort key, and a range counts as one get for each 7 rows")
	f.IntVar(&s.nodes, "nodes", 3, "number of nodes; without this flag, enough that each needs at most 32 cores")
	f.IntVar(&s.copies, "copies", 3, "copies of each key, as --n of the nodes; at most one on each node")
	f.StringVar(&s.engine, "engine", "pebble", "storage engine: "+engineNames)
	f.StringVar(&s.gets, "gets", "1000", "reads a second, in the whole cluster")
	f.StringVar(&s.puts, "puts", "1000", "writes a second, in the whole cluster")
	f.BoolVar(&s.asJSON, "json", false, "print the estimate as JSON, with sizes in bytes")
}

// load parses and checks the flags. It reports the first fault.
func (s *flags) load() (load, error) {
	isCache := s.cacheLimit != ""
	if s.keys == "" && !isCache || s.value == "" {
		return load{}, errors.New("the estimate needs --keys and --value, such as --keys 1e7 --value 1KiB")
	}
	if isCache && (s.keys != "" || s.rows) {
		return load{}, errors.New("--cache-limit cannot be used with --keys or --rows, because the limit determines the keys")
	}
	l := load{Rows: s.rows, Nodes: s.nodes, Copies: min(s.copies, s.nodes), Engine: engines.Canonical(strings.ToLower(strings.TrimSpace(s.engine)))}
	var faults [5]error
	if isCache {
		l.CacheLimit, faults[0] = parseBytes("cache-limit", s.cacheLimit, 1e6, maxCacheBytes)
	} else {
		l.Keys, faults[0] = parseCount("keys", s.keys, 1, maxKeys)
	}
	l.KeyBytes, faults[1] = parseBytes("key", s.key, 1, maxKeyBytes)
	l.ValueBytes, faults[2] = parseBytes("value", s.value, 0, maxValueBytes)
	l.Gets, faults[3] = parseCount("gets", s.gets, 0, maxRate)
	l.Puts, faults[4] = parseCount("puts", s.puts, 0, maxRate)
	_, known := engineCosts()[l.Engine]
	return l, cmp.Or(
		cmp.Or(faults[:]...),
		cli.Between("nodes", s.nodes, 1, maxNodes),
		cli.Between("copies", s.copies, 1, maxCopies),
		cli.Require(known, "engine is %q; it must be %s", s.engine, engineNames),
	)
}

// advise returns the estimate for a load. If its nodes would need too many cores, it takes more nodes, or only names their
// number if the user has chosen one.
func (s *flags) advise(l load, nodesChosen bool) *estimate {
	e := l.estimate()
	if e.Provide.Cores <= mostCores {
		return e
	}
	if larger := l.withEnoughNodes(s.copies); larger != nil {
		if !nodesChosen {
			e = larger
		}
		e.AdvisedNodes = larger.Nodes
	}
	return e
}

// text returns the estimate for people.
func (e *estimate) text() string {
	var b cli.Page
	what := "keys"
	if e.Rows {
		what = "rows"
	}
	b.Linef("%s %s with values of %s; nodes: %d, copies: %d, engine: %s", grouped(e.Keys), what, size(e.ValueBytes), e.Nodes, e.Copies, e.Engine)
	b.Linef("%s gets and %s puts a second", grouped(e.Gets), grouped(e.Puts))
	b.Section([][]string{
		{"EACH NODE", "USES", "PROVIDE"},
		{"keys", grouped(e.NodeKeys), "-"},
		{"memory", size(e.Uses.MemoryBytes), size(e.Provide.MemoryBytes)},
		{"disk", size(e.Uses.DiskBytes), size(e.Provide.DiskBytes)},
		{"disk IOPS", grouped(e.Uses.IOPS), grouped(e.Provide.IOPS)},
		{"disk MB/s", grouped(e.Uses.Throughput / 1e6), grouped(e.Provide.Throughput / 1e6)},
		{"cores", fmt.Sprintf("%.2f", e.Uses.Cores), fmt.Sprintf("%.0f", e.Provide.Cores)},
	})
	b.Linef("\nPROVIDE includes a reserve for rewritten data, peaks and a failed node.")
	switch {
	case e.AdvisedNodes > 0:
		b.Linef("Use at least %d nodes, because a node can use only about %d cores.", e.AdvisedNodes, mostCores)
	case e.Provide.Cores > mostCores:
		b.Linef("Use several clusters, because a node can use only about %d cores, and %s nodes are too few.", mostCores, grouped(maxNodes))
	}
	if e.CacheLimit > 0 {
		b.Linef("PROVIDE covers a cache with a limit of %s, including its index and tombstones.", size(e.CacheLimit))
	}
	if e.IndexBytes >= mib {
		b.Linef("The memory includes %s for indexes and filters.", size(e.IndexBytes))
	}
	if e.Uses.DiskBytes > 0 {
		b.Linef("With about %s of memory, reads do not wait for the disk.", size(e.CachedMemoryBytes))
	}
	if hours := float64(e.RefillSeconds) / 3600; hours >= 1 && e.Copies > 1 {
		b.Linef("A lost disk is refilled in about %.0f h, with one copy less meanwhile. More nodes shorten that.", hours)
	}
	if e.Extrapolated {
		b.Linef("Only up to %s keys on a node were measured. Test this size with 'dynamo bench'.", grouped(measuredKeys))
	}
	return b.String()
}

func size(bytes int64) string { return storage.Size(uint64(bytes)) }
