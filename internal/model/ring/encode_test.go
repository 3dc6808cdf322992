package ring

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// checkSame checks that two layouts are equal in everything that their methods return.
func checkSame(t rapid.TB, got, want *Layout) {
	t.Helper()
	if got.Name() != want.Name() || got.Parent() != want.Parent() || got.Partitions() != want.Partitions() ||
		got.Replicas() != want.Replicas() || got.OwnerCount() != want.OwnerCount() ||
		!slices.Equal(got.Members(), want.Members()) {
		t.Fatalf("%s of %s with %d, %d, %d, %v\nis not\n%s of %s with %d, %d, %d, %v",
			got.Name(), got.Parent(), got.Partitions(), got.Replicas(), got.OwnerCount(), got.Members(),
			want.Name(), want.Parent(), want.Partitions(), want.Replicas(), want.OwnerCount(), want.Members())
	}
	for p := range Partition(want.Partitions()) {
		if !slices.Equal(got.Owners(p), want.Owners(p)) {
			t.Fatalf("partition %d has the owners %v, want %v", p, got.Owners(p), want.Owners(p))
		}
		if g, w := got.AppendPreference(nil, p, -1), want.AppendPreference(nil, p, -1); !slices.Equal(g, w) {
			t.Fatalf("partition %d has the preference list %v, want %v", p, g, w)
		}
	}
}

func TestEncodedLayoutDecodesUnchanged(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		l := formFor(t, 1<<rapid.IntRange(0, 6).Draw(t, "bits"), c)
		for range rapid.IntRange(0, 2).Draw(t, "changes") {
			c.change(t)
			l = planFor(t, l, c)
		}
		b := l.AppendBinary([]byte("before"))
		b, ok := bytes.CutPrefix(b, []byte("before"))
		if !ok {
			t.Fatal("AppendBinary does not append")
		}
		got, err := DecodeLayout(b)
		if err != nil {
			t.Fatal(err)
		}
		checkSame(t, got, l)
		clear(b) // the layout shares no memory with it
		checkSame(t, got, l)
	})
}

// TestDecodeManyMembers checks that owners are decoded correctly with one byte each and
// with two.
func TestDecodeManyMembers(t *testing.T) {
	for _, members := range []int{256, 257, id.MaxMembers} {
		l := mustForm(t, 512, 3, newMembers(members, 4))
		got, err := DecodeLayout(l.AppendBinary(nil))
		if err != nil {
			t.Fatal(err)
		}
		checkSame(t, got, l)
	}
}

func TestEncodedSize(t *testing.T) {
	members := newMembers(30, 3)
	for i := range members { // names of a realistic length
		members[i].ID = "storage-" + members[i].ID + ".eu-west-1"
	}
	l := mustForm(t, 1024, 3, members)
	l = mustPlan(t, l, members, 3) // with a parent
	size := len(l.AppendBinary(nil))
	t.Logf("Q=1024 N=3 S=30: %d bytes", size)
	if size > 8<<10 {
		t.Errorf("%d bytes; want at most 8 KiB", size)
	}
}

// TestDecodeDetectsChangedBytes changes each byte of an encoded layout, and truncates it
// at each length.
func TestDecodeDetectsChangedBytes(t *testing.T) {
	l := mustForm(t, 8, 2, newMembers(3, 2))
	b := mustPlan(t, l, newMembers(4, 2), 2).AppendBinary(nil)
	for i := range b {
		for _, x := range []byte{1, 0x80, 0xff} {
			changed := slices.Clone(b)
			changed[i] ^= x
			checkRefused(t, changed)
		}
		checkRefused(t, b[:i])
	}
	checkRefused(t, append(b, 0))
}

func checkRefused(t *testing.T, b []byte) {
	t.Helper()
	if l, err := DecodeLayout(b); !errors.Is(err, ErrInvalid) || l != nil {
		t.Errorf("DecodeLayout(%x) = %v, %v; want ErrInvalid", b, l, err)
	}
}

// rawLayout has the parts of an encoded layout, so that a test can make each of them
// invalid. The digest is always correct, so that the decoder must find the error itself.
type rawLayout struct {
	version, bits    byte
	replicas, number uint64
	parent           Name
	count            uint64
	members          []Member
	owners           []byte
	after            []byte // additional bytes between the owners and the digest
}

func validRawLayout() rawLayout {
	return rawLayout{
		version: formatVersion, bits: 1, replicas: 2, number: 7, parent: Name{6, 0xabcdef},
		count:   3,
		members: []Member{{"a", "x", 1}, {"b", "y", 2}, {"c", "", 3}},
		owners:  []byte{0, 1, 2, 0},
	}
}

