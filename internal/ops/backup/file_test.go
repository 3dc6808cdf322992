package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

func noProgress(int64, int64) {}

// contents returns all records of a chain.
func contents(t testing.TB, c *Codec, damaged func(Damage), paths ...string) state {
	t.Helper()
	files, err := openChain(c, paths)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := files.close(); err != nil {
			t.Error(err)
		}
	}()
	out := state{}
	for p := range ring.Partition(testPartitions) {
		last := kvstore.Key{}
		m := files.records(p, Name{}, false, damaged)
		for r, ok := m.next(); ok; r, ok = m.next() {
			if r.Key.Compare(last) <= 0 {
				t.Fatalf("%v follows %v", r.Key, last)
			}
			last = r.Key
			out[r.Key.String()] = r
		}
	}
	return out
}

// TestChain compares a backup and later ones with a map.
func TestChain(t *testing.T) {
	c := NewCodec(1 << 20)
	rapid.Check(t, func(rt *rapid.T) {
		want, since := state{}, ""
		var paths []string
		for i := range rapid.IntRange(1, 4).Draw(rt, "files") {
			changes, head := drawState(rt, i > 0), testHead(since)
			for k, r := range changes {
				if want[k] = r; r.Digest == 0 {
					delete(want, k)
				}
			}
			paths = append(paths, writeFile(t, c, head, changes.blocks(rapid.IntRange(1, 10).Draw(rt, "size"))))
			since = head.ID
		}
		got := contents(t, c, func(d Damage) { rt.Fatal(d) }, paths...)
		if diff := cmp.Diff(want, got, equal()); diff != "" {
			rt.Fatal(diff)
		}
		report, err := Check(t.Context(), paths, noProgress)
		if err != nil || len(report.Damage) > 0 || len(report.Files) != len(paths) {
			rt.Fatal(report, err)
		}
	})
}

// example returns a state with two records in each partition.
func example() state {
	s := state{}
	for i := 0; len(s) < 2*testPartitions; i++ {
		r := Record{Key: kvstore.NewKey(fmt.Sprint("k", i)), Digest: 1, Values: []Value{{Data: []byte("value")}}}
		if len(s.of(partitionOf(r.Key, testPartitions))) < 2 {
			s[r.Key.String()] = r
		}
	}
	return s
}

// TestEachChangedByteIsNoticed changes each byte of a file, and cuts the file there.
func TestEachChangedByteIsNoticed(t *testing.T) {
	long.Only(t)
	t.Parallel() // it waits for the disk
	c := NewCodec(1 << 20)
	path := writeFile(t, c, testHead(""), example().blocks(1))
	whole := readAll(t, path)
	for i := range whole {
		overwrite(t, path, whole[:i])
		if r, err := Check(t.Context(), []string{path}, noProgress); err == nil {
			t.Fatalf("the file is cut at %d of %d, and the report is %v", i, len(whole), r)
		}
		changed := bytes.Clone(whole)
		changed[i] ^= 0x20
		overwrite(t, path, changed)
		r, err := Check(t.Context(), []string{path}, noProgress)
		if err == nil && len(r.Damage) == 0 {
			t.Fatalf("byte %d of %d is changed, and the report is %v", i, len(whole), r)
		}
	}
	overwrite(t, path, append(whole, '\n'))
	if _, err := Check(t.Context(), []string{path}, noProgress); err == nil {
		t.Error("a byte behind the end is not noticed")
	}
}

// TestDamagedBlocks checks that a damaged block costs only its own records, and that older records do not
// come back in their place.
func TestDamagedBlocks(t *testing.T) {
	c := NewCodec(1 << 20)
	older, newer := example(), example()
	for k, r := range newer {
		r.Values = []Value{{Data: []byte("newer")}}
		newer[k] = r
	}
	first := testHead("")
	paths := []string{writeFile(t, c, first, older.blocks(1)), writeFile(t, c, testHead(first.ID), newer.blocks(1))}
	for i, path := range paths {
		whole := readAll(t, path)
		f, err := openFile(c, path)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.close(); err != nil {
			t.Fatal(err)
		}
		for _, at := range f.places {
			changed := bytes.Clone(whole)
			changed[at.offset+int64(at.size)-1]++
			overwrite(t, path, changed)
			found := 0
			got := contents(t, c, func(d Damage) {
				found++
				if d.File != path || d.Offset != at.offset || d.Why == "" {
					t.Errorf("the damage at %d is reported as %v", at.offset, d)
				}
			}, paths...)
			lost := len(older) - len(got)
			if found != 1 || i == 0 && lost != 0 || i == 1 && lost != 1 {
				t.Errorf("damage at %d of file %d is reported %d times, and %d records are lost", at.offset, i, found, lost)
			}
			for k, r := range got {
				if diff := cmp.Diff(newer[k], r, equal()); diff != "" {
					t.Error(diff)
				}
			}
		}
		overwrite(t, path, whole)
	}
}

