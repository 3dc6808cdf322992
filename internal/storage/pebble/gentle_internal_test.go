package pebble

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/bubble"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// slowFS has files whose writes take a while.
type slowFS struct{ vfs.FS }

func (s slowFS) Create(name string, c vfs.Category) (vfs.File, error) {
	f, err := s.FS.Create(name, c)
	return slowFile{f}, err
}

type slowFile struct{ vfs.File }

func (f slowFile) Write(p []byte) (int, error) {
	time.Sleep(workTime)
	return f.File.Write(p)
}

// Compactions pause between their writes while the reclaimer works. Nothing else does.
func TestGentleCompactions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pacer := new(gentlePacer)
		fs := gentleFS{slowFS{faultfs.NewDisk().FS()}, pacer}
		for _, c := range []struct {
			category vfs.Category
			active   bool
			want     time.Duration
		}{
			{compactionCategory, true, workTime + pauseShare*workTime},
			{compactionCategory, false, workTime},
			{"pebble-memtable-flush", true, workTime},
		} {
			pacer.reclaiming.Store(c.active)
			f, err := fs.Create("table", c.category)
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			if _, err := f.Write([]byte("data")); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took != c.want {
				t.Errorf("a write of %s takes %v while the reclaimer works is %t; want %v", c.category, took, c.active, c.want)
			}
			if err := f.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestClosingEndsGentlePause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		closing := make(chan struct{})
		pacer := &gentlePacer{closing: closing}
		pacer.reclaiming.Store(true)
		time.AfterFunc(time.Millisecond, func() { close(closing) })
		began := time.Now()
		pacer.pause(workTime)
		if took := time.Since(began); took != time.Millisecond {
			t.Errorf("the pause took %v, although the engine closed after 1ms", took)
		}
	})
}
