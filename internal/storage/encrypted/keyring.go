package encrypted

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/keyfile"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

const (
	keyringName   = "keys.json"
	keyringFormat = 1
	// maxKeyringBytes limits the file. Ten thousand data keys need less: a node that encrypts
	// 10,000 values a second needs 73 keys in a year.
	maxKeyringBytes = 2 << 20
	// keyringContext is the associated data of the encrypted data keys.
	keyringContext = "dynamo keys.json 1"
)

// limits say when a data key for values is replaced. Only tests use other values.
type limits struct {
	// uses is how many values a key may encrypt. With 2^32 random nonces of 96 bits, two are
	// equal with a probability of 2^-33 (NIST SP 800-38D).
	uses int64
	// step is how many uses are reserved at once in the file, and how many a crash may waste.
	step int64
}

func defaultLimits() limits { return limits{uses: 1 << 32, step: 1 << 26} }

// keyring has the data keys of a store. The exported fields are encrypted in the file, in
// JSON.
type keyring struct {
	Names  []byte     `json:"names"`  // encrypts keys, with AES-SIV
	Values []valueKey `json:"values"` // encrypt values; only the last one is used for new ones

	fs     vfs.FS
	dir    string
	master keyfile.Key // encrypts the file
	limits limits
}

// valueKey is a data key for values.
type valueKey struct {
	Secret []byte `json:"secret"`
	Uses   int64  `json:"uses"` // values that it may have encrypted
}

// keyringFile is the content of the file.
type keyringFile struct {
	Format int    `json:"format"`
	Key    string `json:"key"` // name of the key that has encrypted the data keys; may be empty
	ID     string `json:"id"`  // its ID
	Sealed []byte `json:"sealed"`
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

// newKeyring returns the keyring of a new store.
func newKeyring(fs vfs.FS, dir string, keys []keyfile.Key) *keyring {
	return &keyring{Names: random(64), fs: fs, dir: dir, master: keys[0], limits: defaultLimits()}
}

// readKeyring reads the file of a store. It returns an ErrKeyFile if none of the keys has
// encrypted it, and an ErrDamaged if the file is missing or damaged.
func readKeyring(fs vfs.FS, dir string, keys []keyfile.Key) (*keyring, error) {
	b, err := vfs.ReadFile(fs, fs.PathJoin(dir, keyringName), maxKeyringBytes)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: the keys of its data: %w; put back the file, or start with another directory as a node whose disk was lost", storage.ErrDamaged, err)
	}
	if err != nil {
		return nil, fmt.Errorf("the keys of the data: %w", err)
	}
	f, err := decodeKeyringFile(b)
	if errors.Is(err, storage.ErrDamaged) {
		return nil, fmt.Errorf("%w; put back a copy, or %s", err, storage.ReplaceDirectory)
	}
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		sealer, err := newSealer(k.Secret[:])
		if err != nil {
			return nil, err
		}
		text, err := sealer.Open(nil, nil, f.Sealed, []byte(keyringContext))
		if err != nil {
			continue // another key, or a damaged file
		}
		r := &keyring{fs: fs, dir: dir, master: k, limits: defaultLimits()}
		return r, r.decode(text)
	}
	return nil, f.explain(keys)
}

func decodeKeyringFile(b []byte) (f keyringFile, err error) {
	if err := json.Unmarshal(b, &f); err != nil {
		return f, fmt.Errorf("%w: its %s is not JSON: %w", storage.ErrDamaged, keyringName, err)
	}
	if f.Format > keyringFormat {
		return f, fmt.Errorf("%w: its %s has format %d, and this program supports up to %d; use the newer program that wrote it",
			storage.ErrForeign, keyringName, f.Format, keyringFormat)
	}
	if f.Format < 1 || len(f.Sealed) < sealOverhead {
		return f, fmt.Errorf("%w: its %s has format %d and %d bytes of keys", storage.ErrDamaged, keyringName, f.Format, len(f.Sealed))
	}
	return f, nil
}

// explain returns why no key decrypts the file.
func (f *keyringFile) explain(keys []keyfile.Key) error {
	for i := range keys {
		if keys[i].ID() == f.ID {
			return fmt.Errorf("%w: its %s is damaged, and without it the data cannot be decrypted; put back a copy, or start with another directory as a node whose disk was lost",
				storage.ErrDamaged, keyringName)
		}
	}
	name := ""
	if f.Key != "" {
		name = fmt.Sprintf("%q, ", f.Key)
	}
	return fmt.Errorf("%w: the data needs the key %swith the ID %q, which is not in the file; the file has %s", storage.ErrKeyFile, name, f.ID, list(keys))
}

func list(keys []keyfile.Key) string {
	if len(keys) == 1 {
		return "only " + keys[0].String()
	}
	return fmt.Sprintf("%d others, and the first is %s", len(keys), &keys[0])
}

// decode decodes the decrypted data keys.
func (r *keyring) decode(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err := d.Decode(r)
	if err == nil && len(r.Values) == 0 {
		err = errors.New("there is no key for values")
	}
	if err != nil {
		return fmt.Errorf("%w: its %s: %w", storage.ErrDamaged, keyringName, err)
	}
	return nil
}

// reserve reserves further uses of the latest key for values, and creates the next one if
// it has too few left. Then it saves the keyring.
func (r *keyring) reserve() error {
	n := len(r.Values)
	if n == 0 || r.Values[n-1].Uses+r.limits.step > r.limits.uses {
		r.Values = append(r.Values, valueKey{Secret: random(keyfile.KeyBytes)})
		n++
	}
	r.Values[n-1].Uses += r.limits.step
	return r.save()
}

// save replaces the file.
func (r *keyring) save() error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	sealer, err := newSealer(r.master.Secret[:])
	if err != nil {
		return err
	}
	b, err := json.MarshalIndent(keyringFile{
		Format: keyringFormat, Key: r.master.Name, ID: r.master.ID(),
		Sealed: sealer.Seal(nil, nil, text, []byte(keyringContext)),
	}, "", "  ")
	if err == nil {
		err = vfs.ReplaceFile(r.fs, r.dir, keyringName, append(b, '\n'))
	}
	if err != nil {
		return fmt.Errorf("save the keys of the data: %w", err)
	}
	return nil
}
