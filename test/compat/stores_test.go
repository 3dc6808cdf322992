//go:build long

package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/doctor"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/storage/writeback"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// releases returns the short commits of all releases whose data is recorded.
func releases(t *testing.T) (all []string) {
	t.Helper()
	folders, err := os.ReadDir(dataOf())
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range folders {
		all = append(all, f.Name())
	}
	for _, commit := range []string{
		released.FirstCommit, released.SecondCommit, released.ThirdCommit, released.FourthCommit, released.FifthCommit, released.SixthCommit,
		released.SeventhCommit, released.EighthCommit, released.NinthCommit, released.LatestCommit(),
	} {
		if !slices.Contains(all, released.Short(commit)) {
			t.Fatalf("the data of release %s is not recorded; run `make released RELEASE=%[1]s`", released.Short(commit))
		}
	}
	return all
}

// dataOf returns the path of recorded data. The path begins with the release.
func dataOf(path ...string) string {
	return filepath.Join(append([]string{"testdata", "stores"}, path...)...)
}

// unpack extracts an archive of a release into a folder. It returns false if there is none, because only later releases
// were recorded with it.
func unpack(t *testing.T, release, name, folder string) (found bool) {
	t.Helper()
	archives, err := filepath.Glob(dataOf(release, name+".tar.*"))
	if err != nil {
		t.Fatal(err)
	}
	if len(archives) == 0 {
		if release == released.Short(released.LatestCommit()) {
			t.Fatalf("%s has no archive %s", dataOf(release), name)
		}
		return false
	}
	if err := released.Unpack(archives[0], folder); err != nil {
		t.Fatal(err)
	}
	return true
}

// TestStores opens data directories of clusters of each release, with each storage engine. n1 had a
// clean shutdown, n2 was killed, and n3 was killed earlier, so that the others have hints for it.
func TestStores(t *testing.T) {
	t.Parallel()
	var all sync.WaitGroup
	defer all.Wait()
	for _, release := range releases(t) {
		for _, store := range released.Stores() {
			if quick := release == released.Short(released.LatestCommit()) && store.Name == "pebble"; !quick && !long.On {
				continue
			}
			dir := t.TempDir()
			if !unpack(t, release, store.Name, dir) {
				continue
			}
			all.Go(func() { // at once, because they mostly wait
				t.Run(release+"/"+store.Name, func(t *testing.T) {
					(&openedStore{t: t, release: release, store: store, dir: dir}).test()
				})
			})
		}
		all.Wait() // the nodes of all releases together would overload a small machine
	}
}

// openedStore is a cluster with recorded data directories.
type openedStore struct {
	t       *testing.T
	release string
	store   released.Store
	dir     string
	keys    []released.Key
	guarded released.Guarded
	nodes   []*dynamo.Node
	faults  int

	// clockLag is how far the wall clocks of the nodes that open starts are behind the real one.
	clockLag time.Duration
}

// test opens the data directories one after another, compares everything in them, and changes it.
func (s *openedStore) test() {
	var err error
	s.keys, err = released.ReadKeys(s.dir)
	s.fatal(err)
	s.guarded = guardedOf(s.t, s.release, s.dir)
	s.checkLogs()
	s.compareStoredGuarded(s.examine("n1")[0])
	s.stopAfterFaults()
	s.open("n1", "n2")
	for _, n := range s.nodes {
		s.await(n.ID()+" to serve", func() bool { return n.Status().Serving })
		s.compareLayout(n)
		s.compareCopies(n)
		s.compareHiddenLives(n)
	}
	s.stopAfterFaults()
	returned := time.Now()
	s.open("n3")
	for i, n := range s.nodes {
		compares := s.store.Datacentres != nil && i < 2 // with n3, which waits for it
		s.await(n.ID()+" to see a stable cluster without hints", func() bool {
			status, err := testclient.At(n.Addr()).Status(s.t.Context())
			compared := status.AntiEntropy.Since.After(returned)
			return err == nil && s.isSettled(&status) && (compared || !compares)
		})
	}
	s.compareAllOwners()
	s.testKeys()
	s.testGuarded()
	s.stop()
	s.examine("n1", "n2", "n3")
}

