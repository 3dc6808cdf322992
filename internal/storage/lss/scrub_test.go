package lss_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// damageRecorder collects the keys that OnDamage receives.
type damageRecorder struct {
	mu   sync.Mutex // guards keys
	keys []string
}

func (d *damageRecorder) record(key []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.keys = append(d.keys, string(key))
}

func (d *damageRecorder) all() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.keys)
}

// scrubEach is the scrub interval of the tests, in virtual time.
const scrubEach = time.Hour

// scrubOptions returns the options of an engine that scrubs. Its segments have about eight
// values.
func scrubOptions(fs vfs.FS, create bool, to *damageRecorder) lss.Options {
	o := options(fs, create)
	o.SegmentBytes = 8 << 10
	o.ScrubInterval, o.OnDamage = scrubEach, to.record
	return o
}

// fill writes values of which all but one stay current. One is so large that scrubbing
// reads it in parts.
func fill(t testing.TB, e storage.Engine) map[string]string {
	t.Helper()
	want := map[string]string{"large": strings.Repeat("large ", 50_000)}
	mustCommit(t, e, set("key 03", "a replaced value"))
	for i := range 24 {
		want[fmt.Sprintf("key %02d", i)] = strings.Repeat(fmt.Sprintf("%02d ", i), 300+i)
	}
	for _, key := range slices.Sorted(maps.Keys(want)) {
		mustCommit(t, e, set(key, want[key]))
	}
	return want
}

