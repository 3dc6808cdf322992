package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

const (
	// partLarge is the part of -jobs that reads and changes single entries of hashes and sets.
	partLarge  = "large"
	maxEntries = 10_000 // the limit of a hash or set
	largeTTL   = 3600   // in seconds

	// First uses are measured with up to coldKeys keys that together have up to coldEntries entries. That takes many
	// ticks of CPU time at each size.
	coldKeys, coldEntries = 2000, 300_000
)

// largeOp is an operation of partLarge.
type largeOp struct {
	name, title string
	send        func(c *entryCaller, ctx context.Context, key string) error
	onSet       bool // the key is a set, and not a hash
	cold        bool // it uses each of many keys once, after a restart
	entries     int  // of each key; chosenOps sets it
}

func largeOps() []largeOp {
	return []largeOp{
		{name: "hget", title: "`HGET`", send: (*entryCaller).hget},
		{name: "sismember", title: "`SISMEMBER`", send: (*entryCaller).sismember, onSet: true},
		{name: "hset", title: "`HSET`", send: (*entryCaller).hset},
		{name: "hincrby", title: "`HINCRBY`", send: (*entryCaller).hincrby},
		{name: "srem-sadd", title: "mean of `SREM` and `SADD`", send: (*entryCaller).removeOrAdd, onSet: true},
		{name: "multi", title: "transaction", send: (*entryCaller).transaction},
		{name: "hget-hset", title: "mean of 3 `HGET` and 1 `HSET`", send: (*entryCaller).readOrWrite},
		{name: "first-hget", title: "first `HGET`", send: (*entryCaller).hget, cold: true},
		{name: "first-hset", title: "first `HSET`", send: (*entryCaller).hset, cold: true},
	}
}

// largeStore is a store that partLarge can measure.
type largeStore interface {
	store
	// connection returns a client with one connection for caller i. stop closes it.
	connection(i int) redisCommands
	// peerBytes returns how many bytes the servers have sent to each other.
	peerBytes(ctx context.Context) (float64, error)
}

