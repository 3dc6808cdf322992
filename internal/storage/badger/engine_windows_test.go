package badger

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// The engine starts, closes while another program reads its log, and starts again.
func TestWindowsReaderOfLog(t *testing.T) {
	o := Options{
		Options: storage.Options{CacheBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler)},
		Folder:  filepath.Join(t.TempDir(), Name),
	}
	for _, create := range []bool{true, false} {
		o.Create = create
		e, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		reader, err := os.Open(filepath.Join(o.Folder, e.library.logs.memory))
		if err := errors.Join(err, e.Close(), reader.Close()); err != nil {
			t.Fatal(err)
		}
	}
}
