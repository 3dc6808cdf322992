package sizing

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

var update = flag.Bool("update", false, "write the tables into docs/size.md")

// run runs the command and returns its output.
func run(args ...string) (string, error) {
	var out strings.Builder
	cmd := newSize()
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	err := cmd.Execute()
	return out.String(), err
}

// estimateOf returns the estimate for the flags in a text.
func estimateOf(t *testing.T, line string) (e estimate) {
	t.Helper()
	out, err := run(append(strings.Fields(line), "--json")...)
	if err == nil {
		err = json.Unmarshal([]byte(out), &e)
	}
	if err != nil {
		t.Fatalf("dynamo size %s: %v", line, err)
	}
	return e
}

// The example and the table in docs/size.md are what the command prints.
func TestDocumentedSizes(t *testing.T) {
	const page, example = "../../../../docs/size.md", "--keys 1e7 --value 1KiB"
	out, err := run(strings.Fields(example)...)
	if err != nil {
		t.Fatal(err)
	}
	generated.Part(t, page, "example", "```\n$ dynamo size "+example+"\n"+out+"```\n", *update)

	table := generated.NewTable("keys", "value", "nodes", "gets and puts a second, each", "memory", "memory to cache all data", "disk", "IOPS", "MB/s", "cores")
	for _, r := range []struct {
		keys, value string
		nodes       int
		rate        string
	}{{"1M", "100", 3, "1k"}, {"1M", "10KiB", 3, "1k"}, {"10M", "100", 3, "10k"}, {"10M", "1KiB", 3, "10k"}, {"30M", "1KiB", 9, "30k"}, {"100M", "1KiB", 30, "100k"}, {"100M", "10KiB", 3, "1k"}} {
		e := estimateOf(t, fmt.Sprintf("--keys %s --value %s --nodes %d --gets %s --puts %[4]s", r.keys, r.value, r.nodes, r.rate))
		table.Add(grouped(e.Keys), size(e.ValueBytes), fmt.Sprint(e.Nodes), grouped(e.Gets),
			size(e.Provide.MemoryBytes), size(e.CachedMemoryBytes), size(e.Provide.DiskBytes),
			grouped(e.Provide.IOPS), grouped(e.Provide.Throughput/1e6), fmt.Sprint(e.Provide.Cores))
	}
	generated.Part(t, page, "sizes", table.String(), *update)
}

// A node with a terabyte needs disk space for more hints, and its operator must know how long a refill takes.
func TestTerabyte(t *testing.T) {
	const line = "--keys 1e9 --value 1000"
	e := estimateOf(t, line)
	if disk := float64(e.Provide.DiskBytes); disk*usableShare < 2*1102e9+disk/50 {
		t.Errorf("%s leave no space for the hints", size(e.Provide.DiskBytes))
	}
	if out, _ := run(strings.Fields(line)...); !strings.Contains(out, "A lost disk is refilled in about") {
		t.Errorf("the output lacks the time of a refill:\n%s", out)
	}
}

// The default limit of the memory engine must leave space for a cache, its tombstones and the headroom of its keys.
func TestCacheFitsIntoTheProvidedMemory(t *testing.T) {
	e := estimateOf(t, "--cache-limit 1GiB --key 16 --value 16 --engine memory --nodes 6")
	if e.NodeKeys != gib/32 || e.Keys != 2*e.NodeKeys {
		t.Errorf("a node has %d keys, and the cluster %d", e.NodeKeys, e.Keys)
	}
	const bytesPerKey = 640 // what the memory engine counts for such a key
	if data := float64(e.Provide.MemoryBytes) * dataShare * usableShare; data < float64(e.NodeKeys*bytesPerKey+e.CacheLimit) {
		t.Errorf("%s are too little", size(e.Provide.MemoryBytes))
	}
	if _, err := run("--cache-limit", "1GiB", "--keys", "5", "--value", "1"); err == nil {
		t.Error("a limit and a number of keys are accepted together")
	}
}

