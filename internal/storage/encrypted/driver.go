package encrypted

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Add returns the driver of a durable engine together with that of its encrypted form.
func Add(d storage.Driver) storage.Driver {
	plain := d
	d.Encrypted = &storage.Driver{
		Name:    storage.EncryptedName(plain.Name),
		Durable: true,
		Ingests: plain.Ingests,
		Need:    plain.Need,
		Reuses:  plain.Reuses,
		Open: func(dir string, create bool, o storage.Options) (storage.Engine, error) {
			return open(plain, dir, create, o, defaultLimits())
		},
		Unlock: func(dir string, o storage.Options) error {
			_, err := readKeyring(o.FS, dir, o.Keys)
			return err
		},
		CopyRoom: func(keys, bytes uint64) uint64 {
			return plain.CopyRoom(keys, bytes+keys*(keyOverhead+valueOverhead))
		},
		Check: func(dir string, o storage.CheckOptions, x storage.Examiner) error {
			return check(plain, dir, o, x)
		},
	}
	return d
}

// open opens or creates an encrypted store.
func open(plain storage.Driver, dir string, create bool, o storage.Options, l limits) (storage.Engine, error) {
	ring, err := openKeyring(dir, create, o)
	if err != nil {
		return nil, err
	}
	ring.limits = l
	previous := ring.master
	ring.master = o.Keys[0]
	if err := ring.reserve(); err != nil {
		return nil, err
	}
	if ring.master != previous {
		// Operators remove the old key when they see this line. So the default level must show it, and only after reserve has
		// saved the keyring.
		o.Logger.Warn("the encryption key is rotated; this data no longer needs the old key",
			"name", ring.master.Name, "id", ring.master.ID(), "old_name", previous.Name, "old_id", previous.ID())
	}
	e := &Engine{onFailure: o.OnFailure}
	if e.ciphers, err = newCiphers(ring); err != nil {
		return nil, fmt.Errorf("%w: its %s: %w", storage.ErrDamaged, keyringName, err)
	}
	o.OnFailure = func(err error) { _ = e.fail(err) }
	if report := o.OnDamage; report != nil {
		o.OnDamage = func(stored []byte) {
			if key, err := e.keys.open(stored); err == nil { // otherwise a scan finds it, and the node stops
				report(key)
			}
		}
	}
	o = o.DecodeDiscarded(e.openPair)
	if discard := o.Discard; discard != nil { // the bounds are stored keys, whose headers are plain
		o.Discard = func(base storage.Engine, damaged kvstore.Discarded) (kvstore.Lost, error) {
			return discard(&Engine{ciphers: e.ciphers, base: base}, damaged)
		}
	}
	if e.base, err = plain.Open(o.FS.PathJoin(dir, plain.Name), create, o); err != nil {
		return nil, err
	}
	if create {
		if err := vfs.SyncDir(o.FS, dir); err != nil {
			return nil, errors.Join(err, e.base.Close())
		}
	}
	return e, nil
}

// ciphers encrypt the keys and the values of a store.
type ciphers struct {
	keys   keyCipher
	values *valueCipher
}

func newCiphers(r *keyring) (ciphers, error) {
	keys, keysErr := newKeyCipher(r.Names)
	values, valuesErr := newValueCipher(r)
	return ciphers{keys, values}, cmp.Or(keysErr, valuesErr)
}

// openPair decrypts a key and its value. If only the value cannot be decrypted, it returns the key with the error.
func (c ciphers) openPair(storedKey, storedValue []byte) (key, value []byte, err error) {
	if key, err = c.keys.open(storedKey); err == nil {
		value, err = c.values.open(storedKey, storedValue)
	}
	return key, value, err
}

// openKeyring creates the keyring of a store, or reads it.
func openKeyring(dir string, create bool, o storage.Options) (*keyring, error) {
	if create {
		if err := o.FS.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
		return newKeyring(o.FS, dir, o.Keys), nil
	}
	return readKeyring(o.FS, dir, o.Keys)
}

// check verifies an encrypted store that is not open.
func check(plain storage.Driver, dir string, o storage.CheckOptions, x storage.Examiner) error {
	ring, err := readKeyring(o.FS, dir, o.Keys)
	if errors.Is(err, storage.ErrDamaged) {
		x.Fault(storage.Fault{File: keyringName, Offset: -1, What: err.Error(), Cost: storage.CostStore})
		return nil
	}
	if err != nil {
		return err
	}
	c := &examiner{Examiner: x, folder: plain.Name}
	if c.ciphers, err = newCiphers(ring); err != nil {
		return err
	}
	return plain.Check(o.FS.PathJoin(dir, plain.Name), o, c)
}

// examiner decrypts what the check of the engine finds.
type examiner struct {
	storage.Examiner
	folder string // of the engine
	ciphers
}

// Fault implements storage.Examiner.
func (c *examiner) Fault(f storage.Fault) {
	if f.File != "" {
		f.File = c.folder + "/" + f.File
	}
	if f.Key != nil {
		f.Key, _ = c.keys.open(f.Key) // nil if it is unknown
	}
	c.Examiner.Fault(f)
}

// Note implements storage.Examiner.
func (c *examiner) Note(file, what string) { c.Examiner.Note(c.folder+"/"+file, what) }

// Pair implements storage.Examiner.
func (c *examiner) Pair(stored, b []byte) {
	key, b, err := c.openPair(stored, b)
	if err != nil {
		c.Examiner.Fault(storage.Fault{Offset: -1, Key: key, What: err.Error(), Cost: storage.CostStore})
		return
	}
	c.Examiner.Pair(key, b)
}
