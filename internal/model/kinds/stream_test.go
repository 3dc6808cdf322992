package kinds

import (
	"maps"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// The stored forms of the IDs 1-2 and 1-1.
const (
	storedID      = "\x00\x00\x00\x00\x00\x00\x00\x01" + "\x00\x00\x00\x00\x00\x00\x00\x02"
	storedFirstID = "\x00\x00\x00\x00\x00\x00\x00\x01" + "\x00\x00\x00\x00\x00\x00\x00\x01"
)

const storedStream = "\x05\x05" +
	"\x04c\x01gw" + "\x02\x0e\x01" +
	"\x11e" + storedID + "\x04\x01a\x01b" +
	"\x02gg" + "\x11" + storedID + "\x04" +
	"\x01h" + "\x21" + storedID + storedFirstID + "\x02" +
	"\x13p\x01g" + storedID + "\x04\x0c\x06\x01w"

// sampleStream returns a stream with one row of each kind.
func sampleStream() *StoredStream {
	id, group, consumer := StreamID{1, 2}, []byte("g"), []byte("w")
	s := NewStream()
	s.StreamHead = StreamHead{LastID: id, MaxDeleted: StreamID{1, 1}, Added: 2}
	s.PutEntries(StreamEntry{id, [][]byte{[]byte("a"), []byte("b")}})
	s.PutGroup(Group{Name: group, LastID: id, Read: 2})
	s.PutConsumers(group, Consumer{Name: consumer, Seen: 7, Active: Unknown})
	s.PutPending(group, Pending{ID: id, Consumer: consumer, Delivered: 6, Deliveries: 3})
	return s
}

// contentOf reads all rows of a stream.
func contentOf(s *StoredStream) []any {
	content := []any{s.StreamHead}
	for rank := range s.Len() {
		content = append(content, s.Entry(rank))
	}
	for g := range s.Groups() {
		content = append(content, g, slices.Collect(s.Consumers(g.Name)), slices.Collect(s.PendingFrom(g.Name, StreamID{})))
	}
	return content
}

func TestOpenStream(t *testing.T) {
	s, err := OpenStream([]byte(storedStream))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := contentOf(s), contentOf(sampleStream()); !reflect.DeepEqual(got, want) || s.Err() != nil {
		t.Errorf("the stream has %v, and the error %v; want %v", got, s.Err(), want)
	}
}

func TestDamagedStreamDoesNotPanic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		data := []byte(storedStream)
		for range rapid.IntRange(1, 3).Draw(t, "changes") {
			data[rapid.IntRange(1, len(data)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
		}
		if s, err := OpenStream(data); err == nil && len(contentOf(s)) == 0 {
			t.Fatal("the stream has no head")
		}
	})
}

// The rows of a group begin with its name, which may end with the highest byte, or be the beginning of another name.
func TestGroupsKeepTheirRowsApart(t *testing.T) {
	names := []string{"", "a", "a\xff", "b", "\xff", "\xff\xff"}
	for _, removed := range names {
		s := NewStream()
		for _, name := range names {
			s.PutGroup(Group{Name: []byte(name)})
			s.PutConsumers([]byte(name), Consumer{Name: []byte("\xff")})
			s.PutPending([]byte(name), Pending{ID: StreamID{0, 1}}, Pending{ID: MaxStreamID()})
		}
		s.RemoveGroup([]byte(removed))
		for _, name := range names {
			consumers, pending := len(slices.Collect(s.Consumers([]byte(name)))), s.CountPending([]byte(name))
			if name == removed && consumers+pending != 0 || name != removed && (consumers != 1 || pending != 2) {
				t.Errorf("without the group %q, the group %q has %d consumers and %d pending entries", removed, name, consumers, pending)
			}
		}
	}
}

func TestRowsBehaveLikeAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringMatching("[ab]{1,3}")
		rows, want := &rowRecord{}, map[string]string{}
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				changes := rapid.MapOf(name, texts()).Draw(t, "changes")
				var added []types.Field
				for _, name := range rapid.Permutation(slices.Sorted(maps.Keys(changes))).Draw(t, "order") {
					added = append(added, types.Field{Name: []byte(name), Value: []byte(changes[name])})
				}
				rows.put(added...)
				maps.Copy(want, changes)
			},
			"remove": func(t *rapid.T) {
				a, b, before := name.Draw(t, "a"), name.Draw(t, "b"), len(want)
				delete(want, a)
				delete(want, b)
				if n := rows.remove([]byte(a), []byte(b)); n != before-len(want) {
					t.Fatalf("remove returns %d; want %d", n, before-len(want))
				}
			},
			"": func(t *rapid.T) {
				opened, err := openRows(rows.encode())
				if err != nil || len(opened.rows) != len(want) {
					t.Fatalf("the rows are %q, %v; want %q", rows.rows, err, want)
				}
				for rank, name := range slices.Sorted(maps.Keys(want)) {
					if row := opened.at(rank); string(row.Name) != name || string(row.Value) != want[name] {
						t.Fatalf("the rank %d has %q; want %q", rank, row, want)
					}
				}
			},
		})
	})
}
