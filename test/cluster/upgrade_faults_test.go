//go:build upgrade

package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// TestUpgradeModel checks that the model finds each kind of loss, and accepts what is allowed.
func TestUpgradeModel(t *testing.T) {
	start := time.Now()
	at := func(seconds float64) time.Time { return start.Add(time.Duration(seconds * float64(time.Second))) }
	write := func(it *item, outcome audit.Outcome, second float64, value string, ttl time.Duration) {
		it.changed(state{exists: true, value: value, ttl: ttl}, outcome, at(second), at(second+1), "write "+value)
	}
	remove := func(it *item, outcome audit.Outcome, second float64) {
		it.changed(state{}, outcome, at(second), at(second+1), "remove")
	}
	add := func(n *number, outcome audit.Outcome, amounts ...int64) {
		for _, amount := range amounts {
			n.changed(amount, outcome, at(1), "add")
		}
	}
	for _, test := range []struct {
		name  string
		do    func(it *item, n *number)
		found content // at second 100
		want  string  // a part of the only fault; empty if there is none
	}{
		{"nothing", func(*item, *number) {}, nil, ""},
		{"a field that nobody has written", func(*item, *number) {}, content{"x": "1"}, `x in m: found 1, which nobody has written`},

		{"a value", func(it *item, _ *number) { write(it, audit.Done, 0, "1", 0) }, content{"f": "1"}, ""},
		{"a lost value", func(it *item, _ *number) { write(it, audit.Done, 0, "1", 0) }, nil, `f in m: found nothing, expected 1`},
		{"an older value", func(it *item, _ *number) {
			write(it, audit.Done, 0, "1", 0)
			write(it, audit.Done, 12, "2", 0)
		}, content{"f": "1"}, `f in m: found 1, expected 2`},
		{"a value that may be written", func(it *item, _ *number) { write(it, audit.Unknown, 0, "1", 0) }, nil, ""},
		{"a value that was written after all", func(it *item, _ *number) { write(it, audit.Unknown, 0, "1", 0) }, content{"f": "1"}, ""},
		{"a value that was not written", func(it *item, _ *number) { write(it, audit.NotWritten, 0, "1", 0) }, content{"f": "1"}, `expected nothing`},

		{"a value that is removed", func(it *item, _ *number) {
			write(it, audit.Done, 0, "1", 0)
			remove(it, audit.Done, 12)
		}, nil, ""},
		{"a value that comes back", func(it *item, _ *number) {
			write(it, audit.Done, 0, "1", 0)
			remove(it, audit.Done, 12)
		}, content{"f": "1"}, `f in m: found 1, expected nothing`},
		{"a value that may be removed", func(it *item, _ *number) {
			write(it, audit.Done, 0, "1", 0)
			remove(it, audit.Unknown, 12)
		}, content{"f": "1"}, ""},

		{"a value that has ended", func(it *item, _ *number) { write(it, audit.Done, 0, "1", 90*time.Second) }, nil, ""},
		{"a value that is there after its end", func(it *item, _ *number) { write(it, audit.Done, 0, "1", 90*time.Second) }, content{"f": "1"}, `expected nothing`},
		{"a value that ends too early", func(it *item, _ *number) { write(it, audit.Done, 0, "1", 110*time.Second) }, nil, `expected 1`},
		{"what a value that has ended replaced", func(it *item, _ *number) {
			write(it, audit.Done, 0, "1", 0)
			write(it, audit.Done, 12, "2", 30*time.Second)
		}, content{"f": "1"}, `expected nothing`},

		{"a number", func(_ *item, n *number) { add(n, audit.Done, 3, 5) }, content{"n": "8"}, ""},
		{"a lost increment", func(_ *item, n *number) { add(n, audit.Done, 3, 5) }, content{"n": "3"}, `n in m: found 3, expected 8`},
		{"an increment that counts twice", func(_ *item, n *number) { add(n, audit.Done, 3, 5) }, content{"n": "13"}, `expected 8`},
		{"increments that may count", func(_ *item, n *number) {
			add(n, audit.Done, 1)
			add(n, audit.Unknown, 10, 100, 1000)
		}, content{"n": "1011"}, ""},
		{"one of them that counts twice", func(_ *item, n *number) {
			add(n, audit.Done, 1)
			add(n, audit.Unknown, 10, 100, 1000)
		}, content{"n": "21"}, `expected 1 and any of [10 100 1000] more`},
		{"an increment that was refused", func(_ *item, n *number) { add(n, audit.NotWritten, 3) }, content{"n": "3"}, `expected 0`},
	} {
		t.Run(test.name, func(t *testing.T) {
			it := &item{typ: isMap, key: "m", field: "f", write: "HSET", remove: "HDEL", states: []state{{}}}
			n := &number{typ: isMap, key: "m", field: "n"}
			test.do(it, n)
			m := model{numbers: []*number{n}, items: []*item{it}}
			var texts []string
			for _, f := range m.check("m", test.found, at(100), at(101)) {
				texts = append(texts, f.text)
			}
			got := strings.Join(texts, "\n")
			if (got == "") != (test.want == "") || !strings.Contains(got, test.want) || len(texts) > 1 {
				t.Errorf("the faults are %q; want %q", got, test.want)
			}
		})
	}
}
