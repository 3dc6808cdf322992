//go:build long || race

package engines_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"text/tabwriter"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

var (
	damageSeed  = flag.Uint64("damage.seed", 1, "first seed of TestDamageEverywhere")
	damageSeeds = flag.Uint64("damage.seeds", 1, "number of seeds of TestDamageEverywhere")
)

// harm is what happens to a file.
type harm string

const (
	flipped    harm = "flipped bit"
	zeroed     harm = "zeroed"
	truncated  harm = "truncated"
	removed    harm = "removed"
	unreadable harm = "failing reads"
)

func harms() []harm { return []harm{flipped, zeroed, truncated, removed, unreadable} }

// apply returns a copy of the files in which one is harmed. Headers and footers are hit more often than other bytes.
func (h harm) apply(files faultfs.Image, name string, rng *rand.Rand) faultfs.Image {
	files = maps.Clone(files)
	if h == removed {
		delete(files, name)
		return files
	}
	b, size := []byte(files[name].Data), files[name].Size
	if len(b) == 0 {
		b = make([]byte, size)
	}
	edge := rng.IntN(min(len(b), 64))
	at := pick(rng, edge, len(b)-1-edge, rng.IntN(len(b)), rng.IntN(len(b)))
	from := pick(rng, 0, at, at)
	switch h {
	case flipped:
		b[at] ^= 1 << rng.IntN(8)
	case zeroed:
		clear(b[from:pick(rng, len(b), min(len(b), from+512))])
	default:
		b, size = b[:from], from
	}
	files[name] = faultfs.NewContent(b, size)
	return files
}

// TestDamageEverywhere harms each file of a data directory in each way, on each durable engine, plain and encrypted, after an orderly
// stop and after a kill. The engine must have all acknowledged data, know what it lacks, or refuse to start and change nothing.
// The seed determines the data and the damage, but not the encryption keys or the timing of background work.
func TestDamageEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	table := &damageTable{rows: map[string]map[harm][]outcome{}}
	for seed := *damageSeed; seed < *damageSeed+*damageSeeds && !t.Failed(); seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			for _, engine := range durableEngines() {
				for name, keys := range map[string]string{engine: "", storage.EncryptedName(engine): keyFile} {
					t.Run(name, func(t *testing.T) {
						t.Parallel()
						s := newSpecimen(t, engine, keys, seed)
						s.harmEach(t, s.stopped, table, name+"\tstop")
						s.harmEach(t, s.killed, table, name+"\tkill")
					})
				}
			}
		})
		if t.Failed() {
			t.Logf("replay: make damage SEED=%d", seed)
		}
	}
	t.Logf("\n%s", table)
}

// harmEach tries each harm on each file, and adds the outcomes to the rows of the table that begin with title.
func (s *specimen) harmEach(t *testing.T, files faultfs.Image, table *damageTable, title string) {
	t.Helper()
	numbers := regexp.MustCompile(`0[0-9a-f]+`)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for _, h := range harms() {
			var got outcome
			var err error
			switch {
			case files[name].Size == 0 && h != removed, h == unreadable && !s.usesVFS():
				continue
			case h == unreadable:
				got, err = s.tryFailingReads(t, files, name)
			default:
				got, err = s.tryDamaged(t, h.apply(files, name, s.rng), name, files[name])
			}
			if got == wrong {
				t.Errorf("%s, %s, %s: %v", title, name, h, err)
			}
			table.add(title+"\t"+numbers.ReplaceAllString(path.Base(name), "N"), h, got)
		}
	}
}