// damageByte damages a byte of a file while an engine has the file open.
func damageByte(t testing.TB, fs vfs.FS, path string, at int, b byte) {
	t.Helper()
	f, err := fs.OpenReadWrite(path, "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte{b ^ 0x55}, int64(at))
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// scrubbedFiles returns the data of which scrubbing must verify every byte, by file: sealed
// segments, hint files and the manifest.
func scrubbedFiles(t testing.TB, fs vfs.FS) map[string][]byte {
	t.Helper()
	of := make(map[string][]byte)
	for _, name := range names(t, fs) {
		switch b := read(t, fs, "data/"+name); {
		case strings.HasSuffix(name, ".hint"), name == "MANIFEST":
			of[name] = b
		case strings.HasSuffix(name, ".seg") && slices.Contains(names(t, fs), strings.Replace(name, ".seg", ".hint", 1)):
			of[name] = b[:lss.End(t, fs, "data", name)]
		}
	}
	return of
}

// TestScrubFindsDamageEverywhere damages bytes on the disk while the page cache has
// them intact, and nobody reads from the engine. Scrubbing must find each one within
// its interval. If the byte is part of a value, that key is lost and reported. All
// other damage must be repaired.
func TestScrubFindsDamageEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	disk := faultfs.NewDisk()
	var before damageRecorder
	e := mustOpen(t, scrubOptions(disk.FS(), true, &before))
	want := fill(t, e)
	lss.Settle(e)
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	var there map[string][]byte // while the store is open and idle
	synctest.Test(t, func(t *testing.T) {
		fs := disk.PowerCut(nil, 0).FS()
		e := mustOpen(t, scrubOptions(fs, false, &before))
		synctest.Wait()
		there = scrubbedFiles(t, fs)
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	})
	flips, lost := 0, 0
	for name, b := range there {
		for at := 0; at < len(b); at += 1 + len(b)/150 {
			synctest.Test(t, func(t *testing.T) {
				key := scrubDamagedByte(t, disk.PowerCut(nil, 0), name, at, want)
				flips++
				if key != "" {
					lost++
				}
			})
		}
	}
	t.Logf("%d bytes flipped, %d records lost", flips, lost)
	if lost == 0 || lost == flips {
		t.Errorf("of %d flips %d damaged a value; want some that did and some that did not", flips, lost)
	}
}

// scrubDamagedByte damages one byte while an engine is open, and returns the key that is lost.
func scrubDamagedByte(t *testing.T, disk *faultfs.Disk, name string, at int, want map[string]string) (lost string) {
	t.Helper()
	var recorder damageRecorder
	fs := faultfs.PageCache(disk.FS())
	o := scrubOptions(fs, false, &recorder)
	var log bytes.Buffer
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	e := mustOpen(t, o)
	synctest.Wait()
	b := scrubbedFiles(t, fs)[name] // this read also fills the page cache
	damageByte(t, disk.FS(), "data/"+name, at, b[at])
	time.Sleep(2 * scrubEach) // the first pass does not begin with the first segment
	synctest.Wait()
	stats := e.Stats()
	if stats.Scrub.Found != 1 || stats.Scrub.Passes == 0 || !strings.Contains(log.String(), "damage") {
		t.Errorf("byte %d of %s: %+v; log: %s", at, name, stats.Scrub, &log)
	}
	keys := recorder.all()
	if len(keys) > 1 || int(stats.Damaged) != len(keys) {
		t.Fatalf("byte %d of %s: OnDamage got the keys %q, but the engine counts %d", at, name, keys, stats.Damaged)
	}
	for key, value := range want {
		got, err := e.Get([]byte(key))
		if slices.Contains(keys, key) {
			lost = key
			if !errors.Is(err, kvstore.ErrDamaged) {
				t.Errorf("byte %d of %s: %q was reported as damaged, but reads %.20q, %v", at, name, key, got, err)
			}
		} else if err != nil || string(got) != value {
			t.Errorf("byte %d of %s: %q reads %.20q, %v", at, name, key, got, err)
		}
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	for _, f := range check(t, fs).faults {
		if f.Cost != storage.CostRecord || string(f.Key) != lost {
			t.Errorf("byte %d of %s: the damage was not repaired: %+v", at, name, f)
		}
	}
	return lost
}

// TestScrubPace checks that a pass takes one interval, that its work is admitted,
// and that an interval of 0 turns scrubbing off.
func TestScrubPace(t *testing.T) {
	for _, each := range []time.Duration{0, scrubEach} {
		synctest.Test(t, func(t *testing.T) {
			var recorder damageRecorder
			o := scrubOptions(faultfs.NewDisk().FS(), true, &recorder)
			o.ScrubInterval = each
			work := &manualAdmission{steps: make(chan struct{}, 1<<20)}
			o.Background = work
			e := mustOpen(t, o)
			fill(t, e)
			lss.Settle(e)
			for range cap(work.steps) {
				work.steps <- struct{}{}
			}
			time.Sleep(10 * scrubEach)
			synctest.Wait()
			s, moved := e.Stats(), work.bytes.Load()
			if each == 0 {
				if s.Scrub != (storage.Scrub{}) {
					t.Errorf("without an interval: %+v", s.Scrub)
				}
			} else if n := s.Scrub.Passes; n < 9 || n > 11 || s.Scrub.Done < 0 || s.Scrub.Done > 1 || moved < int64(s.Scrub.Bytes) {
				t.Errorf("in ten intervals: %+v, with %d bytes admitted", s.Scrub, moved)
			}
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestScrubContinuesAfterRestart checks that all segments are scrubbed even if the node
// never runs for a whole interval.
func TestScrubContinuesAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := faultfs.NewDisk().FS()
		var recorder damageRecorder
		e := mustOpen(t, scrubOptions(fs, true, &recorder))
		fill(t, e)
		lss.Settle(e)
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		for name, b := range scrubbedFiles(t, fs) {
			if strings.HasSuffix(name, ".seg") {
				damageByte(t, fs, "data/"+name, len(b)/2, b[len(b)/2])
			}
		}
		found := uint64(0)
		for range 12 {
			e := mustOpen(t, scrubOptions(fs, false, &recorder))
			time.Sleep(scrubEach / 6)
			synctest.Wait()
			found += e.Stats().Scrub.Found
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
		}
		for _, f := range check(t, fs).faults {
			if f.Cost != storage.CostRecord || !slices.Contains(recorder.all(), string(f.Key)) {
				t.Errorf("scrubbing did not find %+v", f)
			}
		}
		if found < 3 {
			t.Errorf("found %d damaged places, want at least 3", found)
		}
	})
}

// TestScrubContinuesWithinSegment checks that the end of a segment is scrubbed even if
// the node never runs long enough to scrub the whole segment.
func TestScrubContinuesWithinSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := faultfs.NewDisk().FS()
		var recorder damageRecorder
		large := func(create bool) lss.Options {
			o := scrubOptions(fs, create, &recorder)
			o.SegmentBytes = 1 << 20
			return o
		}
		e := mustOpen(t, large(true))
		for i := range 900 {
			mustCommit(t, e, set(fmt.Sprintf("key %03d", i), strings.Repeat(fmt.Sprintf("%03d ", i), 250)))
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		for name, b := range scrubbedFiles(t, fs) {
			if at := bytes.Index(b, []byte(strings.Repeat("890 ", 250))); at >= 0 && strings.HasSuffix(name, ".seg") {
				damageByte(t, fs, "data/"+name, at, b[at])
			}
		}
		for range 12 {
			e := mustOpen(t, large(false))
			time.Sleep(scrubEach / 12)
			synctest.Wait()
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if keys := recorder.all(); len(keys) == 0 || keys[0] != "key 890" {
			t.Errorf("OnDamage got the keys %q, want key 890", keys)
		}
	})
}

// TestOnDamage checks that OnDamage gets a lost key when a read, a scan or a merge
// finds the damage, and at each start until the key is written again.
func TestOnDamage(t *testing.T) {
	finders := map[string]func(t *testing.T, e *lss.Engine){
		"read": func(_ *testing.T, e *lss.Engine) { _, _ = e.Get([]byte("key 05")) },
		"scan": func(t *testing.T, e *lss.Engine) {
			if _, err := e.Scan(nil, nil, kvstore.Limit{Keys: 100, Bytes: 1 << 20}, func([]byte, []byte) bool { return true }); err != nil {
				t.Error(err)
			}
		},
		"merge": func(t *testing.T, e *lss.Engine) {
			churn(t, e, 200)
			lss.SettleMerged(e)
		},
	}
	for name, find := range finders {
		t.Run(name, func(t *testing.T) {
			fs := faultfs.NewDisk().FS()
			var none damageRecorder
			o := scrubOptions(fs, true, &none)
			o.ScrubInterval = 0
			e := mustOpen(t, o)
			want := fill(t, e)
			if name == "merge" { // replace the other keys of the segment
				for i := range 24 {
					if i != 5 {
						mustCommit(t, e, set(fmt.Sprintf("key %02d", i), "short"))
					}
				}
			}
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			for file, b := range scrubbedFiles(t, fs) {
				if at := bytes.Index(b, []byte(want["key 05"])); at >= 0 && strings.HasSuffix(file, ".seg") {
					damageByte(t, fs, "data/"+file, at, b[at])
				}
			}
			for start := range 3 {
				var recorder damageRecorder
				o := scrubOptions(fs, false, &recorder)
				o.ScrubInterval = 0
				e := mustOpen(t, o)
				if start == 2 {
					mustCommit(t, e, set("key 05", "anew"))
				}
				find(t, e)
				if err := e.Close(); err != nil {
					t.Fatal(err)
				}
				if keys := recorder.all(); !slices.Equal(keys, []string{"key 05"}) {
					t.Errorf("start %d: OnDamage got the keys %q, want key 05", start, keys)
				}
			}
			var recorder damageRecorder
			e = mustOpen(t, scrubOptions(fs, false, &recorder))
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			if keys := recorder.all(); len(keys) != 0 {
				t.Errorf("after a new write OnDamage got the keys %q, want none", keys)
			}
		})
	}
}