func (d rawLayout) encode() []byte {
	b := []byte{d.version, d.bits}
	b = binary.AppendUvarint(b, d.replicas)
	b = binary.AppendUvarint(b, d.number)
	b = binary.AppendUvarint(b, d.parent.Number)
	b = binary.BigEndian.AppendUint64(b, d.parent.Digest)
	b = binary.AppendUvarint(b, d.count)
	for _, m := range d.members {
		b = append(binary.AppendUvarint(b, uint64(len(m.ID))), m.ID...)
		b = append(binary.AppendUvarint(b, uint64(len(m.Zone))), m.Zone...)
		b = binary.AppendUvarint(b, uint64(m.Weight))
	}
	b = append(append(b, d.owners...), d.after...)
	return binary.BigEndian.AppendUint64(b, xxhash.Sum64(b))
}

func TestDecodeAcceptsValidLayout(t *testing.T) {
	b := validRawLayout().encode()
	l, err := DecodeLayout(b)
	if err != nil {
		t.Fatal(err)
	}
	if got := l.AppendBinary(nil); !bytes.Equal(got, b) {
		t.Errorf("%x encodes again as %x", b, got)
	}
	if l.Name().Number != 7 || l.Parent() != (Name{6, 0xabcdef}) || !slices.Equal(l.Owners(1), []id.Node{"c", "a"}) {
		t.Errorf("%s of %s, %v", l.Name(), l.Parent(), l.Owners(1))
	}
}

func TestDecodeRefusesInvalidLayouts(t *testing.T) {
	for name, damage := range map[string]func(d *rawLayout){
		"a later version":                func(d *rawLayout) { d.version++ },
		"version 0":                      func(d *rawLayout) { d.version = 0 },
		"too many partitions":            func(d *rawLayout) { d.bits = maxBits + 1 },
		"more bits than an int":          func(d *rawLayout) { d.bits = 255 },
		"no replicas":                    func(d *rawLayout) { d.replicas = 0 },
		"too many replicas":              func(d *rawLayout) { d.replicas = MaxReplicas + 1 },
		"the highest number of replicas": func(d *rawLayout) { d.replicas = 1<<64 - 1 },
		"number 0":                       func(d *rawLayout) { d.number = 0 },
		"a parent with the same number":  func(d *rawLayout) { d.parent.Number = 7 },
		"a parent with a higher number":  func(d *rawLayout) { d.parent.Number = 8 },
		"no parent":                      func(d *rawLayout) { d.parent = Name{} },
		"a digest of no parent":          func(d *rawLayout) { d.number, d.parent = 1, Name{0, 1} },
		"the first with a parent":        func(d *rawLayout) { d.number, d.parent = 1, Name{1, 1} },
		"no members":                     func(d *rawLayout) { d.count, d.members = 0, nil },
		"too many members":               func(d *rawLayout) { d.count = id.MaxMembers + 1 },
		"fewer members than the count":   func(d *rawLayout) { d.count = id.MaxMembers },
		"more members than the count":    func(d *rawLayout) { d.count = 2 },
		"members out of order":           func(d *rawLayout) { d.members[0].ID = "bb" },
		"a member twice":                 func(d *rawLayout) { d.members[0].ID = "b" },
		"a member without ID":            func(d *rawLayout) { d.members[0].ID = "" },
		"an ID with a space":             func(d *rawLayout) { d.members[0].ID = "a b" },
		"a long ID":                      func(d *rawLayout) { d.members[0].ID = id.Node(strings.Repeat("a", id.MaxNodeBytes+1)) },
		"a long zone":                    func(d *rawLayout) { d.members[0].Zone = strings.Repeat("z", MaxZoneBytes+1) },
		"a zone that is not UTF-8":       func(d *rawLayout) { d.members[0].Zone = "\xff" },
		"weight 0":                       func(d *rawLayout) { d.members[0].Weight = 0 },
		"an unknown owner":               func(d *rawLayout) { d.owners[3] = 3 },
		"an owner twice":                 func(d *rawLayout) { d.owners[3] = 2 },
		"too few owners":                 func(d *rawLayout) { d.owners = d.owners[:3] },
		"bytes after the owners":         func(d *rawLayout) { d.after = []byte{0} },
	} {
		t.Run(name, func(t *testing.T) {
			d := validRawLayout()
			damage(&d)
			checkRefused(t, d.encode())
		})
	}
}

// TestDecodeRefusesLongNumbers encodes a number with an unnecessary byte. Each layout
// must have only one encoding.
func TestDecodeRefusesLongNumbers(t *testing.T) {
	b := validRawLayout().encode()
	b = slices.Concat(b[:2], []byte{b[2] | 0x80, 0}, b[3:len(b)-digestBytes])
	checkRefused(t, binary.BigEndian.AppendUint64(b, xxhash.Sum64(b)))
}