// tryDamaged starts on files of which one is damaged. A refusal must name that file and change nothing. The doctor must find
// all damage that has an effect. If the engine stops, it must have all data when the file has its intact content again.
func (s *specimen) tryDamaged(t *testing.T, files faultfs.Image, name string, intact faultfs.Content) (outcome, error) {
	t.Helper()
	o, read := s.place(t, files)
	faults, checkErr := s.faults(o)
	got, err := s.start(o)
	// After a kill, the doctor checks only as much of badger as a start does.
	needsRecovery := strings.Contains(fmt.Sprint(checkErr), "did not shut down cleanly")
	missed := len(faults) == 0 && checkErr == nil || needsRecovery && got == refuses
	switch {
	case got == hasAll, got == wrong:
		return got, err
	case missed && !errors.Is(err, storage.ErrForeign): // the doctor does not know the ID that the node is started with
		return wrong, fmt.Errorf("the doctor finds nothing, but the engine %s: %w", got, err)
	case got == stops:
		mended := read()
		mended[name] = intact
		s.mustHaveAll(t, name+" is put back after a stop", mended)
		return got, err
	case got == lacks:
		return got, err
	case !namesFile(err, name):
		return wrong, fmt.Errorf("the refusal does not name the file: %w", err)
	}
	after := read()
	for file, content := range files {
		now, exists := after[file]
		rewritten := path.Base(file) == "keys.json" && file != name // each start reserves uses of a key
		if !exists || now != content && !rewritten {
			return wrong, fmt.Errorf("%s has changed in spite of the refusal: %w", file, err)
		}
	}
	return refuses, err
}

// namesFile reports whether an error has the name of a file, or a pattern that matches it.
func namesFile(err error, name string) bool {
	return slices.ContainsFunc(regexp.MustCompile(`[\w.*-]{3,}`).FindAllString(err.Error(), -1), func(word string) bool {
		matches, _ := path.Match(word, path.Base(name))
		return matches
	})
}

// tryFailingReads starts while some reads of a file fail. The next start must have all data.
func (s *specimen) tryFailingReads(t *testing.T, files faultfs.Image, name string) (outcome, error) {
	t.Helper()
	o, _ := s.place(t, files)
	first := 1 + s.rng.Int64N(6)
	end := first + pick[int64](s.rng, 1, 3, 1000)
	var reads atomic.Int64
	failing := o
	failing.FS = faultfs.Watch(o.FS, func(op faultfs.Op) error {
		if faultfs.Reads(op) && strings.HasSuffix(op.Path, name) {
			if n := reads.Add(1); first <= n && n < end {
				return syscall.EIO
			}
		}
		return nil
	})
	got, err := s.start(failing)
	if later, err := s.start(o); later != hasAll {
		return wrong, fmt.Errorf("when the reads work again, the outcome is %q: %w", later, err)
	}
	return got, err
}

// damageTable counts the outcomes by row and harm.
type damageTable struct {
	mu   sync.Mutex // guards rows while tests run
	rows map[string]map[harm][]outcome
}

func (d *damageTable) add(row string, h harm, o outcome) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.rows[row] == nil {
		d.rows[row] = map[harm][]outcome{}
	}
	d.rows[row][h] = append(d.rows[row][h], o)
}

func (d *damageTable) String() string {
	text := []byte("engine\tafter\tfile")
	for _, h := range harms() {
		text = fmt.Appendf(text, "\t%s", h)
	}
	for _, row := range slices.Sorted(maps.Keys(d.rows)) {
		text = fmt.Appendf(text, "\n%s", row)
		for _, h := range harms() {
			text = fmt.Appendf(text, "\t%s", summarize(d.rows[row][h]))
		}
	}
	var aligned strings.Builder
	w := tabwriter.NewWriter(&aligned, 0, 0, 2, ' ', 0)
	_, _ = w.Write(text) // a Builder does not fail
	_ = w.Flush()
	return aligned.String()
}

// summarize returns each outcome with its count.
func summarize(outcomes []outcome) string {
	counts := map[outcome]int{}
	for _, o := range outcomes {
		counts[o]++
	}
	var parts []string
	for _, o := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", o, counts[o]))
	}
	return strings.Join(parts, ", ")
}
