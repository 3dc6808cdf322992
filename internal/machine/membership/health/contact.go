package health

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A peer is unresponsive if it shows no sign of life for answerIntervals after a gossip request, and at least for minAnswerTime.
// A shorter stall ends before Redis clients would have moved to another node.
const (
	answerIntervals = 2
	minAnswerTime   = 2 * time.Second
)

// contact has the early signs that a peer has failed. See telemetry.MemberStatus.Unresponsive.
type contact struct {
	answerDue time.Duration // for the first gossip request since the latest sign of life; 0: there is none
	silent    bool          // an answer was overdue, and no sign of life has followed
	refuses   bool          // an attempt to connect has failed, and the peer has not answered gossip or restarted since
}

// ConnectFailed notes that the peer at addr accepts no connection.
func (h *Monitor) ConnectFailed(addr string) {
	for _, p := range h.peers {
		if p.record.Addr == addr {
			h.setRefuses(p, true)
		}
	}
}

func (h *Monitor) setRefuses(p *Peer, refuses bool) {
	if p.contact.refuses != refuses {
		p.contact.refuses = refuses
		h.Contacts++
	}
}

// Asked notes that a gossip request was sent to a peer.
func (h *Monitor) Asked(now core.Now, p *Peer) {
	if p.contact.answerDue == 0 && !p.contact.silent {
		p.contact.answerDue = now.Mono + max(minAnswerTime, h.detector.intervals(answerIntervals))
		h.checkAnswer(now, p)
	}
}

// checkAnswer marks a peer whose answer is overdue, or schedules the next check.
func (h *Monitor) checkAnswer(now core.Now, p *Peer) {
	switch c := &p.contact; {
	case c.answerDue == 0:
	case now.Mono < c.answerDue:
		h.StatusDue = min(h.StatusDue, c.answerDue)
	default:
		c.answerDue = 0
		c.silent = true
		h.Contacts++
	}
}

func (h *Monitor) endSilence(p *Peer) {
	p.contact.answerDue = 0
	if p.contact.silent {
		p.contact.silent = false
		h.Contacts++
	}
}
