package redis

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/server/redis/sentinel"
)

const (
	// refreshPause is the least time between two looks at the status. That of a busy node changes far more often.
	refreshPause = 50 * time.Millisecond

	// dismissEvery is the time from a switch away from this node until it closes its connections, and between two such rounds.
	// Clients that listen for the switch leave by themselves meanwhile.
	dismissEvery = 2 * time.Second

	// maxSwitches limits the switches that the status lists.
	maxSwitches = 10
)

// Gossip connects the answers of Sentinel with those of the other nodes.
type Gossip interface {
	// Changed returns a channel that is closed when the Backend's status may have changed.
	Changed() <-chan struct{}
	// OfferRedis puts an offer into this node's record. It does not wait.
	OfferRedis(core.RedisOffer)
}

// SentinelOptions has what a Server needs to answer as Redis Sentinel.
type SentinelOptions struct {
	Gossip       Gossip                // nil: the server announces nothing by itself
	Addr         string                // see core.RedisOffer
	SentinelAddr string                // likewise
	Aliases      []string              // see sentinel.Local
	Policy       nodestatus.Policy     // the node's quorums
	TLS          func() nodestatus.TLS // the state of the node's certificate; may be nil
}

// failover carries out what package sentinel decides. It is safe for concurrent use.
type failover struct {
	server   *Server
	asked    atomic.Bool // see sentinel.Local
	stopping atomic.Bool
	// lastFollower is the highest ID of a session that may belong to a Sentinel client. Such a client has asked some node before
	// it has connected, and the question counts even after that node has restarted.
	lastFollower atomic.Int64
	// handovers counts the calls of handOver whose clients may not begin commands, and answered those that may announce their switch.
	handovers, answered atomic.Int32

	mu          sync.Mutex // guards the fields below, and keeps announcements in order
	tracker     sentinel.Tracker
	wasUsed     bool                        // any directory has had InUse
	switches    []nodestatus.SentinelSwitch // the latest first
	switchCount uint64
}

// Announce sends the clients of Sentinel to other nodes, because this one will stop. If Sentinel is in use, it first waits for the
// commands that have begun; see handOver. Otherwise the server keeps serving its connections.
func (s *Server) Announce() {
	s.failover.stopping.Store(true)
	if s.failover.refresh().AwaitsAnswers {
		s.failover.handOver()
	}
}

// noteClient tells the cluster that a client uses Sentinel.
func (f *failover) noteClient() {
	if !f.asked.Swap(true) {
		f.refresh()
	}
}

// refresh returns the present answers. It tells peers and subscribers what has changed.
func (f *failover) refresh() *sentinel.Directory {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.server
	status := s.Backend.Status()
	d := f.tracker.Update(&status, sentinel.Local{
		Addr:         s.Sentinel.Addr,
		SentinelAddr: s.Sentinel.SentinelAddr,
		Aliases:      s.Sentinel.Aliases,
		Policy:       s.Sentinel.Policy,
		Stops:        f.stopping.Load(),
		Refuses:      f.lacksCertificate(),
		OwesAnswers:  f.wasUsed && f.answered.Load() == 0,
		Asked:        f.asked.Load(),
	})
	// An overloaded node can drop an offer, so it is repeated until the node's record has it.
	self := status.Member(status.Self)
	isNews := self != nil && self.Redis != d.Offer
	if isNews && s.Sentinel.Gossip != nil {
		s.Sentinel.Gossip.OfferRedis(d.Offer)
	}
	if d.InUse {
		f.wasUsed = true
		f.lastFollower.Store(s.lastID.Load())
	}
	// Without Sentinel clients, switches would only surprise operators, and applications that subscribe to *.
	if f.wasUsed {
		for _, change := range d.Switches {
			f.announce(change)
		}
	}
	return d
}

// announce reports a switch to subscribers and operators. The caller holds f.mu.
func (f *failover) announce(change sentinel.Switch) {
	f.server.broker.Announce(change.Events()...)
	f.server.Logger.Warn("Sentinel names another node", "name", change.Name, "from", change.From.ID, "to", change.To.ID)
	entry := nodestatus.SentinelSwitch{Name: change.Name, From: string(change.From.ID), To: string(change.To.ID), At: time.Now().UTC()}
	f.switches = slices.Insert(f.switches[:min(len(f.switches), maxSwitches-1)], 0, entry)
	f.switchCount++
}

