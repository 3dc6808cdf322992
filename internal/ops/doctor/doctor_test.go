package doctor_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/doctor"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// store has the records of a node, by their keys in the engine.
type store map[string][]byte

const (
	partitionBits = 3
	self          = id.Node("n1")
)

// The functions below encode records in the formats of packages replica and membership.

func record(set version.Siblings, owners ...clientop.HintOwner) []byte {
	b := []byte{1, 0, 0}
	if len(owners) > 0 {
		b[2] = 2
		b = binary.AppendUvarint(b, uint64(len(owners)))
	}
	for _, o := range owners {
		b = append(append(b, byte(len(o.Node))), o.Node...)
		if o.Data {
			b = append(b, 1)
			continue
		}
		b = binary.BigEndian.AppendUint64(append(b, 2), uint64(o.Since))
	}
	return set.AppendBinary(b)
}

// newSiblings returns a sibling set with these values, each written without a context.
func newSiblings(values ...string) (set version.Siblings) {
	actor := version.Actor{Node: self, Epoch: version.Epoch{Start: 7, Seq: 1}}
	for i, v := range values {
		set, _ = set.Put(version.Clock{}, actor, version.Write{Timestamp: int64(i), Data: []byte(v), Tombstone: v == ""})
	}
	return set
}

func (s store) data(key string, set version.Siblings) {
	s[string(kvstore.NewKey(key).Data())] = record(set)
}

func (s store) control(name string, parts ...any) {
	b := []byte{1}
	for _, p := range parts {
		switch p := p.(type) {
		case int:
			b = binary.AppendUvarint(b, uint64(p))
		case string:
			b = append(binary.AppendUvarint(b, uint64(len(p))), p...)
		case byte:
			b = append(b, p)
		}
	}
	s[string(kvstore.ControlKey(name))] = b
}

func partitionOf(key string) ring.Partition {
	return ring.Partition(ring.Hash([]byte(key)) >> (64 - partitionBits))
}

// addDerived adds the records that are computed from others: the hash tree of each
// partition, and the tallies of hints.
func (s store) addDerived() {
	trees := make(map[ring.Partition]*merkle.Tree)
	tallies := make(map[ring.Partition][2]uint64)
	for _, k := range slices.Sorted(maps.Keys(s)) {
		key := []byte(k)
		switch {
		case kvstore.IsDataKey(key):
			p := partitionOf(string(kvstore.ClientKey(key)))
			if trees[p] == nil {
				trees[p] = merkle.New(uint8(p % 3))
			}
			set, err := replica.StoredSet(s[k])
			if err != nil {
				panic(err)
			}
			h := merkle.HashOf(replica.HashInput(nil, kvstore.ClientKey(key), set))
			trees[p].Add(merkle.Offset(uint64(kvstore.DataPosition(key)), partitionBits), h)
		case kvstore.IsHintKey(key):
			p := partitionOf(string(kvstore.ClientKey(key)))
			t := tallies[p]
			tallies[p] = [2]uint64{t[0] + uint64(len(k)+len(s[k])), t[1] + 1}
		}
	}
	for p, t := range trees {
		s[string(kvstore.TreeKey(p))] = t.AppendBinary([]byte{1, partitionBits})
	}
	for p, t := range tallies {
		b := binary.AppendUvarint(binary.AppendUvarint([]byte{1}, t[0]), t[1])
		s[string(kvstore.HintTallyKey(p))] = append(b, 0)
	}
}

