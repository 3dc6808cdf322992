package admission

import (
	"math/bits"
	"time"
)

// minPresent is in how many of the latest 16 intervals clients must have sent requests to count as present. Health checks and
// the first requests of a pipeline do not reach that.
const minPresent = 6

// Presence decides whether some kind of client is present. With the zero value none is.
type Presence struct {
	latest    time.Duration // the beginning of the latest interval with a request
	intervals uint16        // has a bit for each interval with a request; the lowest is for the latest one
}

// Note records a request.
func (p *Presence) Note(now time.Duration) {
	p.intervals = p.intervalsUntil(now) | 1
	p.latest = now.Truncate(interval)
}

// Until returns from when on the clients count as absent, unless they send further requests.
func (p *Presence) Until() time.Duration {
	at := p.latest
	for bits.OnesCount16(p.intervalsUntil(at)) >= minPresent {
		at += interval
	}
	return at
}

func (p *Presence) intervalsUntil(now time.Duration) uint16 {
	return p.intervals << max(0, (now-p.latest)/interval)
}
