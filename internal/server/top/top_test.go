package top

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/histogram"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

type fakeNode struct {
	status telemetry.ClusterStatus
	disk   storage.Stats
}

func (f *fakeNode) Status() telemetry.ClusterStatus { return f.status }
func (f *fakeNode) StorageStats() storage.Stats     { return f.disk }

var shop = NewSender(Client{Interface: Redis, Address: "10.0.0.7:4711", User: "shop"})

func get(key string, took time.Duration) *Request {
	return &Request{Sender: shop, Operation: "get", Target: Target{Name: []byte(key)}, Code: contract.CodeOK, Took: took}
}

// isNear allows an error of 15 %. For 50,000 requests, that is more than eight standard deviations of the sample.
func isNear(got, want uint64) bool { return got > want*85/100 && got < want*115/100 }

func TestBusyKeyAmongAMillion(t *testing.T) {
	r := NewRecorder("n1", new(fakeNode))
	other := get("", 0)
	other.Bytes = 100
	large := get("large", 0)
	large.Bytes = 3_600_000
	busy := get("busy", 0)
	busyRequests := uint64(0)
	for i := range int64(1_000_000) {
		other.Target.Name = strconv.AppendInt(other.Target.Name[:0], i, 10)
		r.Count(other)
		if i%19 == 0 { // 5 %
			r.Count(busy)
			busyRequests++
		}
		if i%400_000 == 0 {
			r.Count(large)
		}
	}
	report := r.Report()
	if got := report.KeysByRequests[0]; got.Text != "busy" || !isNear(got.Requests, busyRequests) {
		t.Errorf("the busiest key is %+v; want busy with %d requests", got, busyRequests)
	}
	if got := report.KeysByBytes[0]; got.Text != "large" || got.Requests != 3 || got.Size != 3_600_000 {
		t.Errorf("the key with the most bytes is %+v", got)
	}
	if got := report.KeysByRequests[2]; got.Requests > sampleEach {
		t.Errorf("a key with one request is shown as %+v", got)
	}
	if !isNear(report.Requests, 1_000_000+busyRequests) || len(report.KeysByRequests) != MaxRows {
		t.Errorf("%d requests, %d rows", report.Requests, len(report.KeysByRequests))
	}
}

func TestOnlyTheLastMinuteCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRecorder("n1", new(fakeNode))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go r.Run(ctx)
		r.Count(get("early", 0))
		time.Sleep(59 * time.Second)
		r.Count(get("late", 0))
		if got := r.Report(); got.Requests != 2 || got.Seconds != 59 {
			t.Errorf("after 59 s: %+v", got)
		}
		time.Sleep(2 * time.Second)
		if got := r.Report(); len(got.KeysByBytes) != 1 || got.KeysByBytes[0].Text != "late" || got.Seconds != 56 {
			t.Errorf("after 61 s: %+v", got)
		}
	})
}

// Earlier fast syncs do not hide a slow disk, and work that has ended is not shown.
func TestNodeShowsThePresent(t *testing.T) {
	node := &fakeNode{disk: storage.Stats{FsyncTimes: histogram.New([]time.Duration{time.Second}), Compactions: 1}}
	r := NewRecorder("n1", node)
	for range 10_000 {
		node.disk.FsyncTimes.Observe(time.Millisecond)
	}
	r.endInterval()
	r.endInterval()
	node.disk.FsyncTimes.Observe(80 * time.Millisecond)
	node.disk.Reads, node.disk.ReadTime = 4, 2*time.Millisecond
	node.status.Hints.Delivered++
	if got := r.Report().Nodes[0]; got.Sync != 80 || got.Read != 0.5 || !slices.Equal(got.Background, []string{"delivering hints"}) {
		t.Errorf("%+v", got)
	}
	r.endInterval()
	if got := r.Disk(); got.Sync != 80 || got.Read != 0.5 {
		t.Errorf("the status has %+v", got)
	}
}

func TestSlowLogKeepsOutliersForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRecorder("n1", new(fakeNode))
		r.KeepIfSlow(get("fast", SlowTime-1))
		r.KeepIfSlow(get("outlier", time.Second))
		for i := range time.Duration(1000) {
			r.KeepIfSlow(get("usual", SlowTime+i*time.Microsecond))
		}
		report := r.Collect(MaxRows, nil)
		if report.Slow[0].Text != "outlier" || report.Nodes[0].Slow != 1001 || len(r.Slow()) != MaxSlow {
			t.Errorf("first %+v, node %+v, %d kept", report.Slow[0], report.Nodes[0], len(r.Slow()))
		}
		time.Sleep(Window + time.Second)
		r.KeepIfSlow(get("recent", SlowTime))
		if first := r.Collect(1, nil).Slow[0]; first.Text != "recent" || r.Slow()[MaxSlow-1].Text != "usual" {
			t.Errorf("first %+v, oldest %+v", first, r.Slow()[MaxSlow-1])
		}
	})
}

