package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"syscall"

	"github.com/dynamo-kv/dynamo/internal/osutil/oserr"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Errors of Run and Abort, for errors.Is. They also return ErrInUse, ErrForeign and
// ErrDamaged of package storage.
var (
	// ErrInvalid means that the options are invalid for this directory.
	ErrInvalid = errors.New("invalid migration")
	// ErrOther means that there is an unfinished migration to another engine.
	ErrOther = errors.New("another migration is unfinished")
	// ErrNoRoom means that the disk has too little free space for the copy.
	ErrNoRoom = errors.New("the disk has no space for the copy")
	// ErrDiffers means that the copy differs from the data of the old engine, which
	// keeps the data.
	ErrDiffers = errors.New("the copy differs")
)

// Options describe a migration.
type Options struct {
	// Dir is the data directory of a stopped node.
	Dir string
	// From is the engine that must have the data. If it is empty, any engine may have
	// it.
	From string
	// To is the new engine. It may be the old one if the data is encrypted or decrypted.
	To string
	// KeyFile is the file with the keys of encrypted data; package keyfile has its format.
	// With it, the copy is encrypted.
	KeyFile string
	// Decrypt says that the copy is not encrypted, although there is a KeyFile.
	Decrypt bool
	// Keep renames the files of the old engine instead of removing them.
	Keep bool
	// Progress, if not nil, is called regularly, and at the beginning and the end of
	// each phase. It is called by the goroutine that called Run.
	Progress func(Progress)
	// Logger receives the log of the engines. nil discards it.
	Logger *slog.Logger
	// FS is the file system of the directory. nil means the one of the operating
	// system.
	FS vfs.FS

	limits limits // zero means the default limits
}

// Phase is a phase of a migration.
type Phase uint8

// The phases, in order.
const (
	Counting Phase = iota
	Copying
	Verifying
)

// String returns the phase's name.
func (p Phase) String() string { return [...]string{"counting", "copying", "verifying"}[p] }

// Progress is the progress of a phase.
type Progress struct {
	Phase                 Phase
	Keys, Bytes           uint64
	TotalKeys, TotalBytes uint64 // zero in the phase Counting
}

// Result describes a finished migration.
type Result struct {
	Identity storage.Identity // of the directory after the migration
	From     string
	// Nothing reports that the new engine already had the data.
	Nothing bool
	// Keys and Bytes are the size of the data, and Hash is its SHA-256 over all keys
	// and values with their lengths.
	Keys, Bytes uint64
	Hash        string
	// Written and Deleted are the numbers of keys that this run has written to the copy
	// and deleted from it.
	Written, Deleted uint64
	// Kept is the path of the old engine's files, if they are kept.
	Kept string
}

// migration is a running migration.
type migration struct {
	o        Options // with their defaults
	drivers  []storage.Driver
	dir      *storage.Offline
	from, to string
	old      storage.Engine // open during the steps before the rename
	total    digest         // of the old engine; zero until it is counted
	result   Result
}

// Run moves the data of a directory to another engine. It can be interrupted by ctx, an
// error or a crash. Then one of the two engines has all the data, and another call of
// Run does the rest. Abort is only needed after ErrDiffers.
func Run(ctx context.Context, o Options, drivers ...storage.Driver) (_ Result, err error) {
	o.limits = cmp.Or(o.limits, defaultLimits())
	if o.Progress == nil {
		o.Progress = func(Progress) {}
	}
	r := &migration{o: o, drivers: drivers, to: o.To}
	if o.KeyFile != "" && !o.Decrypt {
		r.to = storage.EncryptedName(o.To)
	}
	if err := r.validate(); err != nil {
		return Result{}, err
	}
	if r.dir, err = storage.HoldOffline(storage.Options{Dir: o.Dir, KeyFile: o.KeyFile, FS: o.FS, Logger: o.Logger, OnKept: refuseKept}, drivers...); err != nil {
		return Result{}, err
	}
	r.from = r.dir.Identity().Engine
	switch err := cmp.Or(r.run(ctx), r.dir.Close()); {
	case oserr.Is(err, syscall.ENOSPC), oserr.Is(err, syscall.EDQUOT):
		return Result{}, fmt.Errorf("%[1]s: %[2]w; free some disk space and run the same command again, or remove the copy with dynamo migrate %[3]s --abort",
			r.dir.Path(), err, shell.Word(r.dir.Path()))
	case err != nil:
		return Result{}, fmt.Errorf("%s: %w", r.dir.Path(), err)
	}
	r.result.Identity = r.dir.Identity()
	return r.result, nil
}

