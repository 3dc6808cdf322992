package users

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

const (
	// maxFileBytes limits the size of a file. It is enough for 20,000 users.
	maxFileBytes = 4 << 20
	// maxFaults limits the faults in the error about a file.
	maxFaults = 10
	// noHash is in the place of the hash of a user who has no secret.
	noHash = "-"
)

// User is a line of a file.
type User struct {
	Name   string
	Hash   string // of the secret; empty: the user needs a client certificate
	Rights Rights

	comment string // the end of the line, from # on
}

// File has the users of a file, and its comments. Each user has a line: the name, the hash of the secret
// and the rights, with spaces or tabs between them.
type File struct {
	lines  []line // without textfile.FirstLine and LastLine
	text   string // that was parsed
	proven bool   // the text ends with textfile.LastLine
}

type line struct {
	text string // as it is in the file
	user *User  // nil for an empty line or a comment
}

// validName matches names, which are also in certificates, in logs and before a colon.
var validName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._@-]{0,63}$`)

// CheckName returns an error if a user cannot have this name. The error does not have the name, because that may be a
// secret in the wrong place.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return errors.New("the name must have 1 to 64 of the characters A-Z a-z 0-9 . _ @ -, and begin with a letter, a digit or _")
	}
	return nil
}

// ReadFile reads a file of users.
func ReadFile(path string) (*File, error) {
	content, err := readContent(path)
	if err != nil {
		return nil, err
	}
	f, err := Parse(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

func readContent(path string) (content []byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // after reading only
	content, err = io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err == nil && len(content) > maxFileBytes {
		err = fmt.Errorf("%s has more than %d bytes, so it is not a users file", path, maxFileBytes)
	}
	return content, err
}

// Parse parses the content of a file. The error lists the faults with their lines.
func Parse(content []byte) (*File, error) {
	text, err := decode(content)
	if err != nil {
		return nil, err
	}
	f := &File{text: text}
	if f.proven, err = textfile.CheckEnd(text); err != nil {
		return nil, err
	}
	var faults []error
	lines := make(map[string]int)
	for i, text := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		if mark := strings.TrimSpace(text); mark == textfile.FirstLine || mark == textfile.LastLine {
			continue
		}
		user, err := parseLine(text)
		if err == nil && user != nil && lines[user.Name] > 0 {
			err = fmt.Errorf("the user %s is already on line %d", user.Name, lines[user.Name])
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("line %d: %w", i+1, err))
			continue
		}
		if user != nil {
			lines[user.Name] = i + 1
		}
		f.lines = append(f.lines, line{text, user})
	}
	if more := len(faults) - maxFaults; more > 0 {
		faults = append(faults[:maxFaults], fmt.Errorf("and %d more errors", more))
	}
	return f, errors.Join(faults...)
}

// parseLine returns the user of a line, or nil if it has none.
func parseLine(text string) (*User, error) {
	words := strings.Fields(text)
	u := &User{}
	if at := slices.IndexFunc(words, func(word string) bool { return word[0] == '#' }); at >= 0 {
		u.comment, words = strings.Join(words[at:], " "), words[:at]
	}
	switch len(words) {
	case 0:
		return nil, nil
	case 1:
		return nil, errors.New("a line must have a name, the hash of the secret and rights, such as read=cart/")
	}
	u.Name = words[0]
	if err := CheckName(u.Name); err != nil {
		return nil, err
	}
	if words[1] != noHash {
		if _, err := parseHash(words[1]); err != nil {
			return nil, err
		}
		u.Hash = words[1]
	}
	var err error
	u.Rights, err = ParseRights(words[2:])
	return u, err
}

// decode returns the text of a file that any editor has saved, with lines that end in \n.
func decode(content []byte) (string, error) {
	text, err := textfile.Decode(content)
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), err
}

// doubt returns why a file looks as if it were cut off, or nil. Files of earlier releases and of people have no last
// line that proves their end.
func (f *File) doubt() error {
	switch {
	case f.proven:
		return nil
	case strings.TrimSpace(f.text) == "":
		return errors.New("the file is empty; copy it again, or write the line '" + textfile.LastLine + "' into it if there should be no users")
	case !strings.HasSuffix(f.text, "\n"):
		return errors.New("the last line has no line break, so it may be truncated; copy the file again, or end the line")
	}
	return nil
}

// checkReplaces returns an error if f may be an interrupted copy, and so must not replace the file in use. If that has
// no line end at its end either, this is how its author saves files. Then f must only not end within one of its words.
func (f *File) checkReplaces(inUse *File) error {
	rest, shorter := strings.CutPrefix(inUse.text, f.text)
	withinWord := shorter && strings.TrimLeft(rest, " \t\n") == rest && rest != ""
	if inUse.doubt() == nil || withinWord || strings.TrimSpace(f.text) == "" {
		return f.doubt()
	}
	return nil
}

// Users returns all users, in the order of the file.
func (f *File) Users() (users []*User) {
	for i := range f.lines {
		if f.lines[i].user != nil {
			users = append(users, f.lines[i].user)
		}
	}
	return users
}

// Find returns a user, or nil.
func (f *File) Find(name string) *User {
	if at := f.find(name); at >= 0 {
		return f.lines[at].user
	}
	return nil
}

func (f *File) find(name string) int {
	return slices.IndexFunc(f.lines, func(l line) bool { return l.user != nil && l.user.Name == name })
}

// Set adds a user, or replaces the one with the same name.
func (f *File) Set(u *User) {
	words := []string{u.Name, u.Hash, u.Rights.String(), u.comment}
	if u.Hash == "" {
		words[1] = noHash
	}
	l := line{strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), " "), u}
	if at := f.find(u.Name); at >= 0 {
		f.lines[at] = l
		return
	}
	f.lines = append(f.lines, l)
}

// Remove removes a user, and reports whether there was one.
func (f *File) Remove(name string) bool {
	at := f.find(name)
	if at < 0 {
		return false
	}
	f.lines = slices.Delete(f.lines, at, at+1)
	return true
}

// Bytes returns the content of the file, in UTF-8, with a last line that proves its end.
func (f *File) Bytes() []byte {
	var b bytes.Buffer
	for _, l := range f.lines {
		b.WriteString(l.text + "\n")
	}
	return textfile.Enclose(b.Bytes())
}
