package enginebench

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// Options configure a measurement.
type Options struct {
	Engine     string
	Dir        string        // an empty directory
	Keys       uint64        // number of keys, at least 1
	ValueBytes int           // size of each value
	Length     time.Duration // duration of each load
}

// Names returns the names of all engines, the default one first.
func Names() []string {
	var names []string
	for _, d := range engines.Drivers() {
		names = append(names, d.Name)
	}
	return names
}

// Durable reports whether an engine stores its data on disk.
func Durable(engine string) bool {
	return slices.ContainsFunc(engines.Drivers(), func(d storage.Driver) bool { return d.Name == engine && d.Durable })
}

func (o *Options) open() (storage.Engine, error) {
	e, _, err := engines.Open(storage.Options{Engine: o.Engine, Dir: o.Dir, Node: "bench", MayLog: func() bool { return true }})
	return e, err
}

// key returns the key with number n. The order of keys differs from that of their numbers.
func key(n uint64) []byte { return fmt.Appendf(nil, "bench/%016x", n*0x9e3779b97f4a7c15) }

// diskBytes returns the total size of all files below dir.
func diskBytes(dir string) (n int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // the engine has just removed the file
		}
		if info, err := d.Info(); err == nil && info.Mode().IsRegular() {
			n += info.Size()
		}
		return nil
	})
	return n
}
