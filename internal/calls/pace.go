package calls

import "time"

const (
	// maxInFlight is the largest number of requests that a batch runs at a time. It keeps the
	// nodes busy and leaves capacity for other callers.
	maxInFlight = 128
	// minInFlight is the number of requests that a batch may run even if nodes are overloaded.
	minInFlight = 4

	// firstBytes is the initial limit of the bytes in flight.
	firstBytes = 1 << 20
	// leastBytes is the lower limit. The time for fewer bytes says little about the speed
	// of the link, because other costs dominate.
	leastBytes = 256 << 10
	// mostBytes is the upper limit. It keeps the nodes busy, leaves capacity for other
	// callers, and limits the memory for results.
	mostBytes = 4 << 20
	// firstAnswer is the expected size of a read value until the first read has ended. It
	// allows four reads at the start.
	firstAnswer = firstBytes / 4
)

// load is an amount of work in a batch.
type load struct {
	requests int
	bytes    int // of values to write
	reads    int // number of reads; the size of their values is not known yet
}

func (l load) plus(m load) load {
	return load{l.requests + m.requests, l.bytes + m.bytes, l.reads + m.reads}
}

func (l load) minus(m load) load { return l.plus(load{-m.requests, -m.bytes, -m.reads}) }

// pace limits the bytes of a batch that are in flight, so that requests end well within
// their timeout, whatever the size of the values and the speed of the nodes and the network
// are. It also limits their number, so that the nodes admit them.
type pace struct {
	timeout time.Duration // of a request
	target  time.Duration // the longest time that a request should take
	window  float64       // the largest number of requests in flight, from minInFlight to maxInFlight
	limit   int           // the largest number of bytes in flight
	answer  int           // expected size of the value of a read, in bytes
}

// newPace returns the pace of a batch whose requests have this timeout. attempt is the time
// after which a request or a message is repeated, which would send each value twice.
func newPace(timeout, attempt time.Duration) pace {
	return pace{timeout: timeout, target: min(timeout/4, attempt/2), window: maxInFlight, limit: firstBytes, answer: firstAnswer}
}

// size returns the estimated bytes of a load.
func (p *pace) size(l load) int { return l.bytes + l.reads*p.answer }

// canStart reports whether a request may start while others are in flight. A request that is
// alone may always start.
func (p *pace) canStart(inFlight, next load) bool {
	return inFlight.requests == 0 || inFlight.requests < int(p.window) && p.size(inFlight.plus(next)) <= p.limit
}

// refused records that a node was overloaded. inFlight is the load when the request started. The window becomes half of
// that, so the refusals of one moment count once.
func (p *pace) refused(inFlight load) {
	p.window = max(min(p.window, float64(inFlight.requests/2)), minInFlight)
}

// admitted records that a request was not refused. The window grows by one for each full window of them.
func (p *pace) admitted() { p.window = min(p.window+1/p.window, maxInFlight) }

// answered records the bytes that a read has returned. The expected size decreases by at
// most half at a time, because large values may follow small ones.
func (p *pace) answered(size int) { p.answer = max(size, p.answer/2, 1) }

// learn adapts the limit to the time that a request took. inFlight is the load when it
// started, including the request itself.
func (p *pace) learn(inFlight load, took time.Duration) {
	size := p.size(inFlight)
	fits := int(min(float64(size)*float64(p.target)/float64(max(took, 1)), mostBytes))
	switch {
	case fits >= p.limit:
		p.limit = max(p.limit, min(fits, 2*size)) // at most twice the load that was measured
	case size > leastBytes:
		p.limit = max(fits, leastBytes)
	}
}
