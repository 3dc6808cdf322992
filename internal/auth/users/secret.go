package users

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"golang.org/x/crypto/argon2"
)

// The parameters of the hashes that this package makes. OWASP recommends them. A hash takes about
// 30 ms and 19 MiB.
const (
	hashTime    = 2
	hashMemory  = 19 << 10 // KiB
	hashThreads = 1
	saltBytes   = 16
	sumBytes    = 32
)

// The limits of hashes that other programs have made, so that a wrong file cannot use up the memory or
// the time of a node.
const (
	maxHashTime    = 16
	maxHashMemory  = 256 << 10 // KiB
	maxHashThreads = 16
	minSumBytes    = 16
	maxSumBytes    = 64
)

// The limits of a secret, in bytes.
const (
	minSecretBytes = 8
	maxSecretBytes = 1024
)

// secret is the hash of a user's secret.
type secret struct {
	time, memory uint32
	threads      uint8
	salt, sum    []byte

	proof atomic.Pointer[mark] // of the credentials that were right; nil if there were none yet
}

// NewSecret returns a random secret.
func NewSecret() string { return rand.Text() }

// Hash returns the argon2id hash of a secret, in the usual format ($argon2id$v=19$m=…,t=…,p=…$salt$hash).
func Hash(given string) (string, error) {
	if len(given) < minSecretBytes || len(given) > maxSecretBytes {
		return "", fmt.Errorf("the secret has %d bytes; it must have %d to %d", len(given), minSecretBytes, maxSecretBytes)
	}
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // it never returns an error
	sum := argon2.IDKey([]byte(given), salt, hashTime, hashMemory, hashThreads, sumBytes)
	encode := base64.RawStdEncoding.EncodeToString
	return fmt.Sprintf("$argon2id$v=%d$%s$%s$%s", argon2.Version, parameters(hashMemory, hashTime, hashThreads), encode(salt), encode(sum)), nil
}

func parameters(memory, time uint32, threads uint8) string {
	return fmt.Sprintf("m=%d,t=%d,p=%d", memory, time, threads)
}

// parseHash parses the result of Hash, or of another program.
func parseHash(text string) (*secret, error) {
	parts := strings.Split(text, "$")
	if len(parts) != 6 || parts[0] != "" || parts[1] != "argon2id" || parts[2] != fmt.Sprintf("v=%d", argon2.Version) {
		return nil, errors.New("the second word must be an argon2id hash, which begins with $argon2id$v=19$, or - for a user without a secret; 'dynamo user add' makes one")
	}
	s := new(secret)
	_, err := fmt.Sscanf(parts[3], "m=%d,t=%d,p=%d", &s.memory, &s.time, &s.threads)
	if err != nil || parameters(s.memory, s.time, s.threads) != parts[3] ||
		s.time < 1 || s.time > maxHashTime || s.threads < 1 || s.threads > maxHashThreads || s.memory > maxHashMemory {
		return nil, fmt.Errorf("the hash has the parameters %s; they must be m=MEMORY,t=TIME,p=THREADS, at most %s",
			shorten(escape(parts[3])), parameters(maxHashMemory, maxHashTime, maxHashThreads))
	}
	var saltErr, sumErr error
	s.salt, saltErr = base64.RawStdEncoding.Strict().DecodeString(parts[4])
	s.sum, sumErr = base64.RawStdEncoding.Strict().DecodeString(parts[5])
	if errors.Join(saltErr, sumErr) != nil || len(s.salt) < 8 || len(s.sum) < minSumBytes || len(s.sum) > maxSumBytes {
		return nil, errors.New("the hash is damaged; copy the whole line again, or make a new hash with 'dynamo user add'")
	}
	return s, nil
}

// matches computes the hash of a secret and compares it.
func (s *secret) matches(given string) bool {
	return subtle.ConstantTimeCompare(s.hash(given), s.sum) == 1
}

func (s *secret) hash(given string) []byte {
	return argon2.IDKey([]byte(given), s.salt, s.time, s.memory, s.threads, uint32(len(s.sum)))
}