// overJSON returns a report as another node gets it.
func overJSON(r *Report) (*Report, error) {
	text, err := json.Marshal(r)
	if len(text) > MaxReportBytes {
		return nil, fmt.Errorf("the report has %d bytes", len(text))
	}
	got := new(Report)
	return got, errors.Join(err, json.Unmarshal(text, got))
}

func TestCollect(t *testing.T) {
	member := func(node id.Node, status core.Status, addr string) telemetry.MemberStatus {
		return telemetry.MemberStatus{ID: node, State: core.Active, Addr: addr, Status: status}
	}
	n1 := NewRecorder("n1", &fakeNode{status: telemetry.ClusterStatus{Members: []telemetry.MemberStatus{
		member("n1", core.Alive, ""), member("n2", core.Suspected, "n2"), member("n3", core.Dead, "n2"),
		member("n4", core.Alive, "silent"), member("n5", core.Alive, "n2"),
	}}})
	n2 := NewRecorder("n2", new(fakeNode))
	for i, r := range []*Recorder{n1, n2} {
		from := NewSender(Client{Interface: HTTP, Address: fmt.Sprintf("[::1]:%d", i)})
		for _, space := range []kvstore.Database{0, 0, 0, 2, 2, Collections} {
			r.Count(&Request{Sender: from, Target: Target{space, []byte("\xff")}})
		}
	}
	report := n1.Collect(DefaultRows, func(addr string) (*Report, error) {
		if addr == "silent" {
			return nil, errors.New("no answer")
		}
		return overJSON(n2.Report())
	})
	var got []string
	for _, n := range report.Nodes {
		got = append(got, n.ID+": "+n.Error)
	}
	for _, k := range report.KeysByRequests {
		got = append(got, fmt.Sprintf("%s %d %x: %d", k.Kind, k.Database, k.Base64, k.Requests))
	}
	for _, c := range report.ClientsByBytes {
		got = append(got, fmt.Sprint(c.Address, " ", c.Requests))
	}
	want := []string{
		"n3: it is not alive, so it was not asked", "n4: no answer", "n5: another node has answered at its address", "n1: ", "n2: ",
		"key 0 ff: 6", "guarded 2 ff: 4", "collection 0 ff: 2", "::1 12",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestLargestReportFits(t *testing.T) {
	r := NewRecorder("n1", new(fakeNode))
	for i := range 500 {
		q := get(fmt.Sprintf("%03d", i)+strings.Repeat("\x01", id.MaxKeyBytes-3), time.Second)
		q.Sender = NewSender(Client{Name: string(q.Target.Name)})
		r.Count(q)
		r.KeepIfSlow(q)
	}
	if _, err := overJSON(r.Report()); err != nil {
		t.Error(err)
	}
}

// recordGets returns a function that records a get of another key each time, which is the worst case for the sketches.
func recordGets(took time.Duration) func() {
	r := NewRecorder("n1", new(fakeNode))
	keys := make([]kvstore.Key, 10_000)
	for i := range keys {
		keys[i] = kvstore.NewKey(fmt.Sprintf("session:%032d", i))
	}
	q := &clientop.Request{Op: clientop.OpGet}
	result := &clientop.Result{Code: contract.CodeOK, Measured: clientop.Measured{Took: took}}
	next := 0
	return func() {
		next++
		q.Key = keys[next%len(keys)]
		begun := Begin(shop, q)
		r.End(&begun, result)
	}
}

func TestRecordingDoesNotAllocate(t *testing.T) {
	for _, took := range []time.Duration{0, SlowTime} {
		if n := testing.AllocsPerRun(10_000, recordGets(took)); n != 0 {
			t.Errorf("%v allocations for a request of %v", n, took)
		}
	}
}

func BenchmarkRecord(b *testing.B) {
	for _, took := range []time.Duration{0, SlowTime} {
		b.Run(took.String(), func(b *testing.B) {
			record := recordGets(took)
			for b.Loop() {
				record()
			}
		})
	}
}

func TestHide(t *testing.T) {
	r := NewRecorder("n1", new(fakeNode))
	for _, key := range []string{"public", "private", "\xff"} {
		r.Count(get(key, 0))
		r.KeepIfSlow(get(key, time.Second))
	}
	report := r.Report()
	report.Hide(func(_ kvstore.Database, name string) bool { return name == "public" })
	text, err := json.Marshal(report)
	if err != nil {
		t.Fatal(err)
	}
	for word, want := range map[string]int{"public": 3, "hidden": 6, "private": 0, "base64": 0} {
		if got := strings.Count(string(text), word); got != want {
			t.Errorf("%s occurs %d times in %s; want %d", word, got, text, want)
		}
	}
}

func TestConsoleCountsOnlyAsClient(t *testing.T) {
	r := NewRecorder("n1", new(fakeNode))
	q := get("shown", 0)
	q.Sender = NewSender(Client{Interface: Console})
	r.Count(q)
	if got := r.Report(); len(got.KeysByRequests) != 0 || len(got.ClientsByRequests) != 1 {
		t.Errorf("the report has the keys %v and the clients %v", got.KeysByRequests, got.ClientsByRequests)
	}
}