// testKeys checks that clients get the recorded keys and rows, and then changes them.
func (s *openedStore) testKeys() {
	s.t.Helper()
	for i := range s.keys {
		s.read(s.nodes[i%len(s.nodes)], &s.keys[i])
	}
	for _, n := range s.nodes {
		s.fatal(compareCollections(s.t.Context(), s.release, n.Addr(), s.keys))
	}
	s.stopAfterFaults()
	for i := range s.keys {
		s.change(i, &s.keys[i])
	}
}

// maxFaults limits the faults that are listed for a store.
const maxFaults = 20

// errorf reports that data has changed.
func (s *openedStore) errorf(format string, args ...any) {
	s.t.Helper()
	if s.faults++; s.faults > maxFaults {
		s.t.Fatalf("release %s, %s: there are more faults, which are not listed", s.release, s.store.Name)
	}
	s.t.Errorf("release %s, %s: %s", s.release, s.store.Name, fmt.Sprintf(format, args...))
}

// stopAfterFaults ends the test if data has changed, because further faults would only follow from that.
func (s *openedStore) stopAfterFaults() {
	if s.t.Failed() {
		s.t.FailNow()
	}
}

func (s *openedStore) fatal(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("release %s, %s: %v", s.release, s.store.Name, err)
	}
}

func (s *openedStore) await(what string, ok func() bool) {
	s.t.Helper()
	s.fatal(released.Await(s.t.Context(), what, func() error {
		if !ok() {
			return errors.New("it is not so yet")
		}
		return nil
	}))
}

// keyFile returns the path of the file with the keys of encrypted data, if the data is encrypted.
func (s *openedStore) keyFile() string {
	if !s.store.Encrypted {
		return ""
	}
	return filepath.Join(s.dir, released.DiskKeyFile)
}

// checkLogs checks that the log in front of pebble has writes that are not written back, so that each node must replay it.
func (s *openedStore) checkLogs() {
	s.t.Helper()
	if s.store.Name != "pebble" || !released.HasLog(s.release) {
		return
	}
	for _, id := range []string{"n1", "n2", "n3"} {
		found, err := writeback.Read(writeback.Folder{FS: vfs.OS(), Path: filepath.Join(s.dir, id, s.store.Engine)}, nil)
		s.fatal(err)
		if len(found.Latest()) == 0 {
			s.errorf("the log of %s has no writes to replay", id)
		}
	}
}

// examine runs the doctor on the data directories of nodes after a clean shutdown, and returns its reports.
func (s *openedStore) examine(ids ...string) (reports []*doctor.Report) {
	s.t.Helper()
	names := make(map[string]string, len(s.keys))
	for i := range s.keys {
		if k := &s.keys[i]; !k.IsRow() {
			names[strconv.Quote(string(k.Key))] = k.String()
		}
	}
	for _, id := range ids {
		report, err := doctor.Check(doctor.Options{Dir: filepath.Join(s.dir, id), KeyFile: s.keyFile()})
		s.fatal(err)
		for _, d := range report.Damage {
			what := d.Record + d.File
			if name := names[d.Key]; name != "" && d.Database == 0 {
				what = strings.Replace(what, "the key "+d.Key, name, 1)
			}
			s.errorf("%s on %s is damaged: %s", what, id, d.What)
		}
		if !report.Healthy && len(report.Damage) == 0 {
			s.errorf("the directory of %s is damaged", id)
		}
		reports = append(reports, report)
	}
	return reports
}

// open starts nodes with their old data directories at new addresses, and returns when they listen. Alone, the
// first one would wait for others.
func (s *openedStore) open(ids ...string) {
	s.t.Helper()
	testnode.UseSockets(s.t, "the helpers for released programs dial TCP")
	for _, id := range ids {
		cfg := dynamo.DefaultConfig()
		cfg.N, cfg.R, cfg.W, cfg.Partitions = 2, 2, 2, 16
		cfg.StorageEngine, cfg.StoragePath, cfg.EncryptionKeyFile = s.store.Engine, filepath.Join(s.dir, id), s.keyFile()
		cfg.RequestTimeout = time.Minute
		cfg.AntiEntropyInterval = 0 // so that n3 gets only the hints

		// A round would remove hidden lives while the test compares the owners, from one owner after another.
		cfg.TombstoneInterval = 24 * time.Hour
		if s.store.Datacentres != nil {
			cfg.Datacentre = s.store.Datacentres[len(s.nodes)]
			cfg.AntiEntropyInterval = 300 * time.Millisecond // hints for a datacentre expire after three hours
		}
		for _, other := range s.nodes {
			cfg.Seeds = append(cfg.Seeds, other.Addr())
		}
		n, err := testnode.New(s.t, id, testnode.AnyPort, cfg)
		s.fatal(err)
		if s.clockLag > 0 {
			s.fatal(setClockBack(n, s.clockLag))
		}
		started := make(chan error, 1)
		go func() { started <- n.Start() }()
		s.await(id+" to listen", func() bool {
			select {
			case err := <-started:
				if err != nil {
					s.fatal(fmt.Errorf("%s does not start: %w", id, err))
				}
			default:
			}
			return n.Addr() != testnode.AnyPort
		})
		s.nodes = append(s.nodes, n)
	}
}