// SentinelSwitches returns the latest switches that this node has announced, the latest first.
func (s *Server) SentinelSwitches() []nodestatus.SentinelSwitch {
	s.failover.mu.Lock()
	defer s.failover.mu.Unlock()
	return slices.Clone(s.failover.switches)
}

// SentinelSwitchCount returns the number of all switches that this node has announced.
func (s *Server) SentinelSwitchCount() uint64 {
	s.failover.mu.Lock()
	defer s.failover.mu.Unlock()
	return s.failover.switchCount
}

func (f *failover) lacksCertificate() bool {
	if f.server.Sentinel.TLS == nil {
		return false
	}
	certificate := f.server.Sentinel.TLS()
	return certificate.Invalid != "" && !certificate.Optional
}

// run follows the status of the cluster until ctx ends.
func (f *failover) run(ctx context.Context) {
	var rounds, minority dismissals
	for {
		changed := f.server.Sentinel.Gossip.Changed()
		d := f.refresh()
		if d.AwaitsAnswers && !f.stopping.Load() && f.handovers.Load() == 0 {
			f.handOver() //nolint:contextcheck // the end of a blocked command starts jobs of other clients
			continue
		}
		// Announce and Leave end the connections of a stopping node.
		sendsOn := d.Redirects && f.lastFollower.Load() > 0 && !f.stopping.Load()
		lacksMajority := d.Offer.Readiness == core.ReadinessNoMajority
		if rounds.isDue(time.Now(), sendsOn, d.Offer.Readiness) {
			f.dismissClients(f.lastFollower.Load(), lacksMajority) //nolint:contextcheck // the end of a blocked command starts jobs of other clients
		}
		// A balancer or another sentinel may know a node on the larger side of a network partition. One round lets the clients ask.
		if !lacksMajority || !minority.hasBegun {
			if minority.isDue(time.Now(), lacksMajority, d.Offer.Readiness) {
				f.dismissClients(math.MaxInt64, true) //nolint:contextcheck // the end of a blocked command starts jobs of other clients
			}
		}
		select {
		case <-time.After(refreshPause):
		case <-ctx.Done():
			return
		}
		if d.Provisional || d.AwaitsAnswers || sendsOn || lacksMajority && !minority.hasBegun {
			continue // the next step depends on the time
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// dismissals decides when a node that sends its clients on closes their connections.
type dismissals struct {
	next     time.Time // zero while the node keeps its clients
	hasBegun bool      // there was a round
}

func (r *dismissals) isDue(now time.Time, sendsOn bool, own core.Readiness) bool {
	switch {
	case !sendsOn:
		*r = dismissals{}
		return false
	case r.next.IsZero():
		r.next = now.Add(dismissEvery)
		return false
	case now.Before(r.next):
		return false
	case r.hasBegun && own == core.ReadinessLastChoice:
		// Clients that have come back know only this address, and the node still serves them. A node that is cut off goes
		// on, because the others name it until they notice the cut.
		return false
	}
	r.next = now.Add(dismissEvery)
	r.hasBegun = true
	return true
}

// dismissClients ends the connections for data up to an ID. Clients such as redis-py listen for no events, and ask again only when
// they connect.
func (f *failover) dismissClients(lastID int64, onlyDatabase0 bool) {
	for _, t := range f.server.open.List() {
		if t.usesSentinel.Load() || t.id > lastID {
			continue
		}
		t.mu.Lock()
		overdue, selected := t.leaving, t.selected
		t.mu.Unlock()
		if onlyDatabase0 && (selected != 0 || t.clientType() == "pubsub") { // these clients need no majority
			continue
		}
		if overdue {
			t.Drop() // a connection that many callers share may never be idle
		} else {
			f.server.background.Go(t.leave) // with TLS, it can wait for the client
		}
	}
}
