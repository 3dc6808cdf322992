package pebble_test

import (
	"maps"
	"strconv"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// A small cache among many sessions is written, changed and partly deleted, in different tables.
func TestFilteredScanSkipsOtherKeys(t *testing.T) {
	const sessions = 3000
	for name, test := range map[string]struct {
		only  kvstore.KeyFilter
		keyOf func(prefix string, i int) []byte
	}{
		"prefix": {kvstore.KeyFilter{Prefix: "menu::"}, func(prefix string, i int) []byte { return kvstore.NewKey(prefix + strconv.Itoa(i)).Data() }},
		"database": {kvstore.KeyFilter{Database: 15}, func(prefix string, i int) []byte {
			return kvstore.NewGuardedKey(map[string]kvstore.Database{"menu::": 15, "session:": 2}[prefix], kvstore.NewKey(strconv.Itoa(i))).Data()
		}},
		"database 16": {kvstore.KeyFilter{Database: 16}, func(prefix string, i int) []byte {
			return kvstore.NewGuardedKey(map[string]kvstore.Database{"menu::": 16, "session:": 2}[prefix], kvstore.NewKey(strconv.Itoa(i))).Data()
		}},
	} {
		o := options(faultfs.NewDisk().FS(), true)
		o.MemTableBytes = 128 << 10
		e := mustOpen(t, o)
		want := map[string]string{}
		for i := range sessions {
			batch := []kvstore.Write{{Key: test.keyOf("session:", i), Value: make([]byte, 1000)}}
			if i%100 == 99 {
				w := kvstore.Write{Key: test.keyOf("menu::", i/100%10), Delete: i/100%4 == 0}
				if delete(want, string(w.Key)); !w.Delete {
					w.Value = []byte(strconv.Itoa(i))
					want[string(w.Key)] = string(w.Value)
				}
				batch = append(batch, w)
			}
			must(t, commit(e, kvstore.NoSync, batch...))
		}
		got := map[string]string{}
		passed := 0
		for from := []byte{1}; from != nil; {
			var err error
			from, err = e.Scan(from, nil, kvstore.Limit{Keys: 20, Bytes: 1 << 20, Only: test.only}, func(key, value []byte) bool {
				if passed++; test.only.Matches(key) {
					got[string(key)] = string(value)
				}
				return true
			})
			must(t, err)
		}
		if mustClose(t, e); !maps.Equal(got, want) || passed > sessions/4 {
			t.Errorf("%s: the scan has passed %d records, and found %q; want %q", name, passed, got, want)
		}
	}
}
