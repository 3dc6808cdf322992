//go:build export

package cluster

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

var exportKeys = flag.Int("export.keys", 100_000, "number of keys of TestExportVolume")

// maxGrowth is how much more memory a command may need for ten times the keys. Its buffers are not full with few keys.
const maxGrowth = 24 << 20

// TestExportVolume fills a cluster, exports it, and imports the file into another one. It does so with a tenth of the
// keys and with all, and compares the memory of the commands.
func TestExportVolume(t *testing.T) {
	var peaks [][2]int
	for _, keys := range []int{*exportKeys / 10, *exportKeys} {
		t.Run(fmt.Sprint(keys), func(t *testing.T) { peaks = append(peaks, copyKeys(t, keys)) })
	}
	for i, command := range []string{"export", "import"} {
		if len(peaks) == 2 && peaks[1][i] > peaks[0][i]+maxGrowth {
			t.Errorf("the memory of dynamo %s grows from %d to %d bytes", command, peaks[0][i], peaks[1][i])
		}
	}
}

// copyKeys checks a number of keys, and returns the peak memory of the export and of the import.
func copyKeys(t *testing.T, keys int) (peaks [2]int) {
	dir := t.TempDir()
	generated, first, second := filepath.Join(dir, "generated"), filepath.Join(dir, "first"), filepath.Join(dir, "second")
	f, err := os.Create(generated)
	if err != nil {
		t.Fatal(err)
	}
	out := bufio.NewWriter(f)
	for i := range keys {
		_, _ = out.WriteString(lineOfKind(i)) // Flush has the error
	}
	if err := errors.Join(out.Flush(), f.Close()); err != nil {
		t.Fatal(err)
	}
	from := startNodes(t, 3)
	from[0].run(dir, "dynamo import generated")
	peaks[0] = measureCopy(t, keys, "export", first, from[0])
	for _, p := range from {
		p.kill()
	}
	to := startNodes(t, 3, "--partitions", "128")
	peaks[1] = measureCopy(t, keys, "import", first, to[0])
	to[1].run(dir, "dynamo export second")
	want := sumOfLines(t, generated)
	if a, b := sumOfLines(t, first), sumOfLines(t, second); a != want || b != want {
		t.Fatalf("the generated file has %+v, the first cluster %+v, and the second %+v", want, a, b)
	}
	t.Logf("both clusters have the %d generated keys, %.1f MiB of lines", want.lines, float64(want.bytes)/(1<<20))
	return peaks
}

// lineSum is equal for files that have the same lines in any order.
type lineSum struct{ lines, bytes, hashes uint64 }

func sumOfLines(t *testing.T, path string) (sum lineSum) {
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	in := bufio.NewScanner(f)
	for in.Scan() {
		line := changingFields.ReplaceAll(in.Bytes(), nil)
		sum = lineSum{sum.lines + 1, sum.bytes + uint64(len(line)), sum.hashes + xxhash.Sum64(line)}
	}
	if err := in.Err(); err != nil {
		t.Fatal(err)
	}
	return sum
}

// measureCopy runs a command, logs its rate and its peak memory, and returns the latter in bytes. It asks Linux while the
// process runs, because the figure at its exit includes the memory of its parent.
func measureCopy(t *testing.T, keys int, command, file string, at *process) (peak int) {
	began := time.Now()
	p, err := procs.Start("dynamo "+command, exec.CommandContext(t.Context(), mustBinary(t), command, file, "--addr", at.Addr), nil)
	if err != nil {
		t.Fatal(err)
	}
	highWater, ticker := regexp.MustCompile(`VmHWM:\s*(\d+) kB`), time.NewTicker(5*time.Millisecond)
	defer ticker.Stop()
	for ; p.Err() == nil; <-ticker.C {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID())) // the process may have ended
		if m := highWater.FindSubmatch(status); m != nil {
			kib, _ := strconv.Atoi(string(m[1])) // it has only digits
			peak = kib << 10
		}
	}
	took := time.Since(began)
	if p.Wait() != 0 {
		t.Fatal(p.Err())
	}
	if peak == 0 {
		t.Fatal("the memory is unknown: this test needs /proc of Linux")
	}
	t.Logf("%s: %d keys in %.1f s, %.0f keys/s, peak memory %.0f MiB", command, keys, took.Seconds(), float64(keys)/took.Seconds(), float64(peak)/(1<<20))
	return peak
}
