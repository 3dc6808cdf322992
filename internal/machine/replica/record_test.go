package replica

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestRecordFormat compares stored records with the expected bytes. These must not
// change, because disks have them. Another format needs another first byte.
func TestRecordFormat(t *testing.T) {
	epoch := version.Epoch{Start: 0x0102030405060708, Seq: 9}
	a := version.Actor{Node: "n1", Epoch: epoch}
	set, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{ID: version.WriteID{15: 7}, Timestamp: 1, Data: []byte("value")})
	for name, c := range map[string]struct {
		record record
		want   string
	}{
		"a set": {
			record{set: set},
			"01" + "00" + "00" + // format, encoding, flags
				"01" + "01" + "02" + "6e31" + "0807060504030201" + "09" + "01" + "00" + // the set: format, table
				"01" + "00" + "01" + "02" + "00000000000000000000000000000007" + "0100000000000000" + "05" + "76616c7565",
		},
		"an actor": {
			record{epoch: epoch}, "01" + "00" + "01" + "0102030405060708" + "09" + "01" + "00" + "00" + "00",
		},
		"a hint": {
			record{owners: []clientop.HintOwner{{Node: "n2", Data: true}, {Node: "n3", Since: 5}}},
			"01" + "00" + "02" + "02" + "02" + "6e32" + "01" + "02" + "6e33" + "02" + "0000000000000005" + "01" + "00" + "00" + "00",
		},
	} {
		b, _ := c.record.encode()
		if got := hex.EncodeToString(b); got != c.want {
			t.Errorf("%s is stored as\n%s, want\n%s", name, got, c.want)
		}
		if c.record.size() != len(b) {
			t.Errorf("%s has %d bytes, but size returns %d", name, len(b), c.record.size())
		}
		r, err := decodeRecord(b)
		if err != nil || r.epoch != c.record.epoch || !r.set.Equal(c.record.set) || len(r.owners) != len(c.record.owners) {
			t.Errorf("%s is decoded as %+v, error %v", name, r, err)
		}
	}
}

// TestLongestNameIsRefused checks that the highest length of a node's name is an error like other damage.
func TestLongestNameIsRefused(t *testing.T) {
	name := "\xff" + strings.Repeat("n", 255) + "\x01"
	if _, err := decodeRecord(append([]byte{kvstore.RecordFormat, kvstore.EncodingRaw, flagOwners, 1}, name...)); err == nil {
		t.Error("the hint is accepted")
	}
	if _, err := decodeTally(append([]byte{tallyFormat, 1, 1, 1}, name...)); err == nil {
		t.Error("the tally is accepted")
	}
}

// TestNewerFormatsAreRefused checks that records of newer versions are not misread.
func TestNewerFormatsAreRefused(t *testing.T) {
	sound, _ := record{set: setOf("n1", "value")}.encode()
	for want, change := range map[string]func(b []byte){
		"format 2; this program reads format 1":     func(b []byte) { b[0] = 2 },
		"encoding 1; this program reads encoding 0": func(b []byte) { b[1] = 1 },
		"unknown flags 0x80":                        func(b []byte) { b[2] |= 0x80 },
	} {
		b := append([]byte{}, sound...)
		change(b)
		if _, err := decodeRecord(b); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q in the error %v", want, err)
		}
	}
}
