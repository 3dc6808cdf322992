package lss_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// sealedStore returns a disk with a store that has several sealed segments.
func sealedStore(t *testing.T) *faultfs.Disk {
	t.Helper()
	disk := faultfs.NewDisk()
	e := mustOpen(t, options(disk.FS(), true))
	for i := range 200 {
		mustCommit(t, e, set(fmt.Sprint(i), strings.Repeat("v", 1000)))
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return disk
}

// onHintOpen returns a file system that calls before when a hint file is opened.
func onHintOpen(disk *faultfs.Disk, before func()) vfs.FS {
	return faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if op.Kind == errorfs.OpOpen && strings.HasSuffix(op.Path, ".hint") {
			before()
		}
		return nil
	})
}

// TestOpenInParallel checks that segments are read concurrently: the first read waits
// until a second one has begun.
func TestOpenInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := sealedStore(t)
		var arrived atomic.Int64
		two := make(chan struct{})
		o := options(onHintOpen(disk, func() {
			if arrived.Add(1) == 2 {
				close(two)
			}
			<-two
		}), false)
		e := mustOpen(t, o)
		if n := e.Stats().Keys; n != 200 {
			t.Errorf("%d keys, want 200", n)
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

// TestOpenLogsProgress checks that an opening logs its progress each second if it
// takes longer than a second.
func TestOpenLogsProgress(t *testing.T) {
	for _, test := range []struct {
		each     time.Duration // delay of each hint file
		recorder bool
	}{{time.Millisecond, false}, {1100 * time.Millisecond, true}} {
		synctest.Test(t, func(t *testing.T) {
			disk := sealedStore(t)
			var log bytes.Buffer
			o := options(onHintOpen(disk, func() { time.Sleep(test.each) }), false)
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
			e := mustOpen(t, o)
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			recorder := regexp.MustCompile(`msg="opening the store" segments=[1-9]\d* of=[1-9]`).MatchString(log.String())
			if recorder != test.recorder {
				t.Errorf("with a delay of %v for each segment, the log is: %s", test.each, &log)
			}
		})
	}
}
