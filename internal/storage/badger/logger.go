package badger

import (
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// badgerLogger writes badger's messages to the engine's log. It keeps the first error,
// because badger does not return all errors.
type badgerLogger struct {
	log      *slog.Logger
	first    storage.Failure
	retrying atomic.Bool                 // badger repeatedly tries to flush a memtable
	callback atomic.Pointer[func(error)] // called with each error; nil until the engine exists
}

// err returns the first error, or nil if there was none.
func (l *badgerLogger) err() error { return l.first.Err() }

// onError sets the function that is called with each error. If there was an error
// already, it calls f at once.
func (l *badgerLogger) onError(f func(error)) {
	l.callback.Store(&f)
	if err := l.err(); err != nil {
		f(err)
	}
}

// Errorf implements badger.Logger.
func (l *badgerLogger) Errorf(format string, args ...any) {
	// badger empties a flushed log and then removes it, which fails on Windows while another program reads the file.
	// No data is lost, and the next start removes the file.
	if strings.HasPrefix(format, "while deleting file") && slices.ContainsFunc(args, isFailedRemoval) {
		l.Warningf(format, args...)
		return
	}
	err := fmt.Errorf(strings.TrimSpace(format), args...)
	if strings.Contains(format, "retrying") {
		l.retrying.Store(true)
	}
	l.first.Set(err)
	if fail := l.callback.Load(); fail != nil {
		(*fail)(err)
	}
}

func isFailedRemoval(arg any) bool {
	err, ok := arg.(*fs.PathError)
	return ok && err.Op == "remove"
}

// Warningf implements badger.Logger.
func (l *badgerLogger) Warningf(format string, args ...any) {
	storage.Logf(l.log, slog.LevelWarn, Name, format, args...)
}

// Infof implements badger.Logger. These messages are frequent and only useful for
// debugging badger, so it logs them at debug level.
func (l *badgerLogger) Infof(format string, args ...any) {
	storage.Logf(l.log, slog.LevelDebug, Name, format, args...)
}

// Debugf implements badger.Logger.
func (l *badgerLogger) Debugf(format string, args ...any) { l.Infof(format, args...) }
