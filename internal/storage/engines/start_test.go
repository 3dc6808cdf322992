//go:build long || race

package engines_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/badger"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// mustHaveAll starts on some files, which must have all acknowledged data.
func (s *specimen) mustHaveAll(t *testing.T, what string, files faultfs.Image) {
	t.Helper()
	o, _ := s.place(t, files)
	if got, err := s.start(o); got != hasAll {
		t.Errorf("%s: the engine %s: %v", what, got, err)
	}
}

// mustRefuse starts on some files, and returns the remedy of the refusal, which must name the damaged one.
func (s *specimen) mustRefuse(t *testing.T, files faultfs.Image, name string) (remedy string) {
	t.Helper()
	got, err := s.tryDamaged(t, files, name, faultfs.Content{})
	refusal, ok := errors.AsType[*storage.Refusal](err)
	if got != refuses || !ok {
		t.Fatalf("%s is damaged, and the outcome is %q: %v", name, got, err)
	}
	return refusal.Remedy
}

// newestFile returns the last name of the files whose name and content contain these texts.
func newestFile(files faultfs.Image, inName, inContent string) (newest string) {
	for name, content := range files {
		if strings.Contains(name, inName) && strings.Contains(content.Data, inContent) {
			newest = max(newest, name)
		}
	}
	return newest
}

// edited returns a copy of the files in which f has changed one.
func edited(files faultfs.Image, name string, f func([]byte) []byte) faultfs.Image {
	b := make([]byte, files[name].Size)
	copy(b, files[name].Data)
	b = f(b)
	files = maps.Clone(files)
	files[name] = faultfs.NewContent(b, len(b))
	return files
}

// TestOldRecordOfSyncs starts with an old file SYNCED, as after a power cut or after a release that does not know it.
func TestOldRecordOfSyncs(t *testing.T) {
	long.Only(t)
	forEachDurable(t, func(t *testing.T, d storage.Driver) {
		s, name := newSpecimen(t, d.Name, "", 1), path.Join(d.Name, synced.FileName)
		old := s.stopped[name]
		s.run(t, true)
		s.killed[name], s.stopped[name] = old, old
		s.mustHaveAll(t, "after a kill", s.killed)
		s.mustHaveAll(t, "after a stop", s.stopped)
	})
}

// TestTornManifest starts with a manifest whose last record a power cut has torn.
func TestTornManifest(t *testing.T) {
	for engine, record := range map[string]string{
		pebble.Name: "sum!\x08\x00\x01contents",
		badger.Name: "\x00\x00\x00\x08sum!contents",
	} {
		t.Run(engine, func(t *testing.T) {
			s := newSpecimen(t, engine, "", 1)
			for _, tail := range []string{record[:3], record[:10], record, strings.Repeat("\x00", 40) + record} {
				files := edited(s.killed, newestFile(s.killed, "/MANIFEST", ""), func(b []byte) []byte { return append(b, tail...) })
				s.mustHaveAll(t, fmt.Sprintf("%q", tail), files)
				delete(files, path.Join(engine, synced.FileName))
				s.mustHaveAll(t, fmt.Sprintf("%q without a record of syncs", tail), files)
			}
		})
	}
}

// TestManifestOfOlderRelease damages the middle of a manifest in a directory without a record of syncs.
func TestManifestOfOlderRelease(t *testing.T) {
	for _, engine := range []string{pebble.Name, badger.Name} {
		t.Run(engine, func(t *testing.T) {
			s := newSpecimen(t, engine, "", 1)
			name := newestFile(s.stopped, "/MANIFEST", "")
			delete(s.stopped, path.Join(engine, synced.FileName))
			s.mustRefuse(t, edited(s.stopped, name, func(b []byte) []byte {
				b[len(b)/3] ^= 1
				return b
			}), name)
		})
	}
}

// noBackground admits no background work.
type noBackground struct{}

func (noBackground) Step(int, <-chan struct{}) bool { return false }
func (noBackground) Done()                          {}

// TestAcceptLoss loses the last write, and does what the refusal says. The engine must then have all earlier writes.
func TestAcceptLoss(t *testing.T) {
	const value = "the last write"
	forEachDurable(t, func(t *testing.T, d storage.Driver) {
		s := newSpecimen(t, d.Name, "", 1)
		o, read := s.place(t, s.stopped)
		o.Background = noBackground{} // lss would move older values behind the last write
		e, _, err := storage.Open(o, s.driver)
		must(t, err)
		must(t, storage.Commit(e, kvstore.Sync, s.nextBatch(kvstore.Sync)...))
		before := read()
		put(t, e, specimenKey(0), value)
		files := read()
		must(t, e.Close())

		name := newestFile(files, "", value)
		files = edited(files, name, func(b []byte) []byte {
			if strings.HasSuffix(name, ".bolt") {
				return slices.Concat([]byte(before[name].Data[:2*os.Getpagesize()]), b[2*os.Getpagesize():]) // the meta pages
			}
			return b[:strings.Index(string(b), value)]
		})
		rest, ok := strings.CutPrefix(s.mustRefuse(t, files, name), storage.AcceptLoss)
		if !ok {
			t.Fatalf("the remedy is %q", rest)
		}
		delete(files, path.Join(d.Name, synced.FileName))
		if rest != "" {
			var size int
			_, err := fmt.Sscanf(rest, ", and truncate the file to %d bytes", &size)
			must(t, err)
			files = edited(files, name, func(b []byte) []byte { return b[:size] })
		}
		s.mustHaveAll(t, "after the remedy", files)
	})
}
