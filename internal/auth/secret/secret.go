package secret

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

const (
	passwordBytes = 16
	// minDistinctBytes is the number of different byte values that a secret must have. Random bytes have about 30, and
	// fewer than 16 less than once in 10^16 times.
	minDistinctBytes = 16
)

// Secret is a cluster secret.
type Secret [textfile.KeyBytes]byte

// New returns a random secret.
func New() (s Secret) {
	_, _ = rand.Read(s[:]) // it never returns an error
	return s
}

// Line returns the secret as a line of a secret file.
func (s Secret) Line() string { return hex.EncodeToString(s[:]) + "\n" }

// Password returns the password of the default user. It needs no escaping in a URL or a shell.
func (s Secret) Password() string {
	return hex.EncodeToString(s.derive("dynamo password of the default user", passwordBytes))
}

// Authority returns the certificate authority of the nodes.
func (s Secret) Authority() (*certs.Authority, error) {
	const keyBytes = 32
	for attempt := 0; ; attempt++ {
		raw := s.derive(fmt.Sprintf("dynamo certificate authority %d", attempt), keyBytes)
		// One number in 2^32 is too large for the curve.
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), raw); err == nil {
			return certs.AuthorityOf(key)
		}
	}
}

func (s Secret) derive(label string, length int) []byte {
	derived, err := hkdf.Key(sha256.New, s[:], nil, label, length)
	if err != nil {
		panic(err) // only for lengths above 8160
	}
	return derived
}

// isWeak reports whether a person has made the secret up. Whoever connects to a node gets a certificate, and can test
// guesses against it offline.
func (s Secret) isWeak() bool {
	values, steps := map[byte]bool{}, map[byte]bool{}
	for i, b := range s {
		values[b] = true
		steps[b-s[(i+1)%len(s)]] = true // a sequence such as 00 01 02 has many values, but few differences
	}
	return len(values) < minDistinctBytes || len(steps) < minDistinctBytes
}