// errKept says that a migration would remove tables that may have the only copy of some keys.
var errKept = errors.New("the node keeps damaged tables; start it, and migrate when dynamo status no longer lists them")

func refuseKept(*storage.Kept) error { return errKept }

// validate checks the options without reading the directory.
func (r *migration) validate() error {
	err := r.checkEngine(r.o.To)
	if r.o.From != "" {
		err = errors.Join(r.checkEngine(r.o.From), err)
	}
	switch {
	case err != nil:
	case r.o.Decrypt && r.o.KeyFile == "":
		err = fmt.Errorf("%w: decrypting needs the encryption key file", ErrInvalid)
	case r.o.From == r.o.To && r.o.KeyFile == "":
		err = fmt.Errorf("%w: from and to are both %q", ErrInvalid, r.o.To)
	}
	return err
}

// checkEngine returns an error if there is no durable engine with this name.
func (r *migration) checkEngine(name string) error {
	var names []string
	for _, d := range r.drivers {
		switch {
		case d.Name == name && d.Durable:
			return nil
		case d.Name == name:
			return fmt.Errorf("%w: the engine %q keeps nothing on disk", ErrInvalid, name)
		case d.Durable:
			names = append(names, d.Name)
		}
	}
	return fmt.Errorf("%w: the engine %q is unknown; the engines are %s", ErrInvalid, name, strings.Join(names, ", "))
}

// run runs the steps that are left, and fills the result.
func (r *migration) run(ctx context.Context) (err error) {
	if err := r.dir.Unlock(); err != nil {
		return err
	}
	m := r.dir.Migration()
	switched := m != nil && m.To == r.from // an earlier run was interrupted after its rename
	if switched {
		if err := r.dir.End(); err != nil {
			return err
		}
	}
	switch from, _ := storage.PlainName(r.from); {
	case r.from == r.to:
		r.result = Result{From: r.o.From, Nothing: !switched}
		return nil
	case r.o.From != "" && r.o.From != from:
		return fmt.Errorf("%w: the directory belongs to the engine %q, not to %q", ErrInvalid, from, r.o.From)
	case m != nil && !switched && m.To != r.to:
		return fmt.Errorf("%w: to the engine %q; complete that one with dynamo migrate %s %s, or abort it with dynamo migrate %s --abort",
			ErrOther, m.To, shell.Word(r.dir.Path()), flags(m), shell.Word(r.dir.Path()))
	}
	if err := r.copyAndVerify(ctx); err != nil {
		return err
	}
	r.result.From, r.result.Keys, r.result.Bytes, r.result.Hash = r.from, r.total.keys, r.total.bytes, r.total.sum
	r.result.Kept, err = r.dir.Switch()
	return err
}

// flags returns the flags of dynamo migrate for a migration.
func flags(m *storage.Migration) string {
	_, encrypted := storage.PlainName(m.From)
	to, encrypts := storage.PlainName(m.To)
	switch {
	case encrypts:
		return "--to " + to + " --encryption-key-file FILE"
	case encrypted:
		return "--to " + to + " --encryption-key-file FILE --decrypt"
	}
	return "--to " + to
}

// Abort ends a migration before its switch, removes the copy, and returns the
// migration. The old engine keeps the data.
func Abort(o Options, drivers ...storage.Driver) (m storage.Migration, err error) {
	hold, err := storage.HoldOffline(storage.Options{Dir: o.Dir, FS: o.FS, Logger: o.Logger}, drivers...)
	if err != nil {
		return storage.Migration{}, err
	}
	defer func() {
		if err = errors.Join(err, hold.Close()); err != nil {
			err = fmt.Errorf("%s: %w", hold.Path(), err)
		}
	}()
	engine := hold.Identity().Engine
	if hold.Migration() == nil {
		return m, fmt.Errorf("%w: no migration is in progress; its data is with the engine %q", ErrInvalid, engine)
	}
	m = *hold.Migration()
	if err := hold.End(); err != nil || engine == m.From {
		return m, err
	}
	return m, fmt.Errorf("%w: the engine %q already has the data; to go back, migrate to %q", ErrInvalid, m.To, m.From)
}