// TestResume interrupts a backup at each byte, and continues it.
func TestResume(t *testing.T) {
	long.Only(t)
	t.Parallel() // it waits for the disk
	c := NewCodec(1 << 20)
	head, blocks := testHead(""), example().blocks(1)
	path := writeFile(t, c, head, blocks)
	whole := readAll(t, path)
	start := len(c.encodeHead(head, formatValues))
	for i := start; i < len(whole); i++ {
		overwrite(t, path, whole[:i])
		kept := 0
		w, f, err := openTarget(c, path, testHead(""), true, func(p Progress) { kept++ })
		if err != nil {
			t.Fatal(err)
		}
		var rest []Block
		for _, b := range blocks {
			if p := w.parts[b.Partition]; !p.done && (b.Last() || b.Through.Compare(p.through) > 0) {
				rest = append(rest, b)
			}
		}
		if kept+len(rest) != len(blocks) {
			t.Fatalf("cut at %d: %d blocks are kept, and %d are left of %d", i, kept, len(rest), len(blocks))
		}
		w.fill(t, rest)
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(readAll(t, path), whole) {
			t.Fatalf("cut at %d: the file differs", i)
		}
	}
	if _, _, err := openTarget(c, path, testHead(""), true, func(Progress) {}); err == nil || !strings.Contains(err.Error(), "complete backup") {
		t.Errorf("a complete backup is continued: %v", err)
	}
}

// TestResumeRefusesOthers checks that a backup is not written into the file of another one.
func TestResumeRefusesOthers(t *testing.T) {
	c := NewCodec(1 << 20)
	path := writeFile(t, c, testHead(""), example().blocks(1)[:3])
	other := testHead("")
	other.Cluster = "c2"
	for want, h := range map[string]*Head{"of the cluster c1, and this is the cluster c2": other, "other files for --since": testHead("7")} {
		if _, _, err := openTarget(c, path, h, true, func(Progress) {}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	before := []byte("my diary")
	overwrite(t, path, before)
	if _, _, err := openTarget(c, path, testHead(""), true, func(Progress) {}); err == nil || !bytes.Equal(readAll(t, path), before) {
		t.Errorf("another file is used: %v", err)
	}
}

// TestChangedFiles checks that the cause is named if a program has changed the file.
func TestChangedFiles(t *testing.T) {
	c := NewCodec(1 << 20)
	whole := c.encodeHead(testHead(""), formatValues)
	replace := func(from, to string) []byte { return bytes.ReplaceAll(whole, []byte(from), []byte(to)) }
	var utf16 []byte
	for _, b := range whole {
		utf16 = append(utf16, b, 0)
	}
	for _, tt := range []struct {
		name, want string
		file       []byte
	}{
		{"CR LF to LF", "line endings", replace("\r\n", "\n")},
		{"LF to CR LF", "line endings", replace("\n", "\r\n")},
		{"LF to CR", "line endings", replace("\n", "\r")},
		{"UTF-8", "saved as text", bytes.ToValidUTF8(whole, []byte("\uFFFD"))},
		{"Latin-1", "saved as text", []byte(string([]rune{0x89}) + string(whole[1:]))},
		{"UTF-16", "PowerShell", append([]byte("\xff\xfe"), utf16...)},
		{"gzip", "decompress it", []byte("\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00")},
		{"empty", "is empty", nil},
		{"cut", "ends too early", whole[:5]},
		{"cut behind the signature", "ends too early", whole[:30]},
		{"zeros", "zeros", make([]byte, 100)},
		{"another file", "not a backup", []byte("My diary of this summer, with some pictures")},
		{"newer format", "use a newer program", replace("\x1a\n\x01", "\x1a\n\x06")},
	} {
		_, _, err := c.readHead(bytes.NewReader(tt.file))
		if err == nil || !strings.Contains(err.Error(), tt.want) || errors.Is(err, io.EOF) {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

// TestWrongOrder checks that files are refused that do not follow each other.
func TestWrongOrder(t *testing.T) {
	c := NewCodec(1 << 20)
	heads := []*Head{testHead(""), nil, nil}
	paths := make([]string, len(heads))
	for i := range heads {
		if i > 0 {
			heads[i] = testHead(heads[i-1].ID)
		}
		paths[i] = writeFile(t, c, heads[i], state{}.blocks(1))
	}
	for _, tt := range []struct {
		want  string
		files []string
	}{
		{"", paths},
		{"", paths[:1]},
		{"name that file before it", paths[1:]},
		{"in the order in which they were made", []string{paths[0], paths[2]}},
		{"must be the first file", []string{paths[0], paths[0]}},
		{"at most 100", make([]string, 101)},
		{"no such file", []string{paths[0] + "x"}},
	} {
		files, err := openWhole(c, tt.files)
		if err == nil {
			err = files.close()
		}
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
}

// TestFormats checks that files need a newer program only if they have sets or maps, also after an interrupt.
func TestFormats(t *testing.T) {
	c := NewCodec(1 << 20)
	fields := appendBytes(appendBytes(nil, []byte("a")), nil)
	for want, typ := range map[byte]types.Type{formatValues: types.None, formatTypes: types.Set} {
		key := kvstore.NewKey("k")
		s := state{"k": {Key: key, Digest: 1, Values: []Value{{Type: typ, Data: fields}}}}
		path := writeFile(t, c, testHead(""), s.blocks(1))
		whole := readAll(t, path)
		if got := whole[len(signature)]; got != want {
			t.Errorf("a file with a %v has version %d of the format; want %d", typ, got, want)
		}
		cut := slices.Clone(whole[:len(whole)-1])
		cut[len(signature)] = formatValues // as if the disk had lost it
		overwrite(t, path, cut)
		w, f, err := openTarget(c, path, testHead(""), true, func(Progress) {})
		if err != nil {
			t.Fatal(err)
		}
		w.fill(t, nil)
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(readAll(t, path), whole) {
			t.Errorf("a continued file with a %v differs", typ)
		}
	}
}
