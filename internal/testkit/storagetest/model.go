package storagetest

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded" // engines are tested with the same operations in each run
)

// model is the expected content of an engine.
type model map[string]string

// modelOf returns the model with these pairs.
func modelOf(pairs []pair) model {
	m := make(model, len(pairs))
	for _, p := range pairs {
		m[p.key] = p.value
	}
	return m
}

// apply returns a copy of the model to which the batch is applied.
func (m model) apply(batch []kvstore.Write) model {
	m = maps.Clone(m)
	for _, w := range batch {
		if w.Delete {
			delete(m, string(w.Key))
		} else {
			m[string(w.Key)] = string(w.Value)
		}
	}
	return m
}

// pairs returns the pairs in [from, to), in order.
func (m model) pairs(from, to []byte) []pair {
	var found []pair
	for _, key := range slices.Sorted(maps.Keys(m)) {
		if key >= string(from) && (to == nil || key < string(to)) {
			found = append(found, pair{key, m[key]})
		}
	}
	return found
}

// scan returns the expected result of a scan.
func (m model) scan(from, to []byte, limit kvstore.Limit) (shown []pair, next []byte) {
	bytes := 0
	for _, p := range m.pairs(from, to) {
		if len(shown) > 0 && (len(shown) >= limit.Keys || bytes >= limit.Bytes) {
			return shown, []byte(p.key)
		}
		shown = append(shown, p)
		bytes += len(p.key) + len(p.value)
	}
	return shown, nil
}

// Model runs random operations on an engine and on a model. A failure prints the seed
// and the shortest list of operations that fails.
func Model(t *testing.T, open Open) {
	rapid.Check(t, func(rt *rapid.T) {
		r := &metaRun{engine: open(t), model: model{}, current: newStartState(model{})}
		defer func() { _ = r.engine.Close() }() // if the test fails, the first error is more useful
		do := func(rt *rapid.T, a action) {
			if err := a.do(r); err != nil {
				rt.Fatalf("%v: %v", a, err)
			}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"commit": func(rt *rapid.T) {
				do(rt, actCommit{drawBatch(rt), rapid.SampledFrom([]kvstore.Durability{kvstore.Sync, kvstore.NoSync}).Draw(rt, "durability"), true})
			},
			"get": func(rt *rapid.T) { do(rt, actGet{drawKey(rt, "key")}) },
			"scan": func(rt *rapid.T) {
				limit := kvstore.Limit{Keys: rapid.IntRange(0, 30).Draw(rt, "keys"), Bytes: rapid.IntRange(0, 300).Draw(rt, "bytes")}
				do(rt, actScan{from: drawBound(rt, "from"), to: drawBound(rt, "to"), limit: limit})
			},
		})
		do(rt, actStats{})
		if err := r.end(); err != nil {
			rt.Fatal(err)
		}
	})
}

// drawKey draws from a small set of keys, so that operations use the same ones. Some
// are prefixes of others, and some contain the smallest and the largest byte.
func drawKey(rt *rapid.T, label string) string {
	return rapid.StringOfN(rapid.RuneFrom([]rune("ab\x00\u00ff")), 0, 4, -1).Draw(rt, label)
}

func drawBound(rt *rapid.T, label string) []byte {
	if rapid.IntRange(0, 3).Draw(rt, label+" is nil") == 0 {
		return nil
	}
	return []byte(drawKey(rt, label))
}

func drawBatch(rt *rapid.T) []kvstore.Write {
	n := rapid.IntRange(0, 5).Draw(rt, "writes")
	batch := make([]kvstore.Write, 0, n)
	for i := range n {
		key := drawKey(rt, fmt.Sprintf("key %d", i))
		if rapid.IntRange(0, 3).Draw(rt, "delete") == 0 {
			batch = append(batch, remove(key))
			continue
		}
		batch = append(batch, set(key, rapid.StringN(0, 20, 60).Draw(rt, "value")))
	}
	return batch
}
