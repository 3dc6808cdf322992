package encrypted

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/keyfile"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// store is an encrypted store with 100 keys.
type store struct {
	t      *testing.T
	fs     vfs.FS
	driver storage.Driver
	logger *slog.Logger
	broken atomic.Bool // whether the disk fails
}

func newStore(t *testing.T) *store {
	s := &store{t: t, fs: faultfs.NewDisk().FS(), driver: small(few())["lss"], logger: slog.New(slog.DiscardHandler)}
	e, err := s.open(true, key(1))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		commit(t, e, kvstore.Write{Key: kvstore.NewKey(fmt.Sprint(i)).Data(), Value: []byte(fmt.Sprint("value ", i))})
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *store) open(create bool, keys ...keyfile.Key) (storage.Engine, error) {
	return s.driver.Encrypted.Open("data", create, storage.Options{FS: s.fs, Keys: keys, Logger: s.logger})
}

// check opens the store with these keys, and reads all data.
func (s *store) check(keys ...keyfile.Key) {
	s.t.Helper()
	e, err := s.open(false, keys...)
	if err != nil {
		s.t.Fatal(err)
	}
	for i := range 100 {
		if v, err := e.Get(kvstore.NewKey(fmt.Sprint(i)).Data()); err != nil || string(v) != fmt.Sprint("value ", i) {
			s.t.Fatalf("key %d reads %q, %v", i, v, err)
		}
	}
	if err := e.Close(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *store) keyring() []byte {
	s.t.Helper()
	b, err := vfs.ReadFile(s.fs, "data/"+keyringName, maxKeyringBytes)
	if err != nil {
		s.t.Fatal(err)
	}
	return b
}

// TestRenewal checks that data keys are replaced before they have encrypted too many values,
// over several starts, and that all of them still decrypt.
func TestRenewal(t *testing.T) {
	s := newStore(t)
	for range 5 {
		s.check(key(1))
	}
	r, err := readKeyring(s.fs, "data", []keyfile.Key{key(1)})
	if err != nil {
		t.Fatal(err)
	}
	if n := len(r.Values); n < 3 {
		t.Errorf("there are %d data keys after 100 values and 6 starts, want at least 3", n)
	}
	for i, k := range r.Values {
		if k.Uses > few().uses || len(k.Secret) != 32 || i > 0 && bytes.Equal(k.Secret, r.Values[i-1].Secret) {
			t.Errorf("data key %d has %d bytes and %d uses, want at most %d", i, len(k.Secret), k.Uses, few().uses)
		}
	}
}

// TestFailedRenewal lets the disk fail when the data keys are replaced. The engine must fail,
// and the next start must have everything that was acknowledged.
func TestFailedRenewal(t *testing.T) {
	s := newStore(t)
	disk := s.fs
	s.fs = faultfs.Watch(disk, func(op faultfs.Op) error {
		if faultfs.Syncs(op) && strings.HasSuffix(op.Path, keyringName+".tmp") && s.broken.Load() {
			return faultfs.ErrInjected
		}
		return nil
	})
	e, err := s.open(false, key(1))
	if err != nil {
		t.Fatal(err)
	}
	s.broken.Store(true)
	acknowledged := 0
	for err == nil {
		done := make(chan error, 1)
		e.Commit([]kvstore.Write{{Key: kvstore.ControlKey(fmt.Sprint(acknowledged)), Value: []byte("v")}}, kvstore.Sync, func(err error) { done <- err })
		if err = <-done; err == nil {
			acknowledged++
		}
	}
	for _, err := range []error{err, e.Close()} {
		if !errors.Is(err, storage.ErrFailed) || !errors.Is(err, faultfs.ErrInjected) {
			t.Errorf("%v, want ErrFailed with its cause", err)
		}
	}
	s.broken.Store(false)
	s.fs = disk
	s.check(key(1))
	if e, err = s.open(false, key(1)); err != nil {
		t.Fatal(err)
	}
	for i := range acknowledged {
		if v, err := e.Get(kvstore.ControlKey(fmt.Sprint(i))); err != nil || string(v) != "v" {
			t.Errorf("acknowledged write %d reads %q, %v", i, v, err)
		}
	}
	if err := e.Close(); err != nil || acknowledged == 0 {
		t.Errorf("%d acknowledged; close: %v", acknowledged, err)
	}
}

// TestRotation changes the keys of the key file. From the first start with the new key on,
// the old one is not needed.
func TestRotation(t *testing.T) {
	s := newStore(t)
	s.check(key(2), key(1))
	s.check(key(2))
	if _, err := s.open(false, key(1)); !errors.Is(err, storage.ErrKeyFile) {
		t.Errorf("the old key: %v, want ErrKeyFile", err)
	}
}

// TestWrongKey checks that a wrong key is refused with a message that names both, and that
// nothing changes.
func TestWrongKey(t *testing.T) {
	s := newStore(t)
	before := s.keyring()
	needed, given := key(1), key(2)
	for _, keys := range [][]keyfile.Key{{given}, {given, key(3)}} {
		_, err := s.open(false, keys...)
		if !errors.Is(err, storage.ErrKeyFile) || !strings.Contains(err.Error(), needed.ID()) || !strings.Contains(err.Error(), given.ID()) {
			t.Errorf("%v, want ErrKeyFile with the IDs %s and %s", err, needed.ID(), given.ID())
		}
	}
	if !bytes.Equal(s.keyring(), before) {
		t.Error("the refused start has changed the keyring")
	}
	s.check(key(1))
}

// TestDamagedKeyring changes each byte of the file. The store must open, or the error must
// say what is damaged.
func TestDamagedKeyring(t *testing.T) {
	s := newStore(t)
	good := s.keyring()
	refused := 0
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 2
		if err := vfs.ReplaceFile(s.fs, "data", keyringName, bad); err != nil {
			t.Fatal(err)
		}
		_, err := readKeyring(s.fs, "data", []keyfile.Key{key(1)})
		switch {
		case err == nil:
			continue
		case !errors.Is(err, storage.ErrDamaged) && !errors.Is(err, storage.ErrForeign) || !strings.Contains(err.Error(), keyringName):
			t.Errorf("byte %d: %v, want ErrDamaged with the name of the file", i, err)
		}
		refused++
	}
	if refused < len(good)/2 {
		t.Errorf("only %d of %d damaged bytes are found", refused, len(good))
	}
	if err := s.fs.Remove("data/" + keyringName); err != nil {
		t.Fatal(err)
	}
	if _, err := s.open(false, key(1)); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("without the file: %v, want ErrDamaged", err)
	}
	if err := vfs.ReplaceFile(s.fs, "data", keyringName, good); err != nil {
		t.Fatal(err)
	}
	s.check(key(1))
}

