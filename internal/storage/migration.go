package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

const (
	// migrationName is a file that exists while data is moved from one engine to
	// another.
	migrationName = "migration.json"
	// unfinishedMigrationName is the name of that file while it is written.
	unfinishedMigrationName = migrationName + ".tmp"
	// migrationFormat is the version of the file.
	migrationFormat = 1
	// migratedSuffix ends the name of an engine's folder that was kept after the
	// migration.
	migratedSuffix = "-migrated"
)

// Migration describes an unfinished migration of a data directory. The identity of the
// directory names the engine that has the data. This is From until the switch, which
// changes it to To in one atomic step. After the switch only the files of From have to
// be removed.
type Migration struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Made reports whether To's folder has a complete store, maybe with a part of the
	// data. Otherwise the folder must be created again.
	Made bool `json:"made"`
	// Keep says that the files of From are renamed instead of removed.
	Keep bool `json:"keep"`
}

// migrationFile is the JSON form of a migration.
type migrationFile struct {
	Format int `json:"format"`
	Migration
}

func (m Migration) encode() []byte { return encodeJSON(migrationFile{migrationFormat, m}) }

// decodeMigration decodes the file. If it has a newer format, the error is ErrForeign
// whatever else it contains.
func decodeMigration(b []byte) (Migration, error) {
	var f migrationFile
	switch format, err := decodeJSON(b, migrationName, migrationFormat, &f); {
	case err != nil:
		return Migration{}, err
	case format > migrationFormat:
		return Migration{}, fmt.Errorf("%w: its %s has format %d, and this program supports up to %d; use the newer program that wrote it",
			ErrForeign, migrationName, format, migrationFormat)
	case format < 1 || f.From == "" || f.To == "" || f.From == f.To:
		return Migration{}, fmt.Errorf("%w: its %s has format %d and the engines %q and %q; it must have format 1 and two different engines", ErrDamaged, migrationName, format, f.From, f.To)
	}
	return f.Migration, nil
}

// halfDoneError is the error of a node that is configured for the new engine before the
// switch.
func (m *Migration) halfDoneError() error {
	from, _ := PlainName(m.From)
	to, encrypts := PlainName(m.To)
	switch {
	case from != to:
		return fmt.Errorf("%w: its migration from the engine %q to %q is unfinished; complete it with dynamo migrate, or configure %q until then", ErrForeign, from, to, from)
	case encrypts:
		return fmt.Errorf("%w: its encryption is unfinished; complete it with dynamo migrate, or do not set encryption-key-file until then", ErrForeign)
	}
	return fmt.Errorf("%w: its decryption is unfinished; complete it with dynamo migrate, or set encryption-key-file until then", ErrForeign)
}

// saveMigration replaces the migration file atomically, and makes it durable.
func (d directory) saveMigration(m *Migration) error {
	if err := vfs.ReplaceFile(d.fs, d.path, migrationName, m.encode()); err != nil {
		return fmt.Errorf("%s: %w", migrationName, err)
	}
	return nil
}

// readMigration returns the unfinished migration of the directory with the identity i, or
// nil if there is none. One of its two engines has the data.
func (d directory) readMigration(i Identity) (*Migration, error) {
	b, err := d.readFile(migrationName)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("%s: %w", migrationName, err)
	}
	m, err := decodeMigration(b)
	switch {
	case err != nil:
		return nil, err
	case i.Engine != m.From && i.Engine != m.To:
		return nil, fmt.Errorf("%w: its %s describes a migration from %q to %q, but the engine %q has the data; remove the file if it was copied there by mistake",
			ErrDamaged, migrationName, m.From, m.To, i.Engine)
	}
	return &m, nil
}

// resumeMigration is called when a node starts. After the switch it ends the migration.
// Before the switch it only logs a warning: the node uses the old engine, and the
// migration later compares all data again.
func (d directory) resumeMigration(found contents, log *slog.Logger) error {
	if m := found.migration; m != nil && found.identity.Engine == m.From {
		log.Warn("an unfinished migration uses disk space; stop the node and complete it with dynamo migrate, or remove it with --abort",
			"from", m.From, "to", m.To)
		return nil
	}
	return d.endMigration(&found)
}

// endMigration removes the folder of the engine that does not have the data, and then the
// migration file. Without a migration it does nothing.
func (d directory) endMigration(found *contents) error {
	m := found.migration
	switch {
	case m == nil:
		return nil
	case found.identity.Engine == m.From:
		if err := d.removeCopy(m); err != nil {
			return err
		}
		delete(found.folders, m.To)
	default:
		if err := d.removeOldEngine(found.identity, m); err != nil {
			return fmt.Errorf("cannot remove the files of the engine %q: %w", m.From, err)
		}
		delete(found.folders, m.From)
	}
	if err := d.sync(d.path); err != nil {
		return err
	}
	found.migration = nil
	return d.remove(migrationName)
}

// removeCopy removes the folder of the new engine. It first notes that the folder is
// incomplete.
func (d directory) removeCopy(m *Migration) error {
	m.Made = false
	if err := d.saveMigration(m); err != nil {
		return err
	}
	if err := d.fs.RemoveAll(d.join(m.To)); err != nil {
		return fmt.Errorf("cannot remove the copy for the engine %q: %w", m.To, err)
	}
	return nil
}

// removeOldEngine removes the files of the old engine, or renames them if they are
// kept.
func (d directory) removeOldEngine(i Identity, m *Migration) error {
	// If both exist, a crash interrupted the rename: the file system may keep the new name
	// and also the old one.
	if kept := migratedFolder(i, m.From); m.Keep && !d.lacks(m.From) && d.lacks(kept) {
		return d.fs.Rename(d.join(m.From), d.join(kept))
	}
	return d.fs.RemoveAll(d.join(m.From))
}

func migratedFolder(i Identity, engine string) string {
	return fmt.Sprintf("%s%016x-%s%s", asidePrefix, i.Instance, engine, migratedSuffix)
}