// measureEntries measures partLarge and prints its table. After an error it prints what it has.
func (c *command) measureEntries() error {
	names, errStores := c.chooseJobStores()
	sizes, errFlags := c.applyLargeFlags()
	if err := errors.Join(errStores, errFlags); err != nil {
		return err
	}
	costs := largeCosts{}
	defer func() {
		fmt.Printf("Measured on %s, with %d connections. Costs are per request.\n\n%s", machineName(), c.callers[0], costs.table(sizes))
	}()
	for _, name := range names {
		s := largeStore(c.newNodes())
		if name == jobsPeer {
			s = &redisStore{synced: true}
		}
		if err := s.installed(); err != nil {
			fmt.Fprintf(os.Stderr, "%s is left out: %v\n", name, err)
			continue
		}
		if err := c.withServers(name, s, 1, func() error { return c.runLargeOps(name, s, sizes, costs) }); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// applyLargeFlags checks the flags and sets the defaults of partLarge. It returns the numbers of entries.
func (c *command) applyLargeFlags() ([]int, error) {
	if !isGiven("size") {
		c.sizes = "20,200,2000,10000"
	}
	if !isGiven("callers") {
		c.counts = "8"
	}
	if !isGiven("seconds") {
		c.phase = 1500 * time.Millisecond
	}
	if !isGiven("warm") {
		c.load.warm = 200 * time.Millisecond
	}
	var names []string
	for _, op := range largeOps() {
		names = append(names, op.name)
	}
	ops, errOps := choose("op", c.ops, names...)
	sizes, errSizes := numbers("size", c.sizes)
	callers, errCallers := numbers("callers", c.counts)
	errOthers := refuseFlags("-parts large", "rounds", "keys", "many-keys", "out", "quiet", "chart", "in-turns", "tls", "beside-rate")
	switch err := errors.Join(errOps, errSizes, errCallers, errOthers); {
	case err != nil:
		return nil, err
	case c.parts != partLarge:
		return nil, fmt.Errorf("-parts is %s; large must be the only part", c.parts)
	case len(callers) > 1:
		return nil, fmt.Errorf("-callers is %s; -parts large measures one number of callers", c.counts)
	case slices.Max(sizes) > maxEntries:
		return nil, fmt.Errorf("-size is %s; a hash or set has at most %d entries", c.sizes, maxEntries)
	case slices.Contains(ops, "srem-sadd") && slices.Min(sizes) < callers[0]:
		return nil, fmt.Errorf("-size is %s; srem-sadd needs a member for each of the %d callers", c.sizes, callers[0])
	}
	c.load.ops, c.callers = ops, callers
	return sizes, nil
}

// runLargeOps measures the operations at each size, and adds them to costs.
func (l load) runLargeOps(name string, s largeStore, sizes []int, costs largeCosts) error {
	for _, cold := range []bool{false, true} {
		ops := l.chosenOps(sizes, cold)
		alwaysCached := cold && name == jobsPeer
		if len(ops) == 0 || alwaysCached {
			continue
		}
		if err := l.fillEntries(s, ops, cold); err != nil {
			return err
		}
		for _, op := range ops {
			fmt.Fprintf(os.Stderr, "%s: %s with %d entries\n", name, op.name, op.entries)
			cost, err := l.measureLargeOp(s, op)
			if err != nil {
				return fmt.Errorf("%s: %w", op.name, err)
			}
			costs[phaseOf{store: name, op: op.name, size: op.entries}] = cost
		}
	}
	return nil
}

// chosenOps returns the cold operations of -op, or the others, for one size after the other. In that order, the compactions after
// large writes do not add to the costs of the first size.
func (l load) chosenOps(sizes []int, cold bool) (ops []largeOp) {
	for _, size := range sizes {
		for _, op := range largeOps() {
			if op.cold == cold && slices.Contains(l.ops, op.name) {
				op.entries = size
				ops = append(ops, op)
			}
		}
	}
	return ops
}

// fillEntries writes the keys of some operations, and restarts the nodes if the keys must be cold. It returns when servers and
// disks are idle.
func (l load) fillEntries(s largeStore, ops []largeOp, cold bool) error {
	for _, op := range ops {
		op.send = func(c *entryCaller, ctx context.Context, key string) error { return c.create(ctx, key, op.onSet) }
		if _, err := l.entryLoad(s, op).Fill(context.Background(), showFill); err != nil {
			return fmt.Errorf("write the keys of %s: %w", op.name, err)
		}
	}
	if cold {
		if err := errors.Join(settle(s), s.(*dynamo).restartAll()); err != nil {
			return err
		}
	}
	unix.Sync()
	return settle(s)
}

// measureLargeOp runs a cold operation once on each key, and any other one for the warm-up and a phase.
func (l load) measureLargeOp(s largeStore, op largeOp) (largeCost, error) {
	ctx, cancel := context.WithCancel(context.Background())
	var prompting sync.WaitGroup
	defer prompting.Wait()
	defer cancel()
	if peer, ok := s.(*redisStore); ok {
		prompting.Go(func() { peer.promptReplicas(ctx) })
	}
	run := l.entryLoad(s, op)
	if op.cold {
		return l.measureCost(ctx, s, func() (*bench.Result, error) { return run.Fill(ctx, nil) })
	}
	if _, err := run.Run(ctx, bench.Plan{Duration: l.warm}); err != nil {
		return largeCost{}, err
	}
	return l.measureCost(ctx, s, func() (*bench.Result, error) { return run.Run(ctx, bench.Plan{Duration: l.phase}) })
}

// entryLoad returns an operation as a load with new connections. Each operation has its own keys.
func (l load) entryLoad(s largeStore, op largeOp) *bench.Load {
	l.keys = 1
	if op.cold {
		l.keys = min(coldKeys, coldEntries/op.entries)
	}
	callers := make([]entryCaller, l.callers[0])
	for i := range callers {
		callers[i] = entryCaller{redisCommands: s.connection(i), index: i, callers: len(callers), entries: op.entries}
	}
	send := func(ctx context.Context, i int, key string, _ []byte) error { return op.send(&callers[i], ctx, key) }
	return bench.NewFunc(send, l.complete(bench.Options{Prefix: fmt.Sprintf("%s:%05d:", op.name, op.entries)}, len(callers)))
}

// measureCost returns what the servers spend on each request of a run.
func (l load) measureCost(ctx context.Context, s largeStore, run func() (*bench.Result, error)) (largeCost, error) {
	sent, errSent := s.peerBytes(ctx)
	cpu, errCPU := cpuSeconds(s.pids()...)
	written := deviceBytes(l.dir)
	r, err := run()
	if err := errors.Join(errSent, errCPU, err); err != nil {
		return largeCost{}, err
	}
	showErrors(r)
	cpuAfter, errCPU := cpuSeconds(s.pids()...)
	writtenAfter := deviceBytes(l.dir)
	sentAfter, errSent := s.peerBytes(ctx)
	n := float64(r.Operations)
	each := [3]float64{(cpuAfter - cpu) * 1e6 / n, (sentAfter - sent) / n, (writtenAfter - written) / n}
	return largeCost{each, r.Operations, r.Errors}, errors.Join(errCPU, errSent)
}

// entryCaller sends requests for random entries over one connection.
type entryCaller struct {
	redisCommands
	index, callers int
	entries        int    // of each key
	sent           int    // requests of readOrWrite
	removed        string // the member that removeOrAdd adds next; empty if it removes one next
}

// entryName returns a name of the same length at all sizes.
func entryName(i int) string { return fmt.Sprintf("entry-%04d", i) }

// entryValue returns a random number of eight digits, which HINCRBY can increment.
func entryValue() int { return 10_000_000 + rand.IntN(80_000_000) }

func (c *entryCaller) randomEntry() string { return entryName(rand.IntN(c.entries)) }

func (c *entryCaller) create(ctx context.Context, key string, isSet bool) error {
	args := []any{"HSET", key}
	if isSet {
		args[0] = "SADD"
	}
	for i := range c.entries {
		args = append(args, entryName(i))
		if !isSet {
			args = append(args, entryValue())
		}
	}
	if err := c.client.Do(ctx, args...).Err(); err != nil {
		return err
	}
	return expectOne(c.client.Do(ctx, "EXPIRE", key, largeTTL).Result())
}

// expectOne returns an error unless a command has found, added or removed its key or member.
func expectOne(reply any, err error) error {
	if err == nil && reply != int64(1) {
		return fmt.Errorf("the reply is %v, and not 1", reply)
	}
	return err
}

func (c *entryCaller) hget(ctx context.Context, key string) error {
	return c.client.HGet(ctx, key, c.randomEntry()).Err()
}

func (c *entryCaller) sismember(ctx context.Context, key string) error {
	return expectOne(c.client.Do(ctx, "SISMEMBER", key, c.randomEntry()).Result())
}

func (c *entryCaller) hset(ctx context.Context, key string) error {
	_, err := c.Command(ctx, "HSET", key, c.randomEntry(), entryValue())
	return err
}

func (c *entryCaller) hincrby(ctx context.Context, key string) error {
	_, err := c.Command(ctx, "HINCRBY", key, c.randomEntry(), 1)
	return err
}

// readOrWrite sends three reads for each write. A fixed mix keeps the sizes comparable.
func (c *entryCaller) readOrWrite(ctx context.Context, key string) error {
	c.sent++
	if (c.index+c.sent)%4 == 0 {
		return c.hset(ctx, key)
	}
	return c.hget(ctx, key)
}

// removeOrAdd removes a member, or adds the one that it has removed. No two callers share a member, so each request changes the set.
func (c *entryCaller) removeOrAdd(ctx context.Context, key string) error {
	if member := c.removed; member != "" {
		c.removed = ""
		return expectOne(c.Command(ctx, "SADD", key, member))
	}
	c.removed = entryName(c.index + c.callers*rand.IntN(c.entries/c.callers))
	return expectOne(c.Command(ctx, "SREM", key, c.removed))
}

func (c *entryCaller) transaction(ctx context.Context, key string) error {
	queued := c.client.Pipeline()
	queued.Do(ctx, "MULTI")
	queued.Do(ctx, "HINCRBY", key, c.randomEntry(), 1)
	queued.Do(ctx, "HSET", key, c.randomEntry(), entryValue())
	queued.Do(ctx, "EXPIRE", key, largeTTL)
	executed := queued.Do(ctx, "EXEC")
	if err := c.sendAndWait(ctx, queued); err != nil {
		return err
	}
	if _, err := executed.Int64Slice(); err != nil {
		return fmt.Errorf("EXEC returned %v: %w", executed.Val(), err)
	}
	return nil
}

// restartAll stops all nodes and starts them again. It returns when they serve.
func (d *dynamo) restartAll() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	errs := make([]error, len(d.cluster))
	var stopping sync.WaitGroup
	for i, n := range d.cluster {
		stopping.Go(func() { errs[i] = n.Stop(ctx) })
	}
	stopping.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for i, n := range d.cluster {
		if err := n.Restart(ctx); err != nil {
			return err
		}
		d.servers[i] = n.Process()
	}
	return d.cluster.Ready(ctx)
}

func (d *dynamo) connection(i int) redisCommands {
	return redisCommands{client: d.redisClient(d.cluster[i%len(d.cluster)].Addr, 0, 1)}
}

func (d *dynamo) peerBytes(ctx context.Context) (total float64, err error) {
	const maxMetricsBytes = 16 << 20
	ctx, cancel := context.WithTimeout(ctx, opTimeout)
	defer cancel()
	nodes := nodehttp.New(nodehttp.Options{})
	defer nodes.Close()
	for _, addr := range d.cluster.Addrs() {
		metrics, err := nodes.Do(ctx, &nodehttp.Request{Addr: addr, Path: "/metrics"}, maxMetricsBytes)
		sent, errSent := findCounter(string(metrics.Body), `dynamo_transport_bytes_total{direction="sent"}`)
		if err := errors.Join(err, errSent); err != nil {
			return 0, err
		}
		total += sent
	}
	return total, nil
}

func (s *redisStore) connection(int) redisCommands {
	return redisCommands{s.redisClient(s.firstAddr(), 0, 1), s.wait()}
}

// promptReplicas asks the replicas for an acknowledgement 20 times a second, until ctx ends. Otherwise WAITAOF can take a second
// when all callers wait, and a phase has too few requests. PUBLISH is replicated, but not written to disk.
func (s *redisStore) promptReplicas(ctx context.Context) {
	prompt := redisCommands{s.client, []any{"WAIT", 1, 50}}
	for ctx.Err() == nil {
		_, _ = prompt.Command(ctx, "PUBLISH", "prompt", "") // a failure only delays the callers
		time.Sleep(50 * time.Millisecond)                   // real time: the rate of the prompts
	}
}

// peerBytes adds up all traffic of the replicas, which have no clients. The primary's counters of replication lack the acknowledgements.
func (s *redisStore) peerBytes(ctx context.Context) (total float64, err error) {
	replicas, err := s.client.Info(ctx, "replication").Result()
	for _, addr := range regexp.MustCompile(`ip=(.+),port=(\d+)`).FindAllStringSubmatch(replicas, -1) {
		stats, errStats := s.redisClient(addr[1]+":"+addr[2], 0, 1).Info(ctx, "stats").Result()
		received, errReceived := findCounter(stats, "total_net_input_bytes:")
		sent, errSent := findCounter(stats, "total_net_output_bytes:")
		total += received + sent
		err = errors.Join(err, errStats, errReceived, errSent)
	}
	return total, err
}

// findCounter returns the number in the line that begins with name.
func findCounter(text, name string) (float64, error) {
	for line := range strings.Lines(text) {
		if number, found := strings.CutPrefix(line, name); found {
			return strconv.ParseFloat(strings.TrimSpace(number), 64)
		}
	}
	return 0, fmt.Errorf("a server does not report %s", name)
}

// largeCost is the result of an operation with one store and size.
type largeCost struct {
	each              [3]float64 // for each success: CPU time in µs, bytes between the servers, and bytes written to their disks
	succeeded, failed int64
}

// largeCosts has the results by store, operation and size.
type largeCosts map[phaseOf]largeCost

// table returns the costs in Markdown. The ratios compare this tree with itself at the first size.
func (costs largeCosts) table(sizes []int) string {
	var out strings.Builder
	out.WriteString("| request | entries |")
	for _, figure := range []string{"server CPU µs", "bytes between servers", "bytes to disk"} {
		fmt.Fprintf(&out, " %s | against %d | Redis |", figure, sizes[0])
	}
	fmt.Fprintf(&out, " errors | Redis |\n|---|%s\n", strings.Repeat("--:|", 12))
	for _, op := range largeOps() {
		for _, size := range sizes {
			if cells := costs.row(op.name, size, sizes[0]); strings.Join(cells, "") != "" {
				fmt.Fprintf(&out, "| %s | %d | %s |\n", op.title, size, strings.Join(cells, " | "))
			}
		}
	}
	return out.String()
}

// row returns the cells of an operation at one size. Those without a measurement are empty.
func (costs largeCosts) row(op string, size, firstSize int) (cells []string) {
	of := func(store string, size int) largeCost { return costs[phaseOf{store: store, op: op, size: size}] }
	first, ours, peer := of(thisTree, firstSize), of(thisTree, size), of(jobsPeer, size)
	for i := range ours.each {
		ratio := cell("%.2f ×", math.Round(ours.each[i])/math.Round(first.each[i]))
		cells = append(cells, ours.figure(i), ratio, peer.figure(i))
	}
	return append(cells, ours.failures(), peer.failures())
}

func (c largeCost) figure(i int) string {
	if c.succeeded == 0 || math.IsNaN(c.each[i]) {
		return ""
	}
	return fmt.Sprintf("%.0f", c.each[i])
}

func (c largeCost) failures() string {
	if c.succeeded+c.failed == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d", c.failed, c.succeeded+c.failed)
}
