package transport

import "time"

// renewTime limits the time for which an outdated connection may finish its large messages, and is the time in which
// its last messages can arrive after it was replaced.
const renewTime = ConnectTimeout

// Renew replaces all connections to peers, so that both sides show their present certificates. It does not wait, and
// loses no message that arrives within renewTime.
func (t *Transport) Renew() {
	t.renewed.Store(new(time.Now()))
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.peers {
		p.queue.Wake()
	}
}

// mustRenew reports whether it is time to replace the connection because of Renew.
func (p *peer) mustRenew() bool {
	renewed := p.t.renewed.Load()
	if renewed == p.conn.renewed {
		return false
	}
	return len(p.splitter.transfers) == 0 || time.Since(*renewed) >= renewTime
}

// renew gives up the connection, and closes it later. Closing it at once would drop the messages in transit.
func (p *peer) renew() {
	c := p.conn
	p.conn = nil
	p.abortTransfers()
	p.pace.succeeded()
	p.t.running.Go(func() {
		select {
		case <-time.After(renewTime):
		case <-c.broken: // also when the transport is closed
		}
		_ = c.close()
	})
}
