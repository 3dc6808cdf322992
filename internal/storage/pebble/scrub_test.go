package pebble_test

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

const scrubInterval = 256 * time.Minute

// scrubbed returns an engine that has several tables and no compaction to do. Its first part of an interval has not ended.
func scrubbed(t *testing.T, b storage.Background, log *bytes.Buffer) (*pebble.Engine, vfs.FS) {
	t.Helper()
	fs := faultfs.NewDisk().FS()
	o := options(fs, true)
	o.ScrubInterval, o.Background = scrubInterval, b
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	e := mustOpen(t, o)
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 1<<10)
	for i := range 250 {
		_, _ = random.Read(value)
		mustCommit(t, e, string([]byte{'k', byte(i)}), bytes.Clone(value), kvstore.Sync)
	}
	time.Sleep(time.Second)
	return e, fs
}

// TestScrubbing checks that each interval reads all tables once, and reports damage that no read has met.
func TestScrubbing(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		background := new(admitted)
		e, fs := scrubbed(t, background, &log)
		time.Sleep(scrubInterval)
		whole := e.Stats().Scrub
		if whole.Passes != 1 || whole.Found != 0 || whole.Bytes < 100<<10 || background.bytes.Load() < int64(whole.Bytes)*9/10 {
			t.Errorf("after one interval: %+v, and %d bytes were admitted", whole, background.bytes.Load())
		}
		tables := damage(t, fs, ".sst")
		time.Sleep(scrubInterval)
		if s := e.Stats().Scrub; s.Passes != 2 || s.Found != uint64(tables) || tables == 0 {
			t.Errorf("after %d tables were damaged: %+v", tables, s)
		}
		mustCommit(t, e, "the engine goes on", nil, kvstore.Sync)
		if err := e.Close(); err != nil {
			t.Error(err)
		}
		if n := strings.Count(log.String(), "scrubbing found damage"); n != tables {
			t.Errorf("the log names %d of %d damaged tables: %s", n, tables, &log)
		}
	})
}

// TestCloseEndsScrubbing checks that Close does not wait for admission, and that the unread rest is no damage.
func TestCloseEndsScrubbing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		e, _ := scrubbed(t, storage.AtRate(1), &log)
		time.Sleep(scrubInterval)
		if s := e.Stats().Scrub; s.Bytes != 0 {
			t.Errorf("tables were read without admission: %+v", s)
		}
		began := time.Now()
		if err := e.Close(); err != nil || time.Since(began) > time.Second || log.Len() > 0 {
			t.Errorf("Close: %v after %v, with the log %q", err, time.Since(began), &log)
		}
	})
}