// TestMeasurements checks that the model is within a quarter of the memory and the disk space that nodes have used.
func TestMeasurements(t *testing.T) {
	for _, m := range []struct {
		line         string
		memory, disk float64 // MiB; 0 if the node had other caches than the model assumes, or no disk
	}{
		{"--engine pebble --keys 200k --value 100", 0, 128},
		{"--engine pebble --keys 100k --value 2048", 0, 318},
		{"--engine pebble --keys 400k --value 1024", 457, 530},
		{"--engine lss --keys 200k --value 100", 182, 101},
		{"--engine lss --keys 100k --value 2048", 161, 259},
		{"--engine bolt --keys 50k --value 100", 121, 17},
		{"--engine bolt --keys 30k --value 2048", 129, 92},
		{"--engine badger --keys 200k --value 100", 0, 39},
		{"--engine badger --keys 100k --value 2048", 0, 211},
		{"--engine memory --keys 200k --value 100", 181, 0},
		{"--engine memory --keys 100k --value 2048", 443, 0},
	} {
		uses := estimateOf(t, m.line+" --key 16 --nodes 1").Uses
		for _, pair := range [][2]float64{{float64(uses.MemoryBytes) / mib, m.memory}, {float64(uses.DiskBytes) / mib, m.disk}} {
			if got, want := pair[0], pair[1]; want != 0 && math.Abs(got/want-1) > 0.25 {
				t.Errorf("%s: the estimate is %.0f MiB, and the measurement %.0f", m.line, got, want)
			}
		}
	}
}

// TestMeasuredCPU checks that the model is within a third of the CPU times that dynamo bench has measured.
// The puts are overwrites. The model is fitted only to the first four figures.
func TestMeasuredCPU(t *testing.T) {
	// With this rate on three nodes, the cores of a node equal the microseconds of a request.
	const gets, puts = " --nodes 3 --gets 3M --puts 0", " --nodes 3 --gets 0 --puts 3M"
	for line, micros := range map[string]float64{
		"--keys 1M --value 1KiB" + gets:        140,
		"--keys 1M --value 1KiB" + puts:        430,
		"--keys 10M --value 1KiB" + gets:       410,
		"--keys 10M --value 1KiB" + puts:       1110,
		"--keys 400k --value 1KiB" + puts:      310,
		"--keys 1M --value 200 --rows" + puts:  280,
		"--keys 10M --value 200 --rows" + puts: 850,
	} {
		if got := estimateOf(t, line).Uses.Cores; math.Abs(got/micros-1) > 1.0/3 {
			t.Errorf("%s: the estimate is %.0f µs, and the measurement %.0f", line, got, micros)
		}
	}
}

func TestEngineMemoryMissesNoCache(t *testing.T) {
	few := estimateOf(t, "--engine memory --keys 10k --value 1KiB").Uses.Cores
	many := estimateOf(t, "--engine memory --keys 10M --value 1KiB").Uses.Cores
	if few != many {
		t.Errorf("few keys use %v cores, and many keys %v", few, many)
	}
}

// TestShares checks how keys and requests are divided among nodes.
func TestShares(t *testing.T) {
	three := estimateOf(t, "--keys 1M --value 0 --gets 30k --puts 0")
	if three.NodeKeys != 1e6 || three.Uses.Cores != 0.95 || three.Provide.Cores != 2 { // a get costs 95 µs
		t.Errorf("three nodes: %+v", three)
	}
	if six := estimateOf(t, "--keys 2M --value 0 --gets 60k --puts 0 --nodes 6"); six.Uses != three.Uses {
		t.Errorf("twice the load on six nodes uses %+v; want %+v", six.Uses, three.Uses)
	}
	if one := estimateOf(t, "--keys 1M --value 0 --nodes 1"); one.Copies != 1 || one.Uses.DiskBytes != three.Uses.DiskBytes {
		t.Errorf("one node: %+v", one)
	}
}

// TestLargest checks that no result overflows.
func TestLargest(t *testing.T) {
	for name := range engineCosts() {
		e := estimateOf(t, fmt.Sprintf("--keys %d --key %d --value %d --gets %d --puts %[4]d --engine %s", int64(maxKeys), maxKeyBytes, maxValueBytes, maxRate, name))
		if e.Provide.MemoryBytes < e.Uses.MemoryBytes || e.Provide.DiskBytes < e.Uses.DiskBytes || e.CachedMemoryBytes < 1<<59 || !e.Extrapolated ||
			e.Provide.Throughput < e.Uses.Throughput {
			t.Errorf("%s: %+v", name, e)
		}
	}
}

