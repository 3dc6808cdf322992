// Package keyfile reads the file with the keys that encrypt the data of nodes.
//
// The simplest file has 32 random bytes, or their text in hexadecimal digits or base64. A
// longer one has a line for each key, with its name:
//
//	# The first key encrypts, and all decrypt.
//	2027 q83vEjRWeJCrze8SNFZ4kKvN7xI0VniQq83vEjRWeJA=
//	2026 ASNFZ4mrze8BI0VniavN7wEjRWeJq83vASNFZ4mrze8=
package keyfile

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

const (
	// KeyBytes is the length of a key.
	KeyBytes = textfile.KeyBytes
	// MaxKeys limits the keys of a file. Old ones can be removed as soon as all nodes have
	// started with a new one.
	MaxKeys = 100
	// maxBytes limits the size of a file. MaxKeys with long names and a comment for each need
	// less.
	maxBytes = 64 << 10

	advice = "a key has 32 random bytes, as from 'openssl rand -base64 32'"
)

// Key is a key of the file.
type Key struct {
	Name   string // empty if the file has only a key
	Secret [KeyBytes]byte
}

// ID returns a short hash of the key, by which people can tell keys apart. It does not
// help to find the key.
func (k *Key) ID() string {
	sum := sha256.Sum256(append([]byte("dynamo key "), k.Secret[:]...))
	return hex.EncodeToString(sum[:4])
}

// String describes the key without its secret.
func (k *Key) String() string {
	if k.Name == "" {
		return "the key with the ID " + k.ID()
	}
	return fmt.Sprintf("the key %q with the ID %s", k.Name, k.ID())
}

// Read returns the keys of a file, at least one. The first one encrypts.
func Read(path string) ([]Key, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("the encryption key file: %w", err)
	}
	defer func() { _ = f.Close() }() // it was only read
	b, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if err != nil {
		return nil, fmt.Errorf("the encryption key file: %w", err)
	}
	keys, err := Parse(b)
	if err != nil {
		return nil, fmt.Errorf("the encryption key file %s: %w", path, err)
	}
	return keys, nil
}

// Parse returns the keys of a file with this content. Its errors never show a part of a
// key.
func Parse(b []byte) ([]Key, error) {
	switch {
	case len(b) == 0:
		return nil, errors.New("it is empty; " + advice)
	case len(b) > maxBytes:
		return nil, fmt.Errorf("it has more than %d bytes, so it is not a key file; %s", maxBytes, advice)
	case len(b) == KeyBytes && !isPrintable(b):
		k := Key{Secret: [KeyBytes]byte(b)}
		if err := k.check(); err != nil {
			return nil, err
		}
		return []Key{k}, nil
	}
	text, err := decodeText(b)
	if err != nil {
		return nil, err
	}
	return parseLines(text)
}

// isPrintable reports whether b is ASCII text in one of the encodings of a key file, such as the
// beginning of a file that is cut off. Random bytes are not, except once in 10^13 times.
func isPrintable(b []byte) bool {
	text, err := decodeText(b)
	return err == nil && !strings.ContainsFunc(text, func(r rune) bool {
		return (r < ' ' || r > '~') && !strings.ContainsRune("\t\r\n", r)
	})
}

// parseLines returns the keys of a text, which has one in each line.
func parseLines(text string) ([]Key, error) {
	var keys []Key
	alone := 0 // line of a key without a name
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		k, err := parseLine(line)
		if err == nil {
			err = k.checkAgainst(keys)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if k.Name == "" && alone == 0 {
			alone = i + 1
		}
		keys = append(keys, k)
	}
	switch {
	case len(keys) == 0:
		return nil, errors.New("it has no key; " + advice)
	case len(keys) > 1 && alone > 0:
		return nil, fmt.Errorf("line %d: the key has no name; if there are several keys, each line must have a name, a space and the key", alone)
	}
	return keys, nil
}

// names are the names that a key can have.
var names = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

func parseLine(line string) (k Key, err error) {
	fields := strings.Fields(line)
	if len(fields) > 2 {
		return k, fmt.Errorf("there are %d words; expected a key, or a name, a space and a key", len(fields))
	}
	if len(fields) == 2 {
		if k.Name = fields[0]; !names.MatchString(k.Name) {
			return k, errors.New("the name of the key is invalid; it must have 1 to 64 letters, digits, dots, dashes or underscores")
		}
	}
	if k.Secret, err = textfile.DecodeKey(fields[len(fields)-1]); err != nil {
		return k, fmt.Errorf("%w; %s", err, advice)
	}
	return k, k.check()
}

// check returns an error for a key that is certainly not random.
func (k *Key) check() error {
	if bytes.Count(k.Secret[:], k.Secret[:1]) == KeyBytes {
		return errors.New("all bytes of the key are equal; " + advice)
	}
	return nil
}

// checkAgainst returns an error if the key cannot follow the others.
func (k *Key) checkAgainst(others []Key) error {
	if len(others) == MaxKeys {
		return fmt.Errorf("there are more than %d keys; remove old ones that no node needs", MaxKeys)
	}
	for i := range others {
		switch o := &others[i]; {
		case o.Secret == k.Secret:
			return errors.New("the same key is in the file twice")
		case o.Name == k.Name && k.Name != "":
			return fmt.Errorf("two keys have the name %q", k.Name)
		}
	}
	return nil
}