// stop stops all nodes.
func (s *openedStore) stop() {
	s.t.Helper()
	var all sync.WaitGroup
	errs := make([]error, len(s.nodes))
	for i, n := range s.nodes {
		all.Go(func() { errs[i] = n.Stop() })
	}
	all.Wait()
	s.nodes = nil
	s.fatal(errors.Join(errs...))
}

// compareLayout compares the layout of the cluster with the recorded one.
func (s *openedStore) compareLayout(n *dynamo.Node) {
	s.t.Helper()
	before, err := os.ReadFile(filepath.Join(s.dir, released.LayoutFile))
	if errors.Is(err, fs.ErrNotExist) && s.release == released.Short(released.FirstCommit) {
		return
	}
	s.fatal(err)
	now, err := released.LayoutOf(s.t.Context(), n.Addr())
	s.fatal(err)
	if lost := missing(before, now); lost != "" {
		s.errorf("the layout on %s: %s", n.ID(), lost)
	}
	var layout struct{ Fallbacks int }
	s.fatal(json.Unmarshal(now, &layout))
	if released.HidesLives(s.release) && layout.Fallbacks != s.store.Fallbacks {
		s.errorf("the limit of fallbacks on %s is %d; want %d", n.ID(), layout.Fallbacks, s.store.Fallbacks)
	}
}

// compareCopies compares a node's replicas with the recorded ones: what they mean, versions with their dots, data
// and times, clocks, and the hints for n3.
func (s *openedStore) compareCopies(n *dynamo.Node) {
	s.t.Helper()
	hints := 0
	for i := range s.keys {
		k := &s.keys[i]
		own, err := released.Own(s.t.Context(), n.Addr(), k.Name)
		if err != nil {
			s.fatal(fmt.Errorf("%s on %s: %w", k, n.ID(), err))
		}
		if !k.IsRow() && !s.compareContent(n, k, own) {
			continue
		}
		if lost := missing(k.Own[n.ID()], own); lost != "" {
			s.errorf("%s on %s: %s", k, n.ID(), lost)
		}
		hint, err := released.HintOf(s.t.Context(), n.Addr(), k.Name)
		s.fatal(err)
		if old, ok := k.Hint[n.ID()]; ok {
			if hints++; s.store.Datacentres != nil {
				continue // they have expired
			}
			if lost := missing(old, hint); lost != "" {
				s.errorf("the hint for %s on %s: %s", k, n.ID(), lost)
			}
		}
	}
	if hints == 0 {
		s.errorf("the recorded data has no hint on %s", n.ID())
	}
}

// compareContent compares what a replica means with the recorded result of a read. It returns false after a fault.
func (s *openedStore) compareContent(n *dynamo.Node, k *released.Key, replica json.RawMessage) (equal bool) {
	s.t.Helper()
	now, stored, err := contentOf(replica, k.Type, time.Now())
	if err != nil {
		s.errorf("%s on %s: %v", k, n.ID(), err)
		return false
	}
	if !stored {
		return true
	}
	changed := k.Changed(&now)
	if changed != "" {
		s.errorf("%s on %s: %s", k, n.ID(), changed)
	}
	return changed == ""
}

// replicas returns the number of owners of each key.
func (s *openedStore) replicas() int {
	if s.store.Datacentres != nil || s.gainsReplica() || s.store.Name == released.ClusterTransactionsArchive {
		return 3
	}
	return 2
}

