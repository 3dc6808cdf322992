package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// Some operations of clusters with two datacentres need a quorum in each of them. They and the strict ones must see each
// other, in whatever datacentre they are.

// eachShare is the number of operations of which one needs a quorum in each datacentre.
const eachShare = 5

// drawEach decides whether an operation needs a quorum in each datacentre.
func (w *workload) drawEach(o *operation) {
	if w.plan.Datacentres == nil || o.client.places.IntN(eachShare) > 0 {
		return
	}
	o.options.Quorum, o.strict = clientop.QuorumEach, true
}

func (o *operation) isEach() bool { return o.options.Quorum == clientop.QuorumEach }

// datacentresOf returns the datacentres in which an operation has had a quorum: that of the nodes which have answered, or all that
// were apart when it began and still are.
func (w *facts) datacentresOf(o *operation) []int {
	if !o.isEach() || !o.apart || !w.areDatacentresApart() {
		return []int{o.answeredIn}
	}
	return w.datacentresApart()
}

// datacentresApart returns the datacentres of all nodes.
func (w *facts) datacentresApart() (datacentres []int) {
	for _, p := range w.nodes {
		if p.created && !slices.Contains(datacentres, p.home) {
			datacentres = append(datacentres, p.home)
		}
	}
	return datacentres
}

// mustSee returns the mints that a strict operation must find with R=r.
func (h *history) mustSee(o *operation, r int) (must owed) {
	if !o.isEach() || !o.apart {
		return h.mustBeRead(o.key, o.home, r)
	}
	for _, dc := range h.datacentresApart() {
		there := h.mustBeRead(o.key, dc, r)
		must.mints.AddAll(there.mints)
		must.exceptions = append(must.exceptions, there.exceptions...)
	}
	must.elsewhere = must.mints.Minus(h.mustBeRead(o.key, o.home, r).mints)
	return must
}