// TestDecodeLimitsAllocations decodes a short input that claims to have many members and
// partitions.
func TestDecodeLimitsAllocations(t *testing.T) {
	d := validRawLayout()
	d.bits, d.replicas, d.count = maxBits, MaxReplicas, id.MaxMembers
	b := d.encode()
	const runs = 100
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range runs {
		if _, err := DecodeLayout(b); err == nil {
			t.Fatal("DecodeLayout accepted an incomplete layout")
		}
	}
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) / runs; got > 4<<10 {
		t.Errorf("decoding %d bytes allocates %d bytes", len(b), got)
	}
}

func TestFormAndPlanRefuseInvalidInput(t *testing.T) {
	l := mustForm(t, 8, 3, newMembers(3, 0))
	for name, plan := range map[string]func() (*Layout, error){
		"no partitions":               func() (*Layout, error) { return Form(0, 3, newMembers(3, 0)) },
		"negative partitions":         func() (*Layout, error) { return Form(-8, 3, newMembers(3, 0)) },
		"not a power of two":          func() (*Layout, error) { return Form(12, 3, newMembers(3, 0)) },
		"too many partitions":         func() (*Layout, error) { return Form(2*id.MaxPartitions, 3, newMembers(3, 0)) },
		"no replicas":                 func() (*Layout, error) { return Form(8, 0, newMembers(3, 0)) },
		"too many replicas":           func() (*Layout, error) { return l.Plan(2, newMembers(3, 0), MaxReplicas+1) },
		"no members":                  func() (*Layout, error) { return l.Plan(2, nil, 3) },
		"too many members":            func() (*Layout, error) { return l.Plan(2, newMembers(id.MaxMembers+1, 0), 3) },
		"a member twice":              func() (*Layout, error) { return l.Plan(2, append(newMembers(3, 0), newMember(1, 0)), 3) },
		"weight 0":                    func() (*Layout, error) { return l.Plan(2, []Member{{ID: "a"}}, 3) },
		"no ID":                       func() (*Layout, error) { return l.Plan(2, []Member{{Weight: 1}}, 3) },
		"a number that is not higher": func() (*Layout, error) { return l.Plan(1, newMembers(3, 0), 3) },
	} {
		t.Run(name, func(t *testing.T) {
			if next, err := plan(); !errors.Is(err, ErrInvalid) || next != nil {
				t.Errorf("%v, %v; want ErrInvalid", next, err)
			}
		})
	}
}

func TestName(t *testing.T) {
	sorted := []Name{{}, {1, 2}, {1, 3}, {2, 0}, {2, 1 << 63}, {10, 1}}
	for i, a := range sorted {
		for j, b := range sorted {
			want := 0
			switch {
			case i < j:
				want = -1
			case i > j:
				want = 1
			}
			if got := a.Compare(b); got != want {
				t.Errorf("%s.Compare(%s) = %d, want %d", a, b, got, want)
			}
		}
		if a.IsZero() != (i == 0) {
			t.Errorf("%s.IsZero() = %t", a, a.IsZero())
		}
	}
	if got := (Name{7, 0x1a2b3c4d_00000001}).String(); got != "7-1a2b3c4d" {
		t.Errorf("String() = %q", got)
	}
}

// The corpus in testdata/fuzz has valid layouts of several shapes, and layouts with one
// error each and a correct digest.
func FuzzDecodeLayout(f *testing.F) {
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := DecodeLayout(b)
		if err != nil {
			if !errors.Is(err, ErrInvalid) || l != nil {
				t.Fatalf("%v, %v", l, err)
			}
			// Correct the digest, so that the fuzzer also reaches the code behind this check.
			if len(b) < digestBytes {
				return
			}
			body := b[: len(b)-digestBytes : len(b)-digestBytes]
			b = binary.BigEndian.AppendUint64(body, xxhash.Sum64(body))
			if l, err = DecodeLayout(b); err != nil {
				return
			}
		}
		if got := l.AppendBinary(nil); !bytes.Equal(got, b) {
			t.Fatalf("%x\nencodes again as\n%x", b, got)
		}
		for p := range Partition(l.Partitions()) {
			for i, n := range l.Owners(p) {
				if !l.Has(n) || slices.Contains(l.Owners(p)[:i], n) {
					t.Fatalf("partition %d has the owners %v", p, l.Owners(p))
				}
			}
		}
		if l.Partitions() > 64 || l.Name().Number == 1<<64-1 {
			return // planning would be slow, or there is no higher number
		}
		// A decoded layout may be unbalanced, but the next plan must not be.
		next, err := l.Plan(l.Name().Number+1, l.Members(), l.Replicas())
		if err != nil {
			t.Fatal(err)
		}
		checkLayout(t, next)
	})
}

// TestFuzzCorpusExists checks that the corpus is there. Without it the fuzz test would
// pass without any input.
func TestFuzzCorpusExists(t *testing.T) {
	files, err := os.ReadDir(filepath.Join("testdata", "fuzz", "FuzzDecodeLayout"))
	if err != nil || len(files) == 0 {
		t.Errorf("FuzzDecodeLayout has %d seeds, %v", len(files), err)
	}
}
