//go:build tier3

package cluster

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// documentBytes is the size of a document.
const documentBytes = 1024

// document returns JSON that differs with each key and number, and compresses about as well as the data of a shop.
func document(key string, number int) string {
	h := fnv.New64a()
	_, _ = h.Write([]byte(key)) // never fails
	rng := rand.New(rand.NewPCG(h.Sum64(), uint64(number)))
	type item struct {
		SKU      string `json:"sku"`
		Title    string `json:"title"`
		Quantity int    `json:"quantity"`
		Cents    int    `json:"price_cents"`
	}
	order := struct {
		Key      string    `json:"key"`
		Number   int       `json:"number"`
		ID       string    `json:"id"`
		Created  time.Time `json:"created_at"`
		Customer string    `json:"customer"`
		Email    string    `json:"email"`
		City     string    `json:"city"`
		Items    []item    `json:"items"`
		Note     string    `json:"note"`
	}{
		Key: key, Number: number, ID: fmt.Sprintf("%016x%016x", rng.Uint64(), rng.Uint64()),
		Created:  time.Unix(1_700_000_000+rng.Int64N(1e8), 0).UTC(),
		Customer: words(rng, 2), Email: words(rng, 1) + "@example.com", City: words(rng, 1),
	}
	for range 5 {
		order.Items = append(order.Items, item{fmt.Sprintf("%08d", rng.IntN(1e8)), words(rng, 3), 1 + rng.IntN(9), rng.IntN(50_000)})
	}
	encode := func() string {
		b, err := json.Marshal(order)
		if err != nil {
			panic(err) // impossible with these types
		}
		return string(b)
	}
	order.Note = words(rng, documentBytes/5)[:documentBytes-len(encode())]
	return encode()
}

// words returns random words.
func words(rng *rand.Rand, n int) string {
	var b strings.Builder
	for i := range n {
		if i > 0 {
			b.WriteByte(' ')
		}
		for range 2 + rng.IntN(2) {
			b.WriteByte("bcdfghklmnprstvw"[rng.IntN(16)])
			b.WriteByte("aeiou"[rng.IntN(5)])
		}
	}
	return b.String()
}

// documentLoad is a steady load in one datacentre. Each caller writes documents to its own keys, and may read them
// again, so each read has one right answer. No request may fail.
type documentLoad struct {
	*load
	name string
	to   *balanced

	mu    sync.Mutex
	wrote map[string]int // number of the last document, by key
	puts  latencies      // since the last call of takePuts
}

// startDocuments starts a load with a number of requests a second. With reads, half of them are reads.
func startDocuments(t *testing.T, name string, nodes []*process, rate, keys int, reads bool) *documentLoad {
	t.Helper()
	const callers = 10
	l := &documentLoad{name: name, to: &balanced{nodes: nodes}, wrote: make(map[string]int)}
	steps := []func(key string, number int) error{l.put}
	if reads {
		steps = append(steps, l.get)
	}
	l.load = startLoad(t, callers, time.Second*callers/time.Duration(rate), func(caller, n int) error {
		step, number := steps[n%len(steps)], n/len(steps)
		key := fmt.Sprintf("%s-%d-%d", name, caller, number%max(1, keys/callers))
		return keyError(key, step(key, number))
	})
	return l
}

func (l *documentLoad) put(key string, number int) error {
	value, began := document(key, number), time.Now()
	err := l.to.put(key, value)
	took := time.Since(began)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.puts = append(l.puts, took)
	l.wrote[key] = number
	return err
}

func (l *documentLoad) get(key string, number int) error {
	return l.to.want(key, document(key, number))
}

// keys returns all keys of the load.
func (l *documentLoad) keys() (all []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key := range l.wrote {
		all = append(all, key)
	}
	return all
}

// last returns the last document of a key.
func (l *documentLoad) last(key string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return document(key, l.wrote[key])
}

// takePuts returns the latencies of the puts since the last call.
func takePuts(loads []*documentLoad) (all latencies) {
	for _, l := range loads {
		l.mu.Lock()
		all = append(all, l.puts...)
		l.puts = nil
		l.mu.Unlock()
	}
	return all
}

// awaitPuts waits until this many more puts have ended, and returns their latencies.
func awaitPuts(loads []*documentLoad, n int) (all latencies) {
	takePuts(loads)
	eventually.SucceedsWithin(loads[0].t, time.Hour, 10*time.Millisecond, fmt.Sprint(n, " puts"), func() error {
		all = append(all, takePuts(loads)...)
		return unless(len(all) >= n, "there are %d", len(all))
	})
	return all
}
