package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/keyfile"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// DefaultCacheBytes is the default size of an engine's block cache. It is enough for
// the hot blocks and all filters of about ten million keys, and small enough for a
// machine that also runs other programs.
const DefaultCacheBytes = 64 << 20

// SpaceCheckInterval is how often engines ask Options.LowOnSpace. The deletes of one interval share the work of reclaiming.
const SpaceCheckInterval = 2 * time.Second

// Options say which engine to open, and for which node. Each durable engine gets them whole, as
// a part of its own options.
type Options struct {
	// Engine is the name of an engine.
	Engine string
	// Dir is the data directory. Open creates it if it does not exist. Engines that are
	// not durable ignore it.
	Dir string
	// Node is the ID of the node that the data belongs to.
	Node id.Node
	// KeyFile is the file with the keys that encrypt the data; package keyfile has its
	// format. If it is empty, the data is not encrypted. Engines that are not durable
	// ignore it.
	KeyFile string
	// Keys are the keys of KeyFile. Open sets them.
	Keys []keyfile.Key
	// Compress says that new records may be compressed. Open sets it, because earlier programs
	// cannot read them.
	Compress bool
	// MayLog, if not nil, reports whether no older program will use the directory again. Then pebble begins a log of its own.
	// Commit calls it, so it must not block.
	MayLog func() bool
	// MarkLogged gives the directory FormatLogged. Open sets it.
	MarkLogged func() error
	// OnFence, if not nil, gets the function that gives the directory FormatFenced. Open calls it unless the engine has no directory.
	OnFence func(fence func() error)
	// OnOpen, if not nil, gets a function that returns ErrEmptied once the files of the directory are gone. Open calls it unless the
	// engine has no directory.
	OnOpen func(check func() error)
	// CacheBytes is the size of the block cache, for engines that have one. 0 means
	// DefaultCacheBytes.
	CacheBytes int64
	// ContinuedBytes is the total size of the values that the caller keeps in memory to continue them (kvstore.Write.Kept).
	// The log of pebble makes space for them.
	ContinuedBytes int64
	// Cores is the number of cores that may commit at a time. Pebble runs enough background work in parallel to keep up with them.
	Cores int
	// MemoryBytes is the memory limit of an engine that is not durable. 0 means no
	// limit.
	MemoryBytes int64
	// Logger receives the engine's log. nil discards it.
	Logger *slog.Logger
	// OnFailure, if not nil, is called once when the engine fails. It may be called
	// from any goroutine. It must not block and must not use the engine. All later
	// commits fail with the same error.
	OnFailure func(error)
	// OnLog, if not nil, is called by Open with the log of pebble or lss. The latest call has that of the returned engine.
	OnLog func(Log)
	// OnDamage, if not nil, is called for each key whose record is lost because of
	// damage on the disk: when the engine finds the damage, and at each start until the
	// key is written again. It may be called from any goroutine, with locks of the
	// engine held. It must not block and must not use the engine. Only lss calls it;
	// other engines fail when they find damage.
	OnDamage func(key []byte)
	// Discard, if not nil, lets pebble give up damaged ranges of keys. Open calls it with
	// an engine that still has them, and it must not read them. It makes the consequences
	// durable, and returns the ranges to remove, which include the damaged ones. After a
	// crash it is called again. If it returns an error, the engine opens with the damage.
	Discard func(e Engine, damaged kvstore.Discarded) (kvstore.Lost, error)
	// OnKept, if not nil, is called by Open if the engine keeps the files of discarded keys. Its error is that of Open.
	OnKept func(*Kept) error
	// Salvage, if not nil, says that an operator accepts damage. Each failed read of a table then counts as damage. Unless
	// the engine keeps files already, Open verifies all tables, and calls Salvage with its progress. An error of Salvage ends Open.
	Salvage func(verified, tables int) error
	// ScrubInterval is the time in which the engine reads and verifies all its sealed
	// data once. 0 turns this off. Only lss and pebble do it; other engines verify data
	// when they read it.
	ScrubInterval time.Duration
	// Background admits the engine's background work. nil means DefaultBackgroundBytes
	// a second. bolt has no such work. pebble compacts without it, because commits wait
	// for that, and uses it only to scrub and to give back the space of replaced data.
	Background Background
	// Throttled, if not nil, reports whether requests are so slow that background work
	// should use less of the machine. It is called often and from any goroutine. It
	// must not block and must not use the engine.
	Throttled func() bool
	// LowOnSpace, if not nil, reports whether the disk is low on space or full. pebble, lss and badger then accept more work to reclaim
	// the space of deleted data. They call it like Throttled, about once per SpaceCheckInterval.
	LowOnSpace func() bool
	// TimeShare, if not nil, returns the share of the time for which a compaction or a write-back of pebble should work, or 0
	// for no limit. It is called like Throttled.
	TimeShare func() float64
	// Buckets are the bounds of the histogram of sync durations. Without them,
	// durations are not counted.
	Buckets []time.Duration
	// FS is the file system of the data directory. nil means the one of the operating
	// system.
	FS vfs.FS
}

