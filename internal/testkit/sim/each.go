package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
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
	o.options.Quorum, o.strict = core.QuorumEach, true
}

func (o *operation) isEach() bool { return o.options.Quorum == core.QuorumEach }

// sitesOf returns the sites in which an operation has had a quorum: that of the nodes which have answered, or all that
// were apart when it began and still are.
func (w *facts) sitesOf(o *operation) []int {
	if !o.isEach() || !o.apart || !w.hasSites() {
		return []int{o.answeredIn}
	}
	return w.sitesApart()
}

// sitesApart returns the sites of all nodes.
func (w *facts) sitesApart() (sites []int) {
	for _, p := range w.nodes {
		if p.created && !slices.Contains(sites, p.site) {
			sites = append(sites, p.site)
		}
	}
	return sites
}

// mustSee returns the mints that a strict operation must find with R=r.
func (h *history) mustSee(o *operation, r int) (must owed) {
	if !o.isEach() || !o.apart {
		return h.mustBeRead(o.key, o.site, r)
	}
	for _, site := range h.sitesApart() {
		there := h.mustBeRead(o.key, site, r)
		must.mints.AddAll(there.mints)
		must.exceptions = append(must.exceptions, there.exceptions...)
	}
	must.elsewhere = must.mints.Minus(h.mustBeRead(o.key, o.site, r).mints)
	return must
}
