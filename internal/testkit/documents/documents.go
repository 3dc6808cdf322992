// Package documents creates JSON values for tests and benchmarks.
package documents

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// Documents creates JSON values of about 1 KiB as programs store them: their fields repeat, and their IDs, times,
// amounts and texts differ.
type Documents struct{ *rand.Rand }

// New returns Documents that are the same for each seed.
func New(seed uint64) Documents { return Documents{rand.New(rand.NewPCG(seed, 2))} }

type object = map[string]any

func (d Documents) id() string {
	return fmt.Sprintf("%08x-%04x-4%03x-%04x-%012x", d.Uint32(), d.IntN(1<<16), d.IntN(1<<12), d.IntN(1<<16), d.Uint64()>>16)
}

func (d Documents) time() string {
	return time.UnixMilli(1_790_000_000_000 + d.Int64N(1e10)).UTC().Format(time.RFC3339Nano)
}

// text returns n words.
func (d Documents) text(n int) string {
	words := strings.Fields("amber birch cotton delta ember fabric garden harbour island juniper kettle lantern marble needle " +
		"orchard paper quartz ribbon saddle timber umbrella velvet walnut yellow zephyr blue large small round wooden steel light")
	out := make([]string, n)
	for i := range out {
		out[i] = words[d.IntN(len(words))]
	}
	return strings.Join(out, " ")
}

func (d Documents) order() object {
	var items []object
	for range 7 {
		items = append(items, object{
			"sku": fmt.Sprintf("SKU-%07d", d.IntN(1e7)), "name": d.text(3), "quantity": 1 + d.IntN(9), "price_cents": d.IntN(100_000),
		})
	}
	return object{
		"order_id": d.id(), "customer_id": d.id(), "status": []string{"paid", "sent", "returned"}[d.IntN(3)], "created_at": d.time(),
		"updated_at": d.time(), "currency": "EUR", "total_cents": d.IntN(1e6), "items": items,
		"address": object{"street": d.text(2), "number": d.IntN(200), "postcode": fmt.Sprintf("%05d", d.IntN(1e5)), "country": "DE"},
	}
}

func (d Documents) user() object {
	return object{
		"user_id": d.id(), "name": d.text(2), "email": fmt.Sprintf("%s.%d@example.com", d.text(1), d.IntN(1e6)), "created_at": d.time(),
		"last_seen_at": d.time(), "language": "en", "plan": []string{"free", "team", "company"}[d.IntN(3)], "about": d.text(72),
		"settings": object{"theme": "dark", "newsletter": d.IntN(2) == 0, "page_size": 10 * d.IntN(10), "time_zone": "Europe/Berlin"},
		"devices":  []object{{"id": d.id(), "system": "android", "seen_at": d.time()}, {"id": d.id(), "system": "ios", "seen_at": d.time()}},
	}
}

func (d Documents) event() object {
	token := make([]byte, 48)
	for i := range token {
		token[i] = byte(d.Uint32())
	}
	return object{
		"event_id": d.id(), "session_id": d.id(), "user_id": d.id(), "type": "page_view", "at": d.time(), "duration_ms": d.Float64() * 1e4,
		"url": "https://shop.example.com/products/" + strings.ReplaceAll(d.text(4), " ", "-"), "referrer": "https://www.example.org/search?q=" + d.text(1),
		"agent": "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0", "token": base64.StdEncoding.EncodeToString(token),
		"position": object{"latitude": d.Float64() * 90, "longitude": d.Float64() * 180}, "message": d.text(64),
	}
}

// Next returns a document as JSON.
func (d Documents) Next() []byte {
	b, err := json.Marshal([]func() object{d.order, d.user, d.event}[d.IntN(3)]())
	if err != nil {
		panic(err)
	}
	return b
}
