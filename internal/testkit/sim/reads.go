package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// In some runs, the allowance of reads is so small that most simulated values exceed it. Reads then get sizes, wait for memory, and run again.

// ReadLimits has node.Options.SmallReadBytes and ReadBytes. The zero value means the defaults.
type ReadLimits struct {
	SmallBytes int
	Bytes      int64
}

// ReadStats counts the messages that have left a value out.
type ReadStats struct {
	Omitted  uint64 // answers with only the size
	KeptData uint64 // accepts without the data
	// KeptWrites counts the forwarded writes without their data, and KeptVersions the accepts of a new version or hold without it.
	KeptWrites, KeptVersions uint64
	Heads                    uint64 // results with an emptied value
}

// drawReadLimits gives a third of the runs a tiny allowance. Those in which requests wait for their turn also have memory for only one read.
func (p *Plan) drawReadLimits(rng *rand.Rand) {
	if rng.IntN(3) != 0 {
		return
	}
	p.Reads.SmallBytes = pick(rng, 1, 3, 8)
	if p.Calls.MaxRunning != 0 {
		p.Reads.Bytes = 1
	}
}

// chooseFetch lets a delete, and every second get of some fields, leave out whole values.
func (w *workload) chooseFetch(q *clientop.Request) {
	showsHead := q.Op == clientop.OpDelete || q.Op == clientop.OpGet && q.Names != nil && q.Req%2 == 0
	if showsHead && w.plan.Reads.SmallBytes != 0 {
		q.Options.Fetch = clientop.FetchHead
	}
}

// restoreValues puts the values back that a result has left out, so that the checkers can judge it like any other.
func (w *workload) restoreValues(r *clientop.Reply) {
	if r.Request.Options.Fetch != clientop.FetchHead {
		return
	}
	set := version.Siblings{Clock: r.Result.Set.Clock, Versions: slices.Clone(r.Result.Set.Versions)}
	for i, v := range set.Versions {
		if wr := w.history.byID[v.WriteID]; wr != nil && v.Kind == version.Value && v.IsLive() && len(v.Data) == 0 {
			set.Versions[i].Data = wr.value
			w.report.Stats.Reads.Heads++
		}
	}
	r.Result.Set = set
}

// count counts a message.
func (s *ReadStats) count(m core.Message) {
	omitted := 0
	switch m := m.(type) {
	case *core.ReadReply:
		omitted = int(m.Omitted)
	case *core.Proposed:
		omitted = m.Value.Omitted
	case *core.Prepared:
		omitted = m.Omitted
	case *core.Accept:
		if m.KeepsData {
			s.KeptData++
		}
		if core.KeepsDataOfWrite(m) {
			s.KeptVersions++
		}
	case *core.Propose:
		if core.KeepsDataOfWrite(m) {
			s.KeptWrites++
		}
	}
	if omitted > 0 {
		s.Omitted++
	}
}
