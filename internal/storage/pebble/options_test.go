package pebble

import (
	"bytes"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// TestLogger checks that pebble's fatal messages stop the disk, and that its info
// messages are not logged by default.
func TestLogger(t *testing.T) {
	var out bytes.Buffer
	disk := vfs.NewFailStop(faultfs.NewDisk().FS(), nil)
	l := pebbleLogger{slog.New(slog.NewTextHandler(&out, nil)), disk}
	l.Infof("flushed %d", 1)
	if out.Len() != 0 {
		t.Errorf("an info message of pebble is logged: %s", &out)
	}
	l.Errorf("trouble %d", 2)
	if !strings.Contains(out.String(), "trouble 2") {
		t.Errorf("an error of pebble is logged as %q", &out)
	}
	if disk.Err() != nil {
		t.Errorf("the disk has stopped before the fatal message: %v", disk.Err())
	}
	l.Fatalf("manifest %d", 3)
	if err := disk.Err(); err == nil || err.Error() != "manifest 3" {
		t.Errorf("after a fatal message the disk has the failure %v", err)
	}
}

func TestCompactionsFollowTheCores(t *testing.T) {
	catchUp := min(catchUpCompactions, runtime.GOMAXPROCS(0)/2)
	for _, c := range []struct{ cores, usual, throttled int }{{0, 1, 1}, {2, 1, 1}, {8, 2, 1}, {32, 8, 4}, {96, 8, 4}} {
		o := Options{Cores: c.cores}
		if lower, upper := o.compactions(); lower != c.usual || upper != max(c.usual, catchUp) {
			t.Errorf("%d cores run %d to %d compactions; want %d to %d", c.cores, lower, upper, c.usual, max(c.usual, catchUp))
		}
		o.Throttled = func() bool { return true }
		if lower, upper := o.compactions(); lower != c.throttled || upper != c.throttled {
			t.Errorf("%d cores run %d to %d compactions while requests are slow; want %d", c.cores, lower, upper, c.throttled)
		}
	}
}
