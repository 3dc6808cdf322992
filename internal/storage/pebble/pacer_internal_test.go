package pebble

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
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

// timeToWrite returns how long 100 writes to a new file take.
func timeToWrite(t *testing.T, p *pacer, c vfs.Category) time.Duration {
	t.Helper()
	f, err := restingFS{slowFS{faultfs.NewDisk().FS()}, p}.Create("table", c)
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for range 100 {
		if _, err := f.Write([]byte("data")); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return time.Since(began)
}

func TestCompactionsRestBesideClients(t *testing.T) {
	closed := make(chan struct{})
	close(closed)
	synctest.Test(t, func(t *testing.T) {
		for name, tt := range map[string]struct {
			category vfs.Category
			share    float64
			level0   int32
			closing  chan struct{}
			want     time.Duration
		}{
			"beside clients":       {compactionCategory, 0.25, l0BehindTables - 1, nil, 400 * workTime},
			"without clients":      {compactionCategory, 0, 0, nil, 100 * workTime},
			"the engine is behind": {compactionCategory, 0.25, l0BehindTables, nil, 100 * workTime},
			"the engine closes":    {compactionCategory, 0.25, 0, closed, 100 * workTime},
			"a flush":              {"pebble-memtable-flush", 0.25, 0, nil, 100 * workTime},
		} {
			p := &pacer{share: func() float64 { return tt.share }, closing: tt.closing}
			p.noteLevel0(tt.level0)
			if took := timeToWrite(t, p, tt.category); took != tt.want {
				t.Errorf("%s: the writes take %v; want %v", name, took, tt.want)
			}
		}
	})
}
