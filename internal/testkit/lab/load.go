package lab

import (
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// loadKeys is the number of keys of the clients that work by themselves. It is small, so that they conflict.
const loadKeys = 20

// Load counts the requests of the clients that work by themselves.
type Load struct {
	Rate      int `json:"rate"` // requests a second
	Sent      int `json:"sent"`
	Succeeded int `json:"succeeded"`
	Failed    int `json:"failed"`
}

// load is the state of these clients.
type load struct {
	Load
	rng       *rand.Rand
	scheduled bool // the next request is planned
}

func (w *world) setLoad(a *action) error {
	w.load.Rate = a.rate
	if !w.load.scheduled {
		w.sendLoad()
	}
	return nil
}

// sendLoad sends a random request and plans the next one. Half of the requests are reads.
func (w *world) sendLoad() {
	l := &w.load
	if l.Sent == maxRequests {
		l.Rate = 0
	}
	if l.scheduled = l.Rate > 0; !l.scheduled {
		return
	}
	w.cluster.After(time.Second/time.Duration(l.Rate), w.sendLoad)
	l.Sent++
	first := len(people())
	r := sim.Request{
		Client: first + l.rng.IntN(sim.Clients-first), Node: l.rng.IntN(w.script.nodes),
		Op: clientop.OpGet, Key: "key" + strconv.Itoa(1+l.rng.IntN(loadKeys)), Strict: l.rng.IntN(4) == 0,
	}
	switch n := l.rng.IntN(20); {
	case n < 9:
		r.Op, r.Value = clientop.OpPut, "v"+strconv.Itoa(l.Sent)
	case n == 9:
		r.Op = clientop.OpDelete
	}
	if w.cluster.Submit(r, l.count) != nil { // a person has used up the keys
		l.Failed++
	}
}

func (l *load) count(r *clientop.Result) {
	if r.Code == contract.CodeOK || r.Code == contract.CodeNotFound {
		l.Succeeded++
	} else {
		l.Failed++
	}
}
