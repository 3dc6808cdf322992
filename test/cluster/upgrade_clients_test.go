//go:build upgrade

package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

const (
	valueClients = 6 // clients that use plain values
	// valuePause is the pause between two operations of such a client. Several clusters share the
	// machine, and the steps of an upgrade need few operations.
	valuePause = 40 * time.Millisecond
)

// useValues starts clients that read, write and delete plain values, and record that in the log. Some of their
// reads must cover what the client has seen. The returned function waits until there were enough operations to
// check, and stops them.
func (u *upgrade) useValues() (stop func()) {
	var callers [valueClients]*caller
	for i := range callers {
		callers[i] = u.caller(i)
	}
	end := repeat(u.t, valueClients, valuePause, func(client, _ int) {
		if c := callers[client]; c.rng.IntN(4) > 0 || !c.readAgain() {
			c.act()
		}
	})
	return func() {
		u.until("operations of every kind", func() error {
			u.mu.Lock()
			defer u.mu.Unlock()
			tally := u.log.Tally()
			tally.StrictReads = 1 // only counted by the check at the end
			if missing := tally.Missing(); missing != "" {
				return errors.New(missing)
			}
			return nil
		})
		end()
	}
}

// readAgain reads a key that the client has used, through any node. The result must cover what the client
// has seen. It returns false if the client has not used the key.
func (c *caller) readAgain() bool {
	key := fmt.Sprint(c.m.keys, c.rng.IntN(tier3Keys))
	seen := c.last[key]
	if seen == nil {
		return false
	}
	c.m.mu.Lock()
	o := c.m.log.ReadSeen(key, seen, quorum, c.rng.IntN(2) == 0)
	c.m.mu.Unlock()
	header := make(map[string]string)
	if clock := seen.Context(); !clock.IsEmpty() {
		header["Dynamo-Seen"] = version.NewContext([]byte(key), clock).Token()
	}
	p := c.m.nodes[c.rng.IntN(len(c.m.nodes))]
	a, err := p.request(c.timeout, http.MethodGet, "/v1/kv/"+url.PathEscape(key)+query(o.Strict, "r", c.timeout), nil, header)
	var values [][]byte
	var clock version.Clock
	if err == nil {
		values, clock, err = a.found()
	}
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	if err != nil {
		c.m.log.Failed(o, audit.Unknown)
		return true
	}
	c.m.log.ReadDone(o, values, clock)
	c.last[key] = o
	return true
}
