package certs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
)

// Save writes the certificate to NAME.pem and its key to NAME-key.pem in a folder, and returns their
// paths. Only this user can read a new key file. Without overwrite, Save replaces no file, and the
// error is fs.ErrExist.
func (i *Issued) Save(folder, name string, overwrite bool) (cert, key string, err error) {
	cert, key = filepath.Join(folder, name+".pem"), filepath.Join(folder, name+"-key.pem")
	for _, path := range []string{cert, key} {
		if _, err := os.Lstat(path); err == nil && !overwrite {
			return "", "", fmt.Errorf("%s: %w", path, fs.ErrExist)
		}
	}
	if err := safefile.MakeFolder(folder, 0o755); err != nil {
		return "", "", err
	}
	if err := safefile.Write(key, i.Key, 0o600); err != nil {
		return "", "", err
	}
	return cert, key, safefile.Write(cert, i.Cert, 0o644)
}
