package remote

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"

	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

const (
	// maxProfileBytes limits the size of a profile, which has some addresses and five paths.
	maxProfileBytes = 64 << 10

	profileHeader = "# Defaults for the commands that connect to a cluster. 'dynamo profile --help' describes this file.\n"
)

// Profile has defaults for the flags in ProfileFlags, by their names. It has paths of files, and no secrets.
type Profile map[string]string

// ProfileFlags returns the names of the flags that a profile can set. All but addr name files.
func ProfileFlags() []string {
	return []string{"addr", "tls-ca", "tls-cert", "tls-key", "credentials-file", secretFlag}
}

// ReadProfile reads a profile. Relative paths in it begin at its folder.
func ReadProfile(path string) (Profile, error) {
	raw, err := readProfileFile(path)
	if err != nil {
		return nil, err
	}
	p, err := parseProfile(raw)
	if err != nil {
		return nil, fmt.Errorf("the profile %s: %w", path, err)
	}
	for _, name := range slices.Sorted(maps.Keys(p)) {
		switch {
		case !slices.Contains(ProfileFlags(), name):
			return nil, fmt.Errorf("the profile %s has the setting %q; it can have %s", path, name, strings.Join(ProfileFlags(), ", "))
		case p[name] == "":
			delete(p, name)
		case name != "addr":
			p[name] = resolve(filepath.Dir(path), p[name])
		}
	}
	return p, nil
}

// parseProfile returns the settings in a file. Without its last lines, a profile could turn TLS off or name another cluster.
func parseProfile(content []byte) (Profile, error) {
	text, err := textfile.DecodeWhole(content)
	if err != nil {
		return nil, err
	}
	var p Profile
	for in := yamlv3.NewDecoder(strings.NewReader(text)); ; {
		var document Profile
		switch err := in.Decode(&document); {
		case errors.Is(err, io.EOF):
			return p, nil
		case err != nil:
			return nil, fmt.Errorf("it must have lines such as 'addr: 10.0.0.1:7171': %w", err)
		case len(p) == 0:
			p = document
		case len(document) > 0:
			return nil, errors.New("a second document begins after ---; put all settings into one document")
		}
	}
}

// readProfileFile returns the content of a profile. It refuses one that all users can change, because they
// could then direct the secrets of this user to a server of their own.
func readProfileFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read the profile: %w", err)
	}
	defer func() { _ = f.Close() }() // after reading only
	if safefile.IsWritableByAll(f) {
		return nil, fmt.Errorf("all users can change the profile %s; check its content, and protect it with chmod 600", path)
	}
	raw, err := io.ReadAll(io.LimitReader(f, maxProfileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read the profile: %w", err)
	}
	if len(raw) > maxProfileBytes {
		return nil, fmt.Errorf("%s has more than %d bytes, so it is not a profile", path, maxProfileBytes)
	}
	return raw, nil
}

// resolve returns the path of a file that a profile in a folder names. As in a shell, ~/ is the home folder.
func resolve(folder, file string) string {
	if rest, ok := strings.CutPrefix(file, "~/"); ok {
		if home, err := os.UserHomeDir(); err == nil {
			return filepath.Join(home, rest)
		}
	}
	if filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(folder, file)
}

// Save writes the profile; only this user can read a new one. It makes the paths absolute, so that they work in every folder.
func (p Profile) Save(path string) error {
	saved := Profile{}
	for name, value := range p {
		if value == "" {
			continue
		}
		if name != "addr" {
			var err error
			if value, err = filepath.Abs(value); err != nil {
				return err
			}
		}
		saved[name] = value
	}
	text, err := yamlv3.Marshal(saved)
	if err = errors.Join(err, safefile.MakeFolder(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	return safefile.Write(path, textfile.Enclose(append([]byte(profileHeader), text...)), 0o600)
}
