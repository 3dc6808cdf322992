package runtime

import (
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// peerReports collects what all shards report about peers until Control's next drain. A step of Control visits all members and all
// shards, so a step for each drain of a shard would cost more than the requests of a large node.
type peerReports struct {
	mu      sync.Mutex
	waiting []core.PeerReport
}

// add copies reports into the list. If the list was empty, it calls announce before anybody else can add more.
func (p *peerReports) add(reports []core.PeerReport, announce func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) == 0 {
		announce()
	}
	p.waiting = append(p.waiting, reports...)
}

// take empties the list, and returns its reports.
func (p *peerReports) take() []core.PeerReport {
	p.mu.Lock()
	defer p.mu.Unlock()
	reports := p.waiting
	p.waiting = nil
	return reports
}
