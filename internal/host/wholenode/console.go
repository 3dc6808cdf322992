package wholenode

import (
	"context"
	"net"
	"os"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/host/metrics"
	"github.com/dynamo-kv/dynamo/internal/server/history"
	"github.com/dynamo-kv/dynamo/internal/server/httpapi"
)

// startConsole returns the figures for the console, and records their history and the events until ctx ends.
func (p *Parts) startConsole(ctx context.Context) *httpapi.Console {
	c := &httpapi.Console{
		Release: metrics.ReadBuild().Version, History: new(history.History), Events: new(history.Events),
		Keys: func() (keys uint64) {
			for _, inDatabase := range p.Runtime.StoredKeys() {
				keys += inDatabase.Keys
			}
			return keys
		},
	}
	p.routines.Go(func() { c.Events.Record(ctx, p.Runtime) })
	p.routines.Go(func() {
		c.History.Record(ctx, func() *history.Totals {
			counters, status := p.Runtime.ShardCounters(), p.Runtime.Status()
			if counters == nil {
				return nil
			}
			return history.TotalsOf(counters, &status)
		})
	})
	return c
}

// hosts returns the names by which browsers may reach the node: those of the setting, of its addresses and of its machine.
func (s *Service) hosts() []string {
	hosts := slices.Clone(s.options.Hosts)
	for _, addr := range []string{s.options.Addr, s.options.Advertise} {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			hosts = append(hosts, host)
		}
	}
	if name, err := os.Hostname(); err == nil {
		hosts = append(hosts, name)
	}
	return hosts
}

// reliesOnLoopback reports whether only its address keeps strangers from the node. A foreign page in a browser on this machine
// gets past that.
func (s *Service) reliesOnLoopback() bool {
	o := &s.options
	needsPassword := o.Users != "" || o.SecretFile != "" && !o.PeerRule.Plain
	return !needsPassword && credentials.IsLoopback(o.Addr)
}
