//go:build long

package cluster

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// backupRecords returns keys of all kinds, as they are in a backup.
func backupRecords() []backup.Record {
	written, expires := time.Now().Add(-time.Hour).UnixNano(), time.Now().Add(time.Hour).UnixNano()
	record := func(key string, values ...[]byte) backup.Record {
		r := backup.Record{Key: kvstore.NewKey(key), Digest: 1}
		for i, data := range values {
			r.Values = append(r.Values, backup.Value{Data: data, Timestamp: written + int64(i), Expires: expires * int64(i%2)})
		}
		return r
	}
	var many, large [][]byte
	for i := range id.MaxSiblings {
		many = append(many, fmt.Appendf(nil, "sibling %d", i))
	}
	for i := range 31 {
		large = append(large, bytes.Repeat([]byte{byte(i)}, 1<<20))
	}
	all := []backup.Record{
		record("\xff\x00/\r\n", []byte("binary")), record("empty", nil), record("siblings", []byte("one"), []byte("two")),
		record("many", many...), record("large", large...),
	}
	for i := range 1000 {
		all = append(all, record(fmt.Sprint("key-", i), fmt.Appendf(nil, "value-%d", i)))
	}
	return all
}

// restoreRecords writes records through a node, and returns the answer.
func (p *process) restoreRecords(records []backup.Record, query string) (done backup.Restored) {
	p.t.Helper()
	body := backup.NewCodec(1<<30).AppendBlock(nil, &backup.Block{Records: records})
	a, err := p.do(http.MethodPost, backup.RestorePath+query, body)
	if err == nil && a.Status == http.StatusOK {
		err = json.Unmarshal(a.Body, &done)
	}
	if err != nil || a.Status != http.StatusOK {
		p.t.Fatalf("%v, status %d: %.200s", err, a.Status, a.Body)
	}
	return done
}

// read returns the values of a key, with the times of writing and of the expiry.
func (p *process) read(key string) (out []string) {
	p.t.Helper()
	a, err := p.do(http.MethodGet, "/v1/kv/"+url.PathEscape(key), nil)
	if err != nil {
		p.t.Fatal(err)
	}
	var found struct {
		Siblings []struct{ Data, Timestamp, Expires string }
	}
	switch a.Status {
	case http.StatusOK:
		return []string{string(a.Body) + a.Header.Get("Dynamo-Timestamp") + a.Header.Get("Dynamo-Expires")}
	case http.StatusMultipleChoices:
		if err := json.Unmarshal(a.Body, &found); err != nil {
			p.t.Fatal(err)
		}
	default:
		p.t.Fatalf("%q: status %d: %s", key, a.Status, a.Body)
	}
	for _, v := range found.Siblings {
		data, err := base64.StdEncoding.DecodeString(v.Data)
		if err != nil {
			p.t.Fatal(err)
		}
		out = append(out, string(data)+v.Timestamp+v.Expires)
	}
	return out
}

// timeText returns a time as the HTTP API does; nothing for 0.
func timeText(at int64) string {
	if at == 0 {
		return ""
	}
	return time.Unix(0, at).UTC().Format(time.RFC3339Nano)
}

// TestRestoredRecords writes keys of all kinds as a restoration does, and reads them through other nodes. The
// partitions are so few that most keys are written in slices.
func TestRestoredRecords(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3, "--partitions", "16")
	a, b, c := nodes[0], nodes[1], nodes[2]
	all := backupRecords()
	large := all[4:5]
	rest := append(all[:4:4], all[5:]...)
	for _, batch := range [][]backup.Record{large, rest} {
		until(t, "all keys to be written", func() error { // a slow machine may need several requests, as dynamo restore does
			done := a.restoreRecords(batch, "")
			return unless(int(done.Written+done.Present) == len(batch), "%+v", done)
		})
		until(t, "all keys to have the same values", func() error {
			done := b.restoreRecords(batch, "?replace=true")
			return unless(int(done.Present) == len(batch), "%+v", done)
		})
	}
	for _, r := range all {
		var want []string
		for _, v := range r.Values {
			want = append(want, string(v.Data)+timeText(v.Timestamp)+timeText(v.Expires))
		}
		if got := c.read(r.Key.String()); !cmp.Equal(want, got) {
			t.Errorf("%.20q has %d values %.200q; want %d, %.200q", r.Key, len(got), got, len(want), want)
		}
	}
}