func TestNumbers(t *testing.T) {
	for text, want := range map[string]int64{"1e7": 1e7, "1E+7": 1e7, "10M": 1e7, " 1.1 m ": 11e5, "10,000,000": 1e7, "10_000": 1e4, "5k": 5000} {
		if got, err := parseCount("keys", text, 1, maxKeys); got != want || err != nil {
			t.Errorf("the count %q is %d, %v; want %d", text, got, err, want)
		}
	}
	for text, want := range map[string]int64{"0": 0, "100B": 100, "1KiB": 1024, "1 kib": 1024, "2kB": 2000, "1.5Ki": 1536, "16MiB": 16 << 20} {
		if got, err := parseBytes("value", text, 0, maxValueBytes); got != want || err != nil {
			t.Errorf("the size %q is %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestMistakes(t *testing.T) {
	for mistake, want := range map[string]string{
		"--keys=":        "needs --keys and --value",
		"--keys=0":       `keys is "0"; it must be a whole number between 1 and`,
		"--keys=1,5M":    `keys is "1,5M"`,
		"--keys=1.500":   `keys is "1.500"`,
		"--keys=1e999":   `keys is "1e999"`,
		"--keys=NaN":     `keys is "NaN"`,
		"--value=17MiB":  "between 0 and 16777216 bytes",
		"--value=1K":     `value is "1K"`,
		"--value=1KiBs":  `value is "1KiBs"`,
		"--gets=-1":      `gets is "-1"`,
		"--nodes=0":      "nodes is 0",
		"--copies=17":    "copies is 17",
		"--engine=rocks": "it must be pebble, lss",
	} {
		if _, err := run("--keys=1", "--value=1", mistake); cli.CodeOf(err) != cli.ExitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want an error with %q", mistake, err, want)
		}
	}
}

func TestRowsNeedMoreThanKeys(t *testing.T) {
	l := load{Keys: 1e7, KeyBytes: 32, ValueBytes: 200, Nodes: 3, Copies: 3, Engine: "pebble", Puts: 1000}
	keys := l.estimate().Uses
	l.Rows = true
	if rows := l.estimate().Uses; rows.DiskBytes-keys.DiskBytes != 96e7 || rows.Cores <= keys.Cores || rows.MemoryBytes <= keys.MemoryBytes {
		t.Errorf("rows use %+v, and keys %+v", rows, keys)
	}
}

func TestDiskLoad(t *testing.T) {
	const gets = " --value 10KiB --gets 3000 --puts 0"
	if cached := estimateOf(t, "--keys 1000"+gets); cached.Uses.IOPS != 0 {
		t.Errorf("gets of cached data need %d IOPS", cached.Uses.IOPS)
	}
	e := estimateOf(t, "--keys 100M"+gets)
	if e.Uses.IOPS < 1950 || e.Uses.IOPS > 2000 || e.Uses.Throughput != 21e6 {
		t.Errorf("2,000 reads of 10 KiB on each node use %+v", e.Uses)
	}
	if e.IndexBytes < 4*gib || e.Provide.MemoryBytes < e.Uses.MemoryBytes+e.IndexBytes {
		t.Errorf("a terabyte gets %s of memory, and has %s of indexes", size(e.Provide.MemoryBytes), size(e.IndexBytes))
	}
}

func TestMoreNodesInsteadOfMoreCores(t *testing.T) {
	const line = "--keys 1M --value 1KiB --puts 200k"
	e := estimateOf(t, line)
	if e.Nodes <= 3 || e.AdvisedNodes != e.Nodes || e.Provide.Cores > mostCores {
		t.Errorf("without --nodes: %+v", e)
	}
	fewer := estimateOf(t, fmt.Sprint(line, " --nodes ", e.Nodes-1))
	if fewer.Nodes != e.Nodes-1 || !strings.Contains(fewer.text(), fmt.Sprintf("Use at least %d nodes", e.Nodes)) {
		t.Errorf("with too few nodes:\n%s", fewer.text())
	}
	if huge := estimateOf(t, line+" --puts 1e9"); !strings.Contains(huge.text(), "Use several clusters") {
		t.Errorf("with too many puts:\n%s", huge.text())
	}
}
