package keyfile

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// secret returns 32 bytes that look random.
func secret(seed byte) []byte {
	b := make([]byte, KeyBytes)
	for i := range b {
		b[i] = seed + byte(i*151)
	}
	return b
}

func utf16Text(text string, order binary.AppendByteOrder) []byte {
	b := order.AppendUint16(nil, 0xfeff)
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return b
}

// TestOneKey checks files with one key, as people and programs save them.
func TestOneKey(t *testing.T) {
	raw := secret(200)
	digits, text := hex.EncodeToString(raw), base64.StdEncoding.EncodeToString(raw)
	for name, content := range map[string][]byte{
		"binary":                  raw,
		"hexadecimal":             []byte(digits),
		"upper case, line end":    []byte(strings.ToUpper(digits) + "\n"),
		"base64":                  []byte(text),
		"Windows line end":        []byte(text + "\r\n"),
		"spaces and empty lines":  []byte("\n  " + text + "  \n\n"),
		"without padding":         []byte(base64.RawStdEncoding.EncodeToString(raw)),
		"base64 for URLs":         []byte(base64.URLEncoding.EncodeToString(raw)),
		"byte order mark":         []byte("\ufeff" + text + "\n"),
		"UTF-16, little-endian":   utf16Text(text+"\r\n", binary.LittleEndian),
		"UTF-16, big-endian":      utf16Text(digits+"\r\n", binary.BigEndian),
		"with a comment and name": []byte("# from openssl\nmain\t" + text),
	} {
		keys, err := Parse(content)
		if err != nil || len(keys) != 1 || !bytes.Equal(keys[0].Secret[:], raw) {
			t.Errorf("%s: %v, %v", name, keys, err)
		}
	}
}

func TestSeveralKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	first, second := secret(1), secret(2)
	content := "# new\n2027 " + hex.EncodeToString(first) + "\r\n2026 " + base64.StdEncoding.EncodeToString(second) + "\n"
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	keys, err := Read(path)
	if err != nil || len(keys) != 2 {
		t.Fatalf("%v, %v", keys, err)
	}
	if a, b := &keys[0], &keys[1]; a.Name != "2027" || b.Name != "2026" || !bytes.Equal(a.Secret[:], first) || !bytes.Equal(b.Secret[:], second) || a.ID() == b.ID() {
		t.Errorf("the keys are %v and %v", a, b)
	}
}

// TestRefused checks that the error names the cause, and shows no part of a key.
func TestRefused(t *testing.T) {
	digits := hex.EncodeToString(secret(3))
	for _, test := range []struct{ name, content, want string }{
		{"empty", "", "it is empty"},
		{"only comments", "# later\n", "it has no key"},
		{"a short key", digits[:32], "line 1: the key has 16 bytes"},
		{"a password", "correct horse", "neither in hexadecimal digits nor in base64"},
		{"a password of 32 characters", "Correct-Horse-Battery-Staple.123", "neither in hexadecimal digits nor in base64"},
		{"zeros", strings.Repeat("\x00", 32), "all bytes of the key are equal"},
		{"a binary key with a line ending", string(secret(3)) + "\n", "it has 33 bytes and is not text; a binary key has exactly 32"},
		{"UTF-16 without a mark", string(utf16Text(digits, binary.LittleEndian)[2:]), "UTF-16 without a byte order mark"},
		{"too large", strings.Repeat("#\n", maxBytes), "more than 65536 bytes"},
		{"three words", "a " + digits + " b", "there are 3 words"},
		{"a colon", "a: " + digits, "the name of the key is invalid"},
		{"no name", "a " + digits + "\n" + hex.EncodeToString(secret(4)), "line 2: the key has no name"},
		{"the same key", "a " + digits + "\nb " + digits, "line 2: the same key"},
		{"the same name", "a " + digits + "\na " + hex.EncodeToString(secret(4)), `two keys have the name "a"`},
	} {
		keys, err := Parse([]byte(test.content))
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, %v; want an error with %q", test.name, keys, err, test.want)
			continue
		}
		for at := 0; at+8 <= len(digits); at += 8 {
			if strings.Contains(err.Error(), digits[at:at+8]) {
				t.Errorf("%s: the error shows a part of the key", test.name)
			}
		}
	}
	if _, err := Read(filepath.Join(t.TempDir(), "none")); err == nil || !strings.Contains(err.Error(), "encryption key file") {
		t.Errorf("a missing file: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(secret(1))
	f.Add([]byte("a " + hex.EncodeToString(secret(3)) + "\nb " + base64.StdEncoding.EncodeToString(secret(4))))
	f.Add(utf16Text("x", binary.BigEndian))
	f.Fuzz(func(t *testing.T, b []byte) {
		if keys, err := Parse(b); (err == nil) != (len(keys) > 0) {
			t.Errorf("%d keys, %v", len(keys), err)
		}
	})
}

// A file that is cut off never gives another key. A new node would encrypt its data with that.
func TestCutFile(t *testing.T) {
	digits := hex.EncodeToString(secret(1))
	named := "# keys\n2027 " + digits + "\n2026 " + base64.StdEncoding.EncodeToString(secret(2)) + "\n"
	for _, whole := range [][]byte{[]byte(digits), []byte(named), []byte("\ufeff" + named), utf16Text(named, binary.LittleEndian)} {
		for n := range whole {
			keys, _ := Parse(whole[:n]) // none with an error
			for i := range keys {
				if !bytes.Equal(keys[i].Secret[:], secret(byte(1+i))) {
					t.Errorf("%q gives another key", whole[:n])
				}
			}
		}
	}
}
