package redis

import (
	"fmt"
	"net"
	"slices"
	"strings"
)

// ServeSentinel is Serve for the Sentinel port. There the node calls itself a sentinel, which some clients check, and has no keys.
func (s *Server) ServeSentinel(ln net.Listener) error { return s.sentinelConns.Serve(ln) }

// newSentinelTable returns the commands of the Sentinel port.
func (k *catalogue) newSentinelTable() map[string]*command {
	role := *k.find("role")
	role.About = "sentinel, and the master names"
	role.run = roleOfSentinel
	table := map[string]*command{"role": &role}
	for _, name := range []string{
		"acl", "auth", "client", "command", "echo", "hello", "info", "ping", "quit", "reset", "sentinel",
		"subscribe", "psubscribe", "unsubscribe", "punsubscribe",
	} {
		table[name] = k.find(name)
	}
	return table
}

// mode returns the kind of server that INFO and HELLO report.
func (t *session) mode() string {
	if t.atSentinelPort {
		return "sentinel"
	}
	return "standalone"
}

func roleOfSentinel(c *call, _ [][]byte) {
	masters := c.session.server.failover.refresh().Masters
	if !c.reserveNodes(len(masters)) {
		return
	}
	c.reply = func(_ *call, w *writer) {
		w.array(2)
		w.text("sentinel")
		w.array(len(masters))
		for _, m := range masters {
			w.text(m.Name)
		}
	}
}

// infoOfSentinel replaces the sections of INFO that are about data with one about the master names.
func (s *Server) infoOfSentinel(sections []infoSection) []infoSection {
	sections = slices.DeleteFunc(sections, func(section infoSection) bool {
		return !slices.Contains([]string{"Server", "Clients", "Stats", "Dynamo"}, section.name)
	})
	d := s.failover.refresh()
	var lines strings.Builder
	fmt.Fprintf(&lines, "sentinel_masters:%d\nsentinel_tilt:0\n", len(d.Masters))
	for i, m := range d.Masters {
		fmt.Fprintf(&lines, "master%d:name=%s,status=ok,address=%s,slaves=0,sentinels=%d\n", i, m.Name, net.JoinHostPort(m.Host, m.Port), len(d.SentinelPorts)+1)
	}
	return append(sections, infoSection{"Sentinel", lines.String()})
}