// completeStore returns the store of a node with all kinds of records.
func completeStore(t testing.TB) store {
	t.Helper()
	layout, err := ring.Form(1<<partitionBits, 1, []ring.Member{{ID: self, Weight: 1}, {ID: "n2", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	s := make(store)
	s.control("identity", 77, 3)
	s.control("members", 2,
		"n1", "here:1", "", "", 1, 5, 6, 3, byte(core.Active),
		"n2", "there:1", "", "", 1, 5, 6, 3, byte(core.Active))
	s.control("layouts", byte(core.PhaseDone), byte(1), string(layout.AppendBinary(nil)))
	s.control("stamps", 1_700_000_000_000_000_000, 0)
	for i := range 40 {
		s.data(fmt.Sprintf("key %d", i), newSiblings("a value"))
	}
	s.data("two", newSiblings("one", "another"))
	s.data("gone", newSiblings(""))
	kept, marked := clientop.HintOwner{Node: "n2", Data: true}, clientop.HintOwner{Node: "n3", Since: 5}
	s[string(kvstore.NewKey("kept").Hint())] = record(newSiblings("for n2"), kept, marked)
	s[string(kvstore.NewKey("marked").Hint())] = record(version.Siblings{}, marked)
	s.addDerived()
	return s
}

// newDirectory creates a data directory with these records.
func newDirectory(t testing.TB, s store) vfs.FS {
	t.Helper()
	fs := faultfs.NewDisk().FS()
	writeStore(t, s, storage.Options{Engine: "pebble", Dir: "data", Node: self, FS: fs})
	return fs
}

// writeStore writes the records to an engine.
func writeStore(t testing.TB, s store, o storage.Options) {
	t.Helper()
	e, _, err := engines.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	var batch []kvstore.Write
	for _, k := range slices.Sorted(maps.Keys(s)) {
		batch = append(batch, kvstore.Write{Key: []byte(k), Value: s[k]})
	}
	done := make(chan error, 1)
	e.Commit(batch, kvstore.Sync, func(err error) { done <- err })
	if err := errors.Join(<-done, e.Close()); err != nil {
		t.Fatal(err)
	}
}

func runCheck(t testing.TB, s store) *doctor.Report {
	t.Helper()
	r, err := doctor.Check(doctor.Options{Dir: "data", FS: newDirectory(t, s)})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestHealthy(t *testing.T) {
	s := completeStore(t)
	r := runCheck(t, s)
	if !r.Healthy || len(r.Damage) > 0 || r.Worst != "" {
		t.Fatalf("a complete store: %+v", r.Damage)
	}
	if r.Node != "n1" || r.Engine != "pebble" || r.Cluster != "000000000000004d" || len(r.Members) != 2 || r.Stamped == nil {
		t.Errorf("identity: %+v", r)
	}
	if l := r.Layout; l == nil || l.Partitions != 8 || l.Replicas != 1 || l.Owned != 4 || l.Phase != "stable" {
		t.Errorf("layout %+v", r.Layout)
	}
	d := r.Data
	if d.Keys != 41 || d.Deleted != 1 || d.Tombstones != 1 || d.Bytes == 0 || d.UnownedKeys == 0 || d.UnownedKeys == 42 {
		t.Errorf("data %+v", d)
	}
	if want := []doctor.Siblings{{From: 1, To: 1, Keys: 40}, {From: 2, To: 2, Keys: 1}}; !slices.Equal(d.Siblings, want) {
		t.Errorf("siblings %v, want %v", d.Siblings, want)
	}
	want := []doctor.Pending{{Target: "n2", Keys: 1}, {Target: "n3", Keys: 2, Marked: 2}}
	if h := r.Hints; h.Records != 2 || h.Bytes == 0 || !slices.Equal(h.Pending, want) {
		t.Errorf("hints %+v", h)
	}
	if r.Trees.Saved != 8 || r.Trees.Equal != 8 {
		t.Errorf("trees %+v", r.Trees)
	}
	if !slices.ContainsFunc(r.Notes, func(n string) bool { return strings.Contains(n, "2 hints are for n3, which is not a member") }) {
		t.Errorf("notes %q", r.Notes)
	}
}

// A node of a divided cluster also stores what it knows of other datacentres, and has hints for them.
func TestDividedCluster(t *testing.T) {
	s := completeStore(t)
	decided := decision.State{Number: 1, Format: uint32(core.FormatOldest), Home: "us", Replicas: 1, Quorums: ring.Majority(1)}
	s.control("sites", "", 1, "us", string(s[string(kvstore.ControlKey("layouts"))]), string(decided.AppendBinary(nil)), 0)
	s[string(kvstore.NewKey("missed").Hint())] = record(version.Siblings{}, clientop.HintOwner{Node: core.DatacentreOwner("us"), Since: 5})
	s.addDerived()
	r := runCheck(t, s)
	if want := (doctor.Pending{Target: "datacentre us", Keys: 1, Marked: 1}); !r.Healthy || !slices.Contains(r.Hints.Pending, want) {
		t.Errorf("healthy %v, damage %v, hints %+v; want %+v", r.Healthy, r.Damage, r.Hints.Pending, want)
	}
	if notes := strings.Join(r.Notes, "\n"); strings.Contains(notes, "datacentre") || strings.Contains(notes, "_site") {
		t.Errorf("it notes %s", notes)
	}
}

// TestEmptyStore checks a node that was started once and has not joined a cluster.
func TestEmptyStore(t *testing.T) {
	if r := runCheck(t, store{}); !r.Healthy || r.Layout != nil || r.Cluster != "" || r.Data.Keys != 0 {
		t.Errorf("%+v", r)
	}
}

// TestDamage damages one record at a time, and checks the report.
func TestDamage(t *testing.T) {
	key0 := string(kvstore.NewKey("key 0").Data())
	kept := string(kvstore.NewKey("kept").Hint())
	tests := []struct {
		name   string
		change func(s store)
		record string
		what   string
		cost   doctor.Cost
	}{
		{"a record cut short", func(s store) { s[key0] = s[key0][:len(s[key0])-3] }, `the key "key 0"`, "stored record", doctor.CostStore},
		{"a newer record", func(s store) { s[key0][0] = 2 }, `the key "key 0"`, "format 2", doctor.CostStore},
		{"a key at a wrong position", func(s store) {
			k := []byte(key0)
			k[4] ^= 1
			s[string(k)] = s[key0]
			delete(s, key0)
			s.addDerived()
		}, `the key "key 0"`, "does not match the hash", doctor.CostStore},
		{"a key cut short", func(s store) { s[key0[:5]] = s[key0] }, `the record "`, "5 bytes, which is too short", doctor.CostStore},
		{"a hint's key cut short", func(s store) { s[kept[:1]] = s[kept] }, `the record "`, "1 bytes, which is too short", doctor.CostStore},
		{"a hint among the data", func(s store) { s[key0] = s[kept] }, `the key "key 0"`, "like a hint", doctor.CostStore},
		{"a hint without an owner", func(s store) { s[kept] = record(newSiblings("x")); s.addDerived() }, `the hint of the key "kept"`, "no owner", doctor.CostStore},
		{"a hint without a sibling set", func(s store) {
			s[kept] = record(version.Siblings{}, clientop.HintOwner{Node: "n2", Data: true})
			s.addDerived()
		}, `the hint of the key "kept"`, "without a sibling set", doctor.CostStore},
		{"a missing hint", func(s store) { delete(s, kept) }, "the hint tally", "but there are 0 of 0", doctor.CostStore},
		{"a missing tally", func(s store) { delete(s, string(kvstore.HintTallyKey(partitionOf("kept")))) }, "the hint tally", "it counts 0 hints", doctor.CostStore},
		{"a missing key", func(s store) { delete(s, key0) }, fmt.Sprintf("the hash tree of partition %d", partitionOf("key 0")), "does not match the data", doctor.CostRecord},
		{"a changed key", func(s store) { s[key0] = record(newSiblings("a", "b")) }, fmt.Sprintf("the hash tree of partition %d", partitionOf("key 0")), "does not match the data", doctor.CostRecord},
		{"a wrong cell", func(s store) {
			tree, _ := merkle.Decode(s[string(kvstore.TreeKey(1))][2:])
			for leaf := range uint32(merkle.Leaves) {
				tree.Apply(merkle.ChangeOf(merkle.LeafSpan(leaf).First, merkle.Hash{}, merkle.Hash{1}))
				tree.Apply(merkle.ChangeOf(merkle.LeafSpan(leaf).Last, merkle.Hash{1}, merkle.Hash{}))
			}
			s[string(kvstore.TreeKey(1))] = tree.AppendBinary([]byte{1, partitionBits})
		}, "the hash tree of partition 1", "does not match the data", doctor.CostRecord},
		{"a broken tree", func(s store) { s[string(kvstore.TreeKey(3))][9] ^= 1 }, "the hash tree of partition 3", "checksum", doctor.CostNothing},
		{"a tree of no partition", func(s store) { s[string(kvstore.TreeKey(9))] = s[string(kvstore.TreeKey(3))] }, "the hash tree of partition 9", "bits", doctor.CostRecord},
		{"no layouts", func(s store) { delete(s, string(kvstore.ControlKey("layouts"))) }, `the control record "layouts"`, "missing", doctor.CostStore},
		{"no identity", func(s store) { delete(s, string(kvstore.ControlKey("identity"))) }, `the control record "identity"`, "the cluster of", doctor.CostStore},
		{"broken members", func(s store) { s.control("members", 2, "n1") }, `the control record "members"`, "within a number", doctor.CostStore},
		{"an unknown control record", func(s store) { s.control("plans") }, `the control record "plans"`, "a newer version", doctor.CostStore},
		{"an unknown record", func(s store) { s["zebra"] = nil }, `the record "zebra"`, "a newer program", doctor.CostStore},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := completeStore(t)
			tt.change(s)
			r := runCheck(t, s)
			if r.Healthy || r.Worst == "" {
				t.Fatal("the report says that the store is healthy")
			}
			if !slices.ContainsFunc(r.Damage, func(d doctor.Damage) bool {
				return strings.HasPrefix(d.Record, tt.record) && strings.Contains(d.What, tt.what) && d.Cost == tt.cost
			}) {
				t.Errorf("%+v; want %q, %q, %q", r.Damage, tt.record, tt.what, tt.cost)
			}
		})
	}
}

// TestManyDamagedKeys checks that the report lists a limited number of damaged keys,
// with their partition, and escaped.
func TestManyDamagedKeys(t *testing.T) {
	s := completeStore(t)
	const many = doctor.MaxDamage + 50
	for i := range many {
		s[string(kvstore.NewKey(fmt.Appendf(nil, "\x00key\n%d", i)).Data())] = []byte("nonsense")
	}
	r := runCheck(t, s)
	if len(r.Damage) != doctor.MaxDamage || r.MoreDamage != 50 {
		t.Errorf("%d are listed and %d more; want %d and 50", len(r.Damage), r.MoreDamage, doctor.MaxDamage)
	}
	for _, d := range r.Damage {
		if d.Partition == nil || !strings.HasPrefix(d.Key, `"\x00key\n`) {
			t.Fatalf("%+v: want a partition and an escaped key", d)
		}
	}
}

// TestLimits checks that a sibling set which merges have made too large is a note, and
// no damage.
func TestLimits(t *testing.T) {
	s := completeStore(t)
	s.data("key 1", newSiblings(slices.Repeat([]string{"v"}, id.MaxSiblings+1)...))
	s.addDerived()
	r := runCheck(t, s)
	if !r.Healthy || !strings.Contains(strings.Join(r.Notes, "\n"), `the key "key 1" has 101 siblings`) {
		t.Errorf("healthy %v, notes %q", r.Healthy, r.Notes)
	}
}

// TestCheckErrors checks the errors for directories that cannot be checked.
func TestCheckErrors(t *testing.T) {
	in := newDirectory(t, completeStore(t))
	e, _, err := engines.Open(storage.Options{Engine: "pebble", Dir: "data", Node: self, FS: in})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := doctor.Check(doctor.Options{Dir: "data", FS: in}); !errors.Is(err, storage.ErrInUse) {
		t.Errorf("directory in use: %v", err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	var last doctor.Progress
	if _, err := doctor.Check(doctor.Options{Dir: "data", FS: in, Progress: func(p doctor.Progress) { last = p }}); err != nil || last.TotalBytes == 0 || last.Bytes != last.TotalBytes {
		t.Errorf("closed directory: %v, last progress %+v", err, last)
	}
	if _, err := doctor.Check(doctor.Options{Dir: "nowhere", FS: in}); err == nil || !strings.Contains(err.Error(), "name the directory") {
		t.Errorf("missing directory: %v", err)
	}
	if err := in.RemoveAll("data/pebble"); err != nil {
		t.Fatal(err)
	}
	if _, err := doctor.Check(doctor.Options{Dir: "data", FS: in}); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("without the engine's folder: %v", err)
	}
}

// TestSetAside checks that data which was set aside is listed, but not checked.
func TestSetAside(t *testing.T) {
	fs := newDirectory(t, completeStore(t))
	o := storage.Options{Engine: "pebble", Dir: "data", Node: self, FS: fs}
	if _, err := engines.SetAside(o); err != nil {
		t.Fatal(err)
	}
	e, _, err := engines.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	r, err := doctor.Check(doctor.Options{Dir: "data", FS: fs})
	if err != nil || !r.Healthy || len(r.Aside) != 2 || r.Data.Keys != 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

// TestUnfinishedMigration checks the reports for migration files. A file that would
// prevent a start is damage, and others are notes.
func TestUnfinishedMigration(t *testing.T) {
	for _, test := range []struct {
		says, note, damage string
	}{
		{`{"format": 1, "from": "pebble", "to": "lss", "made": true, "keep": false}`, "the migration from pebble to lss is unfinished", ""},
		{`{"format": 1, "from": "lss", "to": "pebble", "made": true, "keep": false}`, "the migration from lss to pebble is almost finished", ""},
		{`{"format": 1, "from": "bolt", "to": "lss", "made": true, "keep": false}`, "", `describes a migration from "bolt" to "lss", but the engine "pebble" has the data`},
		{`{"format": 1, "from"`, "", "its migration.json is not JSON"},
	} {
		fs := newDirectory(t, completeStore(t))
		f, err := fs.Create("data/migration.json", "")
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.Write([]byte(test.says))
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		r, err := doctor.Check(doctor.Options{Dir: "data", FS: fs})
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.Join(r.Notes, "\n"), test.note) || r.Data.Keys != 41 {
			t.Errorf("%s: the notes are %q, want %q; %d keys, want 41", test.says, r.Notes, test.note, r.Data.Keys)
		}
		if r.Healthy != (test.damage == "") || !r.Healthy && (r.Worst != doctor.CostStore || !strings.Contains(r.Damage[0].What, test.damage)) {
			t.Errorf("%s: %+v, want %q", test.says, r.Damage, test.damage)
		}
		e, _, err := engines.Open(storage.Options{Engine: "pebble", Dir: "data", Node: self, FS: fs})
		if (err == nil) != r.Healthy {
			t.Errorf("%s: healthy is %v, but a start returns %v", test.says, r.Healthy, err)
		}
		if err == nil {
			err = e.Close()
		} else if errors.Is(err, storage.ErrDamaged) {
			err = nil
		}
		if err != nil {
			t.Error(err)
		}
	}
}

// TestFlippedBytesOfBolt flips each byte of a value and its key in a bolt store. The
// check must find it, and name the key if the value was damaged.
func TestFlippedBytesOfBolt(t *testing.T) {
	long.Only(t)
	s := completeStore(t)
	s.data("key 1", newSiblings("a value of its own"))
	s.addDerived()
	o := storage.Options{Engine: "bolt", Dir: t.TempDir(), Node: self}
	writeStore(t, s, o)
	path := filepath.Join(o.Dir, "bolt", "data.bolt")
	original, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	flip := func(at int) {
		original[at] ^= 0x10
		if _, err := file.WriteAt(original[at:at+1], int64(at)); err != nil {
			t.Fatal(err)
		}
	}
	key := kvstore.NewKey("key 1").Data()
	for what, bytesOf := range map[string][]byte{"key": key, "value": s[string(key)]} {
		at := bytes.Index(original, bytesOf)
		if at < 0 || bytes.Contains(original[at+1:], bytesOf) {
			t.Fatalf("the file must have the %s exactly once", what)
		}
		for i := range bytesOf {
			flip(at + i)
			r, err := doctor.Check(doctor.Options{Dir: o.Dir})
			if err != nil {
				t.Fatal(err)
			}
			if r.Healthy || r.Worst != doctor.CostStore || what == "value" && r.Damage[0].Key != `"key 1"` {
				t.Errorf("byte %d of the %s was flipped: healthy %v, %+v", i, what, r.Healthy, r.Damage)
			}
			flip(at + i)
		}
	}
	if r, err := doctor.Check(doctor.Options{Dir: o.Dir}); err != nil || !r.Healthy {
		t.Errorf("with the original bytes: %+v, %v", r, err)
	}
}

// A check that lacks rights or resources fails, and calls nothing damaged. An error of the disk is damage.
func TestOwnFailuresAreNoDamage(t *testing.T) {
	long.Only(t)
	for _, engine := range []string{"pebble", "lss"} {
		fs := faultfs.NewDisk().FS()
		for range 2 { // pebble writes its first table at its second start
			writeStore(t, completeStore(t), storage.Options{Engine: engine, Dir: "data", Node: self, FS: fs})
		}
		for errno, isDamage := range map[syscall.Errno]bool{syscall.EACCES: false, syscall.EMFILE: false, syscall.EIO: true} {
			failing := faultfs.Watch(fs, func(op faultfs.Op) error {
				if strings.HasSuffix(op.Path, ".sst") || strings.HasSuffix(op.Path, ".seg") {
					return &os.PathError{Op: "open", Path: op.Path, Err: errno}
				}
				return nil
			})
			if r, err := doctor.Check(doctor.Options{Dir: "data", FS: failing}); (err == nil) != isDamage || err == nil && r.Healthy {
				t.Errorf("%s, %v: the report is %+v, and the error %v", engine, errno, r, err)
			}
		}
	}
}

// The image has no /tmp.
func TestWithoutTemporaryFolder(t *testing.T) {
	dir := t.TempDir()
	writeStore(t, completeStore(t), storage.Options{Engine: "badger", Dir: dir, Node: self})
	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	if r, err := doctor.Check(doctor.Options{Dir: dir}); err == nil && !r.Healthy || err != nil && runtime.GOOS == "linux" {
		t.Errorf("the report is %+v, and the error %v", r, err)
	}
}
