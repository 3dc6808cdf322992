package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// stepTime is the time that a shard counts for each step, so that its background work rests beside clients.
const stepTime = 300 * time.Microsecond

// connectionOf returns the connection of a request. Most share one, so that a crowd makes it busy beside quiet ones.
func (w *facts) connectionOf(req clientop.ID) clientop.Connection {
	if w.manual {
		return 0 // a scenario relies on the order of its requests
	}
	if req%4 == 0 {
		return clientop.Connection(2 + req)
	}
	return 1
}

// drawAdmission chooses the limits of background work. Some latency targets are near the usual
// latency, so that the number of slots changes all the time, and some are below it, so that one
// slot remains. The rates are low enough to matter for the few keys of a simulated node.
// In a quarter of the runs, a shard runs only one request at a time, so that those of the few clients must wait.
func (p *Plan) drawAdmission(rng *rand.Rand) {
	p.LimitBackground = rng.IntN(8) > 0
	p.Admission = admission.SlotLimits{
		Target:         pick(rng, 100*time.Millisecond, 100*time.Millisecond, 4*p.Latency+2*p.Fsync, time.Millisecond),
		MinSlots:       pick(rng, 1, 1, 1, 2),
		MaxSlots:       pick(rng, 10, 10, 4, 2),
		Window:         pick(rng, 1000, 100, admission.MinSamples),
		BytesPerSecond: pick[int64](rng, 0, 1<<20, 256<<10),
	}
	p.Calls.MaxRunning = pick(rng, 0, 0, 0, 1)
}
