package membership

import (
	"github.com/dynamo-kv/dynamo/internal/machine/membership/revision"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// written tells which state is in the store, or on its way there.
type written struct {
	identity, members, layouts, datacentres, decisions, votes, ownVotes, guard, fill revision.Seen

	left    bool
	fenced  bool           // see core.Out.Fence
	indexed stored.Indexed // of this start
}

// batches has the number of the latest batch, and those of the batches that parts wait for. 0: a
// part waits for none.
type batches struct{ latest, identity, stamp, layouts, ownVote, guard, decisions uint64 }

// drain is the decision.State.Drain that this node would know after a crash. Only then may it confirm that it refuses clients.
type drain struct{ durable, revision uint64 }

// persist adds the changed records to the current batch.
func (m *Machine) persist(now core.Now, out *core.Out) {
	w, t, batch := &m.written, m.topology, m.batches.latest+1
	inCluster := m.roster.Cluster != 0
	m.fenceIfNeeded(out)
	m.persistIdentity(out)
	if m.disk.WriteStamp(now, out) {
		m.batches.stamp = batch
	}
	m.disk.WriteVoted(now, out)
	m.disk.WriteSources(out)
	members := w.members.Update(m.roster.Revision.Stored)
	if members && inCluster {
		stored.Write(out, stored.MembersRecord, stored.EncodeMembers(m.roster.All()))
	}
	if w.layouts.Update(t.Revision.Layouts) && inCluster {
		m.batches.layouts = batch
		stored.Write(out, stored.LayoutsRecord, stored.EncodeLayouts(t.Layouts))
	}
	if w.datacentres.Update(t.Revision.Others) || members && t.IsDivided() {
		stored.Write(out, stored.DatacentresRecord, stored.EncodeDatacentres(t.HomeID, t.Others, m.roster.Peers))
	}
	if w.decisions.Update(t.Revision.Decisions) && inCluster {
		m.batches.decisions = batch
		stored.Write(out, stored.DecisionsRecord, t.Decisions.AppendBinary(nil))
	}
	if w.guard.Update(m.guarding.Stored) {
		m.batches.guard = batch
		stored.WriteGuard(out, m.guarding.Newest)
	}
	if w.fill.Update(m.filling.Revision) && inCluster {
		stored.Write(out, stored.FillRecord, stored.EncodeFill(m.filling.Disk))
	}
	if w.left != m.planner.HasLeft {
		w.left = m.planner.HasLeft
		stored.WriteLeft(out, w.left)
	}
	if w.votes.Update(m.voting.Revision) && inCluster {
		stored.Write(out, stored.VotesRecord, m.voting.Votes.AppendBinary(nil))
	}
	if w.ownVotes.Update(m.voting.OwnVotes) {
		m.batches.ownVote = batch
	}
}

func (m *Machine) persistIdentity(out *core.Out) {
	if r, w := m.roster, &m.written; w.identity.Update(r.Revision.Identity) {
		m.batches.identity, w.indexed.Latest = m.batches.latest+1, r.Self.Incarnation
		stored.Write(out, stored.IdentityRecord, stored.EncodeIdentity(stored.Identity{Cluster: r.Cluster, Incarnation: r.Self.Incarnation}))
		stored.Write(out, stored.IndexedRecord, stored.EncodeIndexed(w.indexed))
	}
}

// EndBatch ends a step of the event loop and returns its number. Each call returns the next
// number.
func (m *Machine) EndBatch() uint64 {
	m.batches.latest++
	return m.batches.latest
}

// Durable tells the machine that this batch and all earlier ones are durable.
func (m *Machine) Durable(now core.Now, batch uint64, out *core.Out) {
	m.gossip.DetectStall(now)
	ends := func(awaited *uint64) bool {
		if *awaited == 0 || *awaited > batch {
			return false
		}
		*awaited = 0
		return true
	}
	if ends(&m.batches.identity) {
		m.roster.IdentityDurable()
	}
	if ends(&m.batches.stamp) {
		m.disk.StampDurable()
	}
	if ends(&m.batches.layouts) {
		m.topology.Publish()
	}
	if ends(&m.batches.decisions) && m.drain.durable != m.topology.Decisions.Drain {
		m.drain = drain{m.topology.Decisions.Drain, m.drain.revision + 1}
	}
	if ends(&m.batches.guard) {
		m.guarding.Publish()
	}
	if ends(&m.batches.ownVote) {
		m.voting.OwnVoteDurable(now, out)
	}
	m.finishStep(now, out)
}

// Restore writes all records again. The event loop calls it when the disk has lost some
// of them. The identity and the layouts count as new, so that nothing relies on them until
// they are durable again.
func (m *Machine) Restore(now core.Now, out *core.Out) {
	if m.roster.Cluster != 0 {
		m.roster.SetCluster(m.roster.Cluster)
		m.topology.SetLayouts(m.topology.Layouts)
		m.disk.StampSoon(now)
		m.disk.WriteVotedSoon()
		m.disk.WriteSourcesSoon()
		m.written.decisions.Forget()
		if m.filling.Disk != (stored.Fill{}) {
			m.written.fill.Forget()
		}
		if m.guarding.Newest.Guard != nil {
			m.written.guard.Forget()
		}
		if m.voting.Votes.Number != 0 {
			m.written.votes.Forget()
		}
	}
	m.finishStep(now, out)
}
