package badger

import (
	"path/filepath"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func TestLowDiskGetsDeletedSpaceBackWithoutFurtherWrites(t *testing.T) {
	const keys, valueBytes = 64, 128 << 10
	o := collectOptions(filepath.Join(t.TempDir(), "badger"), nil, &countingWork{t: t})
	e := mustOpen(t, o)
	replaceAll(t, e)
	for key := range keys {
		mustCommit(t, e, kvstore.Write{Key: []byte{0, byte(key)}, Value: make([]byte, valueBytes)})
	}
	c := collector{library: e.library, admit: o.Background, lowOnSpace: func() bool { return true }}
	if err := c.reclaim(); err != nil || c.mustReclaim() {
		t.Errorf("the tables are compacted again although nothing has changed: %v", err)
	}
	before := e.Stats().DiskBytes
	for key := range keys {
		mustCommit(t, e, kvstore.Write{Key: []byte{0, byte(key)}, Delete: true, Frees: valueBytes})
	}
	if !c.mustReclaim() {
		t.Fatal("the tables are not compacted")
	}
	if err := c.reclaim(); err != nil {
		t.Fatal(err)
	}
	if freed := before - e.Stats().DiskBytes; freed < keys*valueBytes*3/4 {
		t.Errorf("%d bytes were freed", freed)
	}
	mustCommit(t, e, kvstore.Write{Key: []byte("later"), Value: []byte("x")})
	e = reopen(t, e, o)
	checkLastRound(t, e)
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}
