package badger

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// TestTimestamps checks that badger must keep the versions that open snapshots need.
func TestTimestamps(t *testing.T) {
	var discard uint64
	c := newTimestamps(10, func(ts uint64) { discard = ts })
	expect := func(what string, want uint64) {
		t.Helper()
		if discard != want {
			t.Errorf("%s: versions before %d may be discarded, want %d", what, discard, want)
		}
	}
	expect("at first", 10)
	a, b := c.acquire(), c.acquire()
	c.advance(c.next())
	expect("with two snapshots of 10", 10)
	if now := c.acquire(); a != 10 || b != 10 || now != 11 {
		t.Errorf("the snapshots have the timestamps %d, %d and %d, want 10, 10 and 11", a, b, now)
	}
	c.advance(c.next())
	c.release(a)
	expect("with one of 10 and one of 11", 10)
	c.release(b)
	expect("with one of 11", 11)
	c.release(11)
	expect("in the end", 12)
}

// TestLoggedError checks that the engine fails when badger only logs an error, as it
// does when a sync of its value log fails.
func TestLoggedError(t *testing.T) {
	var reported []error
	e, err := Open(Options{
		CacheBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler), OnFailure: func(err error) { reported = append(reported, err) },
		Folder: filepath.Join(t.TempDir(), "badger"), Create: true, MemTableBytes: 1 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
	commit := func() error {
		done := make(chan error, 1)
		e.Commit([]kvstore.Write{{Key: []byte("key"), Value: []byte("value")}}, kvstore.Sync, func(err error) { done <- err })
		return <-done
	}
	if err := commit(); err != nil {
		t.Fatal(err)
	}
	broken := errors.New("input/output error")
	e.library.log.Errorf("Error while curlf sync: %v\n", broken)
	e.library.log.Errorf("another")
	_, getErr := e.Get([]byte("key"))
	for i, err := range []error{commit(), getErr, e.library.Apply(nil), e.Close()} {
		if err == nil || i != 2 && !errors.Is(err, storage.ErrFailed) || !strings.Contains(err.Error(), "curlf sync: input/output error") {
			t.Errorf("%d: %v, want ErrFailed and the logged error", i, err)
		}
	}
	if len(reported) != 1 {
		t.Errorf("OnFailure was called %d times: %v", len(reported), reported)
	}
}

// fixedSpace is a file system with a fixed amount of free space.
type fixedSpace struct {
	vfs.FS
	free uint64
}

func (s fixedSpace) GetDiskUsage(string) (usage pebblevfs.DiskUsage, err error) {
	usage.AvailBytes = s.free
	return usage, nil
}

func TestCheckSpace(t *testing.T) {
	err := checkSpace(fixedSpace{free: minFree - 1}, "data", 0)
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "134217727 bytes of the disk are free, but 134217728 are needed") {
		t.Errorf("error %v does not contain the free and the needed space", err)
	}
	if err := checkSpace(fixedSpace{free: minFree}, "data", 0); err != nil {
		t.Errorf("with enough space: %v", err)
	}
	if err := checkSpace(fixedSpace{free: minFree}, "data", 1); err == nil {
		t.Error("with one byte too little: no error")
	}
}

// TestFullDisk checks the engine on a full disk. It must fail before it writes a
// transaction, and must not collect garbage. With free space again, all durable data
// must be there.
func TestFullDisk(t *testing.T) {
	ticks := make(chan time.Time)
	o := collectOptions(filepath.Join(t.TempDir(), "badger"), ticks, &countingWork{t: t})
	e := mustOpen(t, o)
	replaceAll(t, e)
	e = compactAndReopen(t, e, o)
	e.library.disk = fixedSpace{free: minFree + rewriteBytes - 1}
	ticks <- time.Time{}
	ticks <- time.Time{}
	if _, err := os.Stat(filepath.Join(o.Folder, firstLog)); err != nil {
		t.Errorf("the first file of the value log was rewritten without enough space: %v", err)
	}
	mustCommit(t, e, kvstore.Write{Key: []byte("fits"), Value: []byte("value")})
	e = reopen(t, e, o)
	e.library.disk = fixedSpace{free: minFree - 1}
	done := make(chan error, 1)
	e.Commit([]kvstore.Write{{Key: []byte("does not"), Value: []byte("value")}}, kvstore.Sync, func(err error) { done <- err })
	if err := <-done; !errors.Is(err, storage.ErrFailed) || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("commit on a full disk: %v, want ErrFailed and ENOSPC", err)
	}
	if err := e.Close(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("close: %v, want the failure", err)
	}
	o.Create = false
	e = mustOpen(t, o)
	checkLastRound(t, e)
	if _, err := e.Get([]byte("does not")); !errors.Is(err, kvstore.ErrNotFound) {
		t.Errorf("the key that did not fit: %v, want ErrNotFound", err)
	}
	if v, err := e.Get([]byte("fits")); err != nil || string(v) != "value" {
		t.Errorf("the key that did fit reads %q, %v", v, err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}
