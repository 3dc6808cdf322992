package secret

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

const (
	// maxSecrets limits the secrets in a file. A rotation needs two.
	maxSecrets = 8
	// maxFileBytes limits the size of a file, with its comments.
	maxFileBytes = 64 << 10

	advice = "create a secret with 'dynamo secret new'"
)

// List has the secrets of a file, at least one. The first one issues certificates, and all are accepted.
type List []Secret

// Read returns the secrets in a file. Its errors never show a part of a secret.
func Read(path string) (List, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read the secret file: %w", err)
	}
	defer func() { _ = f.Close() }() // after reading only
	if safefile.IsWritableByAll(f) {
		return nil, fmt.Errorf("all users of this machine can change the secret file %s; check its content, and protect it with chmod 600", path)
	}
	content, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read the secret file: %w", err)
	}
	list, err := parse(content)
	if err != nil {
		return nil, fmt.Errorf("the secret file %s: %w", path, err)
	}
	return list, nil
}

// parse returns the secrets in a text that has one in each line, except for empty lines and comments.
func parse(content []byte) (list List, err error) {
	if len(content) > maxFileBytes {
		return nil, fmt.Errorf("it has more than %d bytes; %s", maxFileBytes, advice)
	}
	text, err := textfile.ToUTF8(content)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		s, err := parseLine(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w; %s", i+1, err, advice)
		}
		if !slices.Contains(list, s) { // a step of a rotation may have been repeated
			list = append(list, s)
		}
	}
	switch {
	case len(list) == 0:
		return nil, errors.New("it has no secret; " + advice)
	case len(list) > maxSecrets:
		return nil, fmt.Errorf("it has %d secrets, and at most %d are allowed; remove those that no node uses", len(list), maxSecrets)
	}
	return list, nil
}

func parseLine(line string) (Secret, error) {
	key, err := textfile.DecodeKey(line)
	if err != nil {
		return Secret{}, fmt.Errorf("a secret must be %d random bytes in hexadecimal digits or base64, but %w", len(key), err)
	}
	if Secret(key).isWeak() {
		return Secret{}, errors.New("the secret is not random, so it can be guessed")
	}
	return key, nil
}

// Passwords returns the password of each secret.
func (l List) Passwords() (passwords []string) {
	for _, s := range l {
		passwords = append(passwords, s.Password())
	}
	return passwords
}

// Authorities returns the certificate authority of each secret.
func (l List) Authorities() (authorities []*certs.Authority, err error) {
	for _, s := range l {
		a, err := s.Authority()
		if err != nil {
			return nil, err
		}
		authorities = append(authorities, a)
	}
	return authorities, nil
}
