package users

import (
	"encoding/base64"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

// hashOf returns a hash that costs little time.
func hashOf(t testing.TB, given string) string {
	t.Helper()
	s := &secret{time: 1, memory: 8, threads: 1, salt: []byte("saltsalt"), sum: make([]byte, sumBytes)}
	return "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$" + base64.RawStdEncoding.EncodeToString(s.hash(given))
}

// has reports whether a right covers some keys in any database.
func (r *Rights) has(right clientop.Right, keys string) bool { return r.databasesOf(right, keys) != 0 }

func TestRightsForDatabases(t *testing.T) {
	for _, test := range []struct{ given, written, ofCart string }{
		{"read@2", "read@2", "2"},
		{"read@3,0,2,15=cart/,a@b", "read@0,2-3,15=a@b,cart/", "0,2-3,15-16"},
		{"read=user/ read@2 read@1=cart/ write@3", "read@1=cart/ read@2 read=user/ write@3", "1-2"},
		{"read@0-15", "read@0-15", "0-16"},
		{"read@0-16", "read", "0-16"},
		{"read@16", "read@16", "16"},
		{"read=cart/@2", "read=cart/@2", ""},
	} {
		rights, err := ParseRights(strings.Fields(test.given))
		if got := rights.databasesOf(clientop.RightRead, "cart/1"); err != nil || rights.String() != test.written || got.String() != test.ofCart {
			t.Errorf("%+v: got %q, which covers the databases %q: %v", test, rights.String(), got, err)
		}
	}
	for _, given := range []string{"read@", "read@17", "read@2,", "read@3-2", "read@=cart/", "read@2@3", "read@2=", "@2"} {
		if _, err := ParseRights([]string{given}); err == nil {
			t.Errorf("%s was accepted", given)
		}
	}
}

func TestCommandsUseTheNumbersOfRedisClients(t *testing.T) {
	for _, tt := range []struct{ typed, inFile, shown string }{
		{"read@0", "read@16", "read@0"},
		{"read@16", "read@16", "read@0"},
		{"read@0-2=a", "read@1-2,16=a", "read@0-2=a"},
		{"read@100,0", "read@0,16", "read@0,100"},
		{"read@0-15,100", "read", "read"},
		{"", "read@0,2", "read@0,2,100"}, // as release 0.10 has written it
	} {
		stored, err := ParseRights([]string{tt.inFile})
		if err != nil || stored.Describe() != tt.shown {
			t.Errorf("%s in the file is shown as %s, %v; want %s", tt.inFile, stored.Describe(), err, tt.shown)
		}
		if tt.typed == "" {
			continue
		}
		if typed, err := ParseTypedRights([]string{tt.typed}); err != nil || typed.String() != tt.inFile {
			t.Errorf("%s is stored as %s, %v; want %s", tt.typed, typed.String(), err, tt.inFile)
		}
	}
	for _, text := range []string{"read@100", "read@2,100", "read@17", "read@0-100", "read@"} {
		if rights, err := ParseTypedRights([]string{text}); err == nil {
			t.Errorf("%s gives %s", text, rights.Describe())
		}
	}
}

func TestRights(t *testing.T) {
	for _, test := range []struct{ given, want, allows, refuses string }{
		{"read", "read", "x", ""},
		{"READ=cart/", "read=cart/", "cart/1", "car"},
		{"read=b,a read=c,a", "read=a,b,c", "c1", "d"},
		{"read=a read", "read", "d", ""},
		{"read=%20%2C%25%23", "read=%20%2C%25%23", " ,%#!", " ,%"},
		{"read=Zürich/,%ff%00", "read=Zürich/,%FF%00", "\xff\x00", "Zurich/"},
		{"read=%E2%80%AEx", "read=%E2%80%AEx", "\u202ex", "x"}, // turns the text of a terminal around
	} {
		rights, err := ParseRights(strings.Fields(test.given))
		if err != nil {
			t.Errorf("%s: %v", test.given, err)
			continue
		}
		if got := rights.String(); got != test.want {
			t.Errorf("%s is written as %s, want %s", test.given, got, test.want)
		}
		if !rights.has(clientop.RightRead, test.allows) || test.refuses != "" && rights.has(clientop.RightRead, test.refuses) || rights.has(clientop.RightWrite, test.allows) {
			t.Errorf("%s is for other keys than it says", test.given)
		}
	}
	for given, says := range map[string]string{
		"reed": "reed is not a right", "read=": "a prefix is empty", "read=a,": "a prefix is empty", "read=%zz": "write % as %25",
		"write=" + strings.Repeat("k", 2049): "keys have at most 2048",
	} {
		if _, err := ParseRights([]string{given}); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%.20s: %v; want an error with %q", given, err, says)
		}
	}
}

