package wholenode

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
)

const (
	// expiryInterval is the time between two looks for certificates that expire soon.
	expiryInterval = 10 * time.Minute
	// expiryRepeat is the pause after warnings about them.
	expiryRepeat = 24 * time.Hour
)

// watchExpiry logs once a day which certificates expire soon, until ctx ends.
func (s *Service) watchExpiry(ctx context.Context, clients *certs.Clients) {
	ticker := time.NewTicker(expiryInterval)
	defer ticker.Stop()
	var quietUntil time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			if !now.Before(quietUntil) && s.logExpiry(clients, now) {
				quietUntil = now.Add(expiryRepeat)
			}
		}
	}
}

// logExpiry logs the certificates of this node and of its clients that expire soon, and reports whether there are any.
func (s *Service) logExpiry(clients *certs.Clients, now time.Time) (logged bool) {
	if s.certs.ExpiresSoon(now) {
		logged = true
		s.logger.Warn("this node's certificate or its authority expires soon; renew it", "until", s.certs.Status().Until)
	}
	for _, c := range clients.FirstToExpire() {
		if c.ExpiresSoon(now) {
			logged = true
			s.logger.Warn("a client certificate expires soon or has expired; renew it", "name", c.Name, "until", c.Until, "from", clients.From(c))
		}
	}
	return logged
}