// gainsReplica reports whether the cluster was stopped while it went from two replicas to three. The layout change of the
// first release comes from a new weight.
func (s *openedStore) gainsReplica() bool {
	return s.store.Name == released.LayoutChangeArchive && s.release != released.Short(released.FirstCommit)
}

// read checks that clients of a node still get the recorded content and context of a key.
func (s *openedStore) read(n *dynamo.Node, k *released.Key) {
	s.t.Helper()
	now, err := released.Read(s.t.Context(), n.Addr(), k.Type, k.Name)
	s.fatal(err)
	if changed := k.Changed(&now); changed != "" {
		s.errorf("%s, read through %s: %s", k, n.ID(), changed)
	}
	if !clockOf(s.t, now.Context).Equal(clockOf(s.t, k.Context)) {
		s.errorf("%s, read through %s: its context was %s and is %s", k, n.ID(), k.Context, now.Context)
	}
}

func clockOf(t *testing.T, token string) version.Clock {
	t.Helper()
	c, err := version.ParseContext(token)
	if err != nil {
		t.Fatalf("context %q: %v", token, err)
	}
	return c.Clock
}

// change changes a key through one node, and checks the result at another one.
func (s *openedStore) change(i int, k *released.Key) {
	s.t.Helper()
	nodes := s.nodes
	if s.store.Datacentres != nil {
		nodes = s.nodes[:2] // the first datacentre, because the other one gets changes later
	}
	at, other := nodes[i%len(nodes)].Addr(), nodes[(i+1)%len(nodes)]
	want := released.Content{Type: k.Type, Values: slices.Clone(k.Values), Fields: slices.Clone(k.Fields), Expires: k.Expires}
	what, key := "", k.Name
	var err error
	switch {
	case k.Type == released.Value:
		what = "a put with the old context"
		want.Values, want.Expires = [][]byte{[]byte("new")}, ""
		_, err = released.Put(s.t.Context(), at, key, []byte("new"), k.Context)
	case i%3 == 0:
		what = "a delete with the old context"
		want = released.Content{Type: k.Type}
		err = released.Delete(s.t.Context(), at, k.Type, key, k.Context)
	default:
		what = "a change"
		err = released.Change(s.t.Context(), at, k.Type, key, "", update(&want))
	}
	s.fatal(err)
	now, err := released.Read(s.t.Context(), other.Addr(), k.Type, key)
	s.fatal(err)
	if changed := want.Changed(&now); changed != "" {
		s.errorf("%s, read through %s after %s: %s", k, other.ID(), what, changed)
	}
}

// update returns a change of a counter, a set or a map, and makes the same change in its content. It removes the
// first member or field.
func update(c *released.Content) string {
	switch c.Type {
	case released.Counter:
		n := 0
		if len(c.Values) > 0 {
			n, _ = strconv.Atoi(string(c.Values[0]))
		}
		c.Values = [][]byte{strconv.AppendInt(nil, int64(n+5), 10)}
		return `{"add":5}`
	case released.Set:
		var gone [][]byte
		if len(c.Values) > 0 {
			gone, c.Values = c.Values[:1], c.Values[1:]
		}
		c.Values = append(c.Values, []byte("new"))
		return fmt.Sprintf(`{"add":["new"],"remove_base64":%s}`, list(gone))
	}
	var gone [][]byte
	if len(c.Fields) > 0 {
		gone, c.Fields = [][]byte{c.Fields[0].Name}, c.Fields[1:]
	}
	visits := 5
	c.Fields = slices.DeleteFunc(c.Fields, func(f released.Field) bool {
		if string(f.Name) != "visits" {
			return false
		}
		n, _ := strconv.Atoi(string(f.Value))
		visits += n
		return true
	})
	c.Fields = append(c.Fields, released.Field{Name: []byte("new"), Value: []byte("text")},
		released.Field{Name: []byte("visits"), Value: strconv.AppendInt(nil, int64(visits), 10)})
	return fmt.Sprintf(`{"put":{"new":"text"},"add":{"visits":5},"remove_base64":%s}`, list(gone))
}

// list returns a JSON list of texts in base64.
func list(texts [][]byte) []byte {
	b, err := json.Marshal(append([][]byte{}, texts...))
	if err != nil {
		panic(err) // it cannot fail
	}
	return b
}
