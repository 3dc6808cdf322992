package gossip

import "github.com/dynamo-kv/dynamo/internal/machine/membership/roster"

// maxWatchers limits the size of a cluster in which all members gossip with one of them in each round.
const maxWatchers = 128

// sentinelMaster returns the peer that has the default name of Redis Sentinel, or nil if none needs watching. Each regular round
// includes it, because only an unanswered request shows early that it is frozen.
func (g *Gossip) sentinelMaster() *roster.Peer {
	if len(g.roster.Peers) >= maxWatchers {
		return nil
	}
	var master *roster.Peer
	self := &g.roster.Self
	highest, isUsed := self.Redis.Claim, self.Redis.SentinelUsed
	for _, p := range g.roster.Peers {
		offer := &p.Record.Redis
		isUsed = isUsed || offer.SentinelUsed
		if p.Record.Datacentre == self.Datacentre && offer.Claim > highest {
			master, highest = p, offer.Claim
		}
	}
	if !isUsed {
		return nil
	}
	return master
}
