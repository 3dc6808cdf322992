package sizes

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

func (c *cluster) sample(t *testing.T) Report {
	t.Helper()
	report, result := Sample(t.Context(), c, Query{Limit: DefaultLimit, Timeout: SampleTimeout})
	if result.Code != contract.CodeOK {
		t.Fatal(result.Code)
	}
	return report
}

// wantTruth checks that a report has all prefixes, with at most a relative error.
func (c *cluster) wantTruth(t *testing.T, r Report, allowed float64) {
	t.Helper()
	if len(r.Prefixes) != len(c.truth) {
		t.Errorf("the prefixes are %+v; want %+v", r.Prefixes, c.truth)
	}
	for _, p := range r.Prefixes {
		truth := c.truth[p.Prefix]
		keysError := float64(p.Keys)/float64(truth.Keys) - 1
		bytesError := float64(p.Bytes)/float64(truth.Bytes) - 1
		t.Logf("%s: %d of %d keys read, error %+.1f %%", p.Prefix, p.KeysRead, truth.Keys, 100*bytesError)
		if math.Abs(keysError) > allowed || math.Abs(bytesError) > allowed {
			t.Errorf("%s has %+v; want %+v", p.Prefix, p.Usage, truth)
		}
	}
}

func TestSampleOfFewKeysIsExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, partitions := range []int{1, 1024} {
			c := newCluster(t, partitions)
			c.add(Ordinary, "cart/", 1000, 10)
			c.add(Guarded, "lock:", 700, 10)
			c.add(Rows, "inbox", 600, 1000)
			r := c.sample(t)
			c.wantTruth(t, r, 0)
			if !r.Exact || r.ShareRead != 1 || len(r.Largest) != DefaultLimit || r.Largest[0].Key != "inbox" {
				t.Errorf("the report is %+v", r)
			}
		}
	})
}

// Large keys end most samples, and the collection is in one partition. Neither may distort the estimate.
func TestSampleIsUnbiasedAndBounded(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1024)
		c.add(Ordinary, "video/", 20_000, 1<<20)
		c.add(Rows, "log", 20_000, 50_000)
		c.add(Guarded, "cache:", 30_000, 10_000)
		c.add(Ordinary, "user/", 100_000, 10)
		r := c.sample(t)
		c.wantTruth(t, r, 0.1)
		if listed := c.listed.Load(); r.Exact || r.ShareRead > 0.2 || r.ShareRead < 0.1 || listed > 35_000 {
			t.Errorf("exact: %v, share: %v, records: %d", r.Exact, r.ShareRead, listed)
		}
	})
}

func TestSlowSampleEndsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, partitions := range []int{1, 1024} {
			c := newCluster(t, partitions)
			c.add(Ordinary, "user/", 30_000, 10)
			c.delay = 300 * time.Millisecond
			began := time.Now()
			r := c.sample(t)
			c.wantTruth(t, r, 0.1)
			if took := time.Since(began); took > SampleTimeout || r.Exact || (len(r.Warnings) > 0) != (partitions > 1) {
				t.Errorf("after %v: exact: %v, warnings: %q", took, r.Exact, r.Warnings)
			}
		}
	})
}

func TestUnavailableKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 16)
		c.add(Ordinary, "user/", 100, 10)
		c.fails = func(q *clientop.Request) bool { return q.Op == clientop.OpGuardedList }
		if r := c.sample(t); !r.Exact {
			t.Errorf("a cluster without guarded keys was asked for them: %q", r.Warnings)
		}
		c.add(Guarded, "lock:", 100, 10)
		if r := c.sample(t); r.Exact || r.Total.Keys != 100 || !strings.Contains(fmt.Sprint(r.Warnings), "guarded keys were read in only 0 of 16") {
			t.Errorf("without a majority: %+v", r)
		}
		q := Query{Limit: 1, Timeout: time.Second}
		if _, result := Page(t.Context(), c, q, 0); result.Code != contract.CodeNoMajority {
			t.Errorf("a page without a majority ends with %v", result.Code)
		}
		c.fails = func(*clientop.Request) bool { return true }
		if _, result := Sample(t.Context(), c, q); result.Code != contract.CodeNoMajority {
			t.Errorf("a sample of nothing ends with %v", result.Code)
		}
	})
}

func TestPagesCountEachKeyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, partitions := range []int{1, 8} {
			c := newCluster(t, partitions)
			c.add(Ordinary, "user/", 5000, 10)
			c.add(Guarded, "lock:", 5000, 10)
			c.add(Rows, "log", 10_000, 10)
			c.delay = pageTime
			sum := NewSum(DefaultLimit)
			pages := 0
			for cursor := "0"; cursor != ""; pages++ {
				at, err := ParseCursor(cursor)
				page, result := Page(t.Context(), c, Query{Limit: MaxLimit}, at)
				if err != nil || result.Code != contract.CodeOK {
					t.Fatal(err, result.Code)
				}
				sum.Add(&page)
				cursor = page.Cursor
			}
			c.wantTruth(t, sum.Report(), 0)
			if pages <= 2*partitions {
				t.Errorf("none of the %d pages has ended within a partition", pages)
			}
		}
	})
}

func TestSumFindsSmallKeysAmongManyPrefixes(t *testing.T) {
	sum := NewSum(1)
	const prefixes = 10 * maxGroups
	for i := range prefixes {
		sum.count(&record{name: fmt.Append(nil, i, "/photo"), bytes: 5000}, nil)
		sum.count(&record{name: fmt.Append(nil, "hit/", i), bytes: 2}, nil)
	}
	r := sum.Report()
	if len(sum.groups) > maxGroups || r.Prefixes[0].Prefix != "hit/" || r.Total.Bytes != prefixes*5002 || r.Other.Keys+r.Prefixes[0].Keys != 2*prefixes {
		t.Errorf("%d groups give %+v", len(sum.groups), r)
	}
}

func TestPrefixOf(t *testing.T) {
	const uuid, hash = "3f2b8c1e-9a4d-4e7b-b1c6-0d5e8f7a2c94", "d41d8cd98f00b204e9800998ecf8427e"
	for _, test := range []struct{ kind, known, name, want string }{
		{Ordinary, "", "cart/7/items", "cart/"},
		{Ordinary, "cart/", "cart/7/items", "cart/7/"},
		{Ordinary, "cart/", "cart/7", "cart/"},
		{Ordinary, "ca", "cart/7", "cart/"},
		{Ordinary, "", ":1:views.home", ":1:"},
		{Ordinary, "", "rate-limit:7", "rate-limit:"},
		{Ordinary, "", "sess_f3a9", "sess_"},
		{Ordinary, "", "user17", "user"},
		{Ordinary, "", "f3a9", ""},
		{Ordinary, "", uuid, ""},
		{Ordinary, "", uuid + ".json", ""},
		{Ordinary, "", uuid + "/orders/7", uuid + "/"},
		{Ordinary, "job:", "job:" + uuid, "job:"},
		{Ordinary, "", "job-" + uuid + ":lock", "job-"},
		{Ordinary, ":1:", ":1:views.decorators.cache.cache_page..GET." + hash + ".de.Europe/Berlin", ":1:views."},
		{Ordinary, "", "user00000000000000000017", "user"},
		{Ordinary, "", "//", ""},
		{Ordinary, "", "\xff/1", "\xff/"},
		{Rows, "", "inbox/ann", "inbox/"},
		{Rows, "inbox/", "inbox/ann", "inbox/ann"},
	} {
		if got := prefixOf(&record{name: []byte(test.name), kind: test.kind}, len(test.known)); string(got) != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