// FuzzKeyring checks that no content of the file makes its reader panic.
func FuzzKeyring(f *testing.F) {
	fs := faultfs.NewDisk().FS()
	ring := newKeyring(fs, "", []keyfile.Key{key(1)})
	if err := ring.reserve(); err != nil {
		f.Fatal(err)
	}
	good, err := vfs.ReadFile(fs, keyringName, maxKeyringBytes)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add([]byte(`{"format": 1, "sealed": ""}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		fs := faultfs.NewDisk().FS()
		if err := vfs.ReplaceFile(fs, "", keyringName, b); err != nil {
			t.Fatal(err)
		}
		if r, err := readKeyring(fs, "", []keyfile.Key{key(1)}); err == nil && len(r.Values) == 0 {
			t.Error("a keyring without keys is valid")
		}
	})
}

// Operators remove the old key when the log allows it. So that line must show at the default level, and only after the
// rotation is durable.
func TestRotationIsLoggedWhenDurable(t *testing.T) {
	s := newStore(t)
	var log strings.Builder
	isLogged := func() bool { return strings.Contains(log.String(), "no longer needs the old key") }
	s.logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	s.fs = faultfs.Watch(s.fs, func(op faultfs.Op) error {
		if faultfs.Syncs(op) && s.broken.Load() {
			return faultfs.ErrInjected
		}
		return nil
	})
	s.check(key(1), key(2))
	s.broken.Store(true)
	if _, err := s.open(false, key(2), key(1)); !errors.Is(err, faultfs.ErrInjected) || isLogged() {
		t.Fatalf("a rotation on a broken disk returns %v, and logs %q", err, &log)
	}
	s.broken.Store(false)
	s.check(key(2), key(1))
	if !isLogged() {
		t.Errorf("a rotation logs %q", &log)
	}
	s.check(key(2))
}