// Driver describes an engine to Open.
type Driver struct {
	// Name is the name of the engine, and of its folder in the data directory.
	Name string
	// Durable reports whether the engine stores its data on disk. Other engines start
	// empty and need no directory.
	Durable bool
	// Compresses reports whether the engine compresses records if Options.Compress is set.
	Compresses bool
	// Ingests reports whether the engine accepts kvstore.Bulk.
	Ingests bool
	// Need estimates how many bytes of disk space the engine needs for itself: for its
	// logs, and to reclaim the space of replaced data.
	Need uint64
	// Reuses says that the engine reports Stats.ReusableBytes. The Stats of other engines are too slow for each measurement of space.
	Reuses bool
	// Open opens the engine in its folder. If create is true, the folder does not exist
	// and Open creates it. Otherwise a folder without a complete store is an error. The
	// options are valid and have their defaults.
	Open func(dir string, create bool, o Options) (Engine, error)
	// Unlock returns an ErrKeyFile if Options.Keys do not open the engine's folder. It
	// changes nothing. Only encrypted engines have this function.
	Unlock func(dir string, o Options) error
	// Encrypted is the same engine with encrypted files. It has another name and folder.
	// Only durable engines have it.
	Encrypted *Driver
	// CopyRoom returns an upper estimate of the disk space that the engine needs while
	// this many keys are written to it in order. bytes is the size of all keys and
	// values. Only durable engines have this function.
	CopyRoom func(keys, bytes uint64) uint64
	// Check verifies all checksums and reports all pairs of an engine's folder that is
	// not open. It changes nothing. It returns an error if it could not check
	// everything. Only durable engines have this function.
	Check func(dir string, o CheckOptions, x Examiner) error
}

// WithDefaults replaces zero values by the defaults.
func (o Options) WithDefaults() Options {
	if o.CacheBytes == 0 {
		o.CacheBytes = DefaultCacheBytes
	}
	if o.Background == nil {
		o.Background = AtRate(DefaultBackgroundBytes)
	}
	if o.OnDamage == nil {
		o.OnDamage = func([]byte) {}
	}
	if o.OnLog == nil {
		o.OnLog = func(Log) {}
	}
	if o.MayLog == nil {
		o.MayLog = func() bool { return false }
	}
	if o.MarkLogged == nil {
		o.MarkLogged = func() error { return nil }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// validate returns the driver of the configured engine. It reports all invalid options
// at once.
func (o Options) validate(drivers []Driver) (Driver, error) {
	driver, err := o.driver(drivers)
	faults := []error{err}
	if _, err := id.ParseNode(string(o.Node)); err != nil {
		faults = append(faults, err)
	}
	if driver.Durable && o.Dir == "" {
		faults = append(faults, fmt.Errorf("storage engine %q needs a data directory", o.Engine))
	}
	if o.CacheBytes < 0 {
		faults = append(faults, fmt.Errorf("cache size is %d bytes; it must not be negative", o.CacheBytes))
	}
	if o.MemoryBytes < 0 {
		faults = append(faults, fmt.Errorf("memory limit is %d bytes; it must not be negative", o.MemoryBytes))
	}
	if o.ScrubInterval < 0 {
		faults = append(faults, fmt.Errorf("scrub interval is %v; it must not be negative", o.ScrubInterval))
	}
	return driver, errors.Join(faults...)
}

// driver returns the driver of the configured engine, which is the encrypted one if there
// is a key file.
func (o Options) driver(drivers []Driver) (Driver, error) {
	d, err := FindDriver(o.Engine, drivers)
	switch {
	case err != nil || !d.Durable || o.KeyFile == "":
		return d, err
	case d.Encrypted == nil:
		return d, fmt.Errorf("storage engine %q cannot encrypt its data", d.Name)
	}
	return *d.Encrypted, nil
}

// readKeys sets the keys of the key file.
func (o *Options) readKeys() (err error) {
	if o.KeyFile != "" {
		o.Keys, err = keyfile.Read(o.KeyFile)
	}
	return err
}

// FindDriver returns the driver with this name, which may be that of an encrypted engine.
func FindDriver(name string, drivers []Driver) (Driver, error) {
	names := make([]string, 0, len(drivers))
	for _, d := range drivers {
		if d.Name == name {
			return d, nil
		}
		if d.Encrypted != nil && d.Encrypted.Name == name {
			return *d.Encrypted, nil
		}
		names = append(names, d.Name)
	}
	return Driver{}, fmt.Errorf("storage engine %q is unknown; the engines are %s", name, strings.Join(names, ", "))
}