// A file of users may have any format in which editors save text.
func TestTextFormats(t *testing.T) {
	content := "# Zürich\n\n  ann\t" + hashOf(t, "the secret of ann") + " read=cart/ write  # a comment\nbob - admin\n"
	wide := func(order binary.AppendByteOrder) string {
		b := order.AppendUint16(nil, 0xfeff)
		for _, unit := range utf16.Encode([]rune(content)) {
			b = order.AppendUint16(b, unit)
		}
		return string(b)
	}
	for name, file := range map[string]string{
		"plain": content, "byte order mark": "\ufeff" + content, "Windows": strings.ReplaceAll(content, "\n", "\r\n"),
		"old Mac": strings.ReplaceAll(content, "\n", "\r"), "UTF-16": wide(binary.LittleEndian), "big-endian UTF-16": wide(binary.BigEndian),
		"no end of line": strings.TrimSpace(content), "spaces at the ends": strings.ReplaceAll(content, "\n", " \t\n"),
	} {
		f, err := Parse([]byte(file))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if users := f.Users(); len(users) != 2 || users[0].Rights.String() != "read=cart/ write" || users[1].Hash != "" || users[1].Name != "bob" {
			t.Errorf("%s: %+v", name, users)
		}
	}
}

func TestFaultsOfFile(t *testing.T) {
	hash := hashOf(t, "the secret of ann")
	for name, test := range map[string]struct{ file, says string }{
		"a secret in place of a hash": {"ann secret read", "line 1: the second word must be an argon2id hash"},
		"no hash":                     {"# users\nann", "line 2: a line must have a name"},
		"a name":                      {"a:b " + hash, "line 1: the name must have 1 to 64"},
		"a user twice":                {"ann - read\nbob -\nann - write\n", "line 3: the user ann is already on line 1"},
		"a right":                     {"ann - read\nbob - all", "line 2: all is not a right"},
		"several":                     {"ann - reed\nbob - all", "line 2: all"},
		"a short hash":                {"ann " + hash[:len(hash)-1], "the hash is damaged"},
		"too much memory":             {"ann $argon2id$v=19$m=99999999,t=1,p=1$c2FsdHNhbHQ$" + strings.Repeat("A", 43), "at most m=262144"},
		"another hash":                {"ann $2b$12$abcdefghijklmnopqrstuv", "must be an argon2id hash"},
		"UTF-16 without a mark":       {"a\x00n\x00", "save it as UTF-8"},
		"another code page":           {"# Z\xfcrich", "not UTF-8"},
	} {
		if _, err := Parse([]byte(test.file)); err == nil || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: %v; want an error with %q", name, err, test.says)
		}
	}
}

// An edit keeps the comments and the other users, and the mode of the file.
func TestEdit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.txt")
	link := filepath.Join(t.TempDir(), "link")
	before := "# first\nann - read # a friend\n\nbob - admin\n"
	if err := os.WriteFile(path, []byte(before), 0o640); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	err := Edit(link, func(f *File) error {
		u := *f.Find("ann")
		u.Rights = Rights{clientop.RightWrite: {{kvstore.AllDatabases, "a b"}}}
		f.Set(&u)
		f.Set(&User{Name: "eve", Rights: Rights{clientop.RightRead: {{kvstore.AllDatabases, ""}}}})
		if !f.Remove("bob") || f.Remove("nobody") {
			t.Error("the wrong user was removed")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(path)
	if want := string(textfile.Enclose([]byte("# first\nann - write=a%20b # a friend\n\neve - read\n"))); err != nil || string(got) != want {
		t.Errorf("the file has %q, %v; want %q", got, err, want)
	}
	if info, err := os.Lstat(path); err != nil || info.Mode() != 0o640 {
		t.Errorf("the file has the mode %v, %v", info.Mode(), err)
	}
	if err := os.WriteFile(path+".new", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Edit(path, func(*File) error { return nil }); err == nil || !strings.Contains(err.Error(), "another command is changing the file") {
		t.Errorf("two edits at once: %v", err)
	}
}

// Whatever a file has, it is refused or stays the same when it is written.
func FuzzParse(f *testing.F) {
	f.Add([]byte("# users\nann " + hashOf(f, "the secret of ann") + " read=cart/,%20 write admin=x # friend\n\nbob - read\n"))
	f.Add([]byte("\xff\xfea\x00 \x00-\x00"))
	f.Add([]byte("ann - read=\r\nann -"))
	f.Fuzz(func(t *testing.T, content []byte) {
		first, err := Parse(content)
		if err != nil {
			return
		}
		for _, u := range first.Users() {
			first.Set(u)
		}
		second, err := Parse(first.Bytes())
		if err != nil || len(second.Users()) != len(first.Users()) {
			t.Fatalf("%q is written as %q, which is wrong: %v", content, first.Bytes(), err)
		}
		for i, u := range second.Users() {
			if before := first.Users()[i]; u.Name != before.Name || u.Hash != before.Hash || u.Rights.String() != before.Rights.String() {
				t.Errorf("%+v is read as %+v", before, u)
			}
		}
	})
}

// An earlier release adds users behind the last line. They count, and the next edit moves that line to the end.
func TestUsersBehindTheLastLine(t *testing.T) {
	f, err := Parse(append(textfile.Enclose([]byte("ann - read\n")), "bob - read\n"...))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := string(f.Bytes()), string(textfile.Enclose([]byte("ann - read\nbob - read\n"))); f.Find("bob") == nil || got != want {
		t.Errorf("the file has %q; want %q", got, want)
	}
}
