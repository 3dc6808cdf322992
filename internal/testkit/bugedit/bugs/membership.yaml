- name: never-suspect
  mistake: All peers are always alive.
  search: {seeds: 5, checkers: [failure detection], first: [2]}
  edits:
    - in: machine/membership/health.detector.status
      start: return core.Alive, core.Never

- name: retire-at-once
  mistake: Writes leave the old layout before its owners have confirmed that they refuse reads.
  edits:
    - in: machine/membership/layouts.Planner.readsRetired
      start: return true

- name: retire-beside-new-disk
  mistake: Writes leave the old layout while its owners could answer a read together with a new disk.
  edits:
    - in: machine/membership/layouts.Planner.filledAnswers
      start: return l.ReadQuorum(pl.cfg.R)

- name: synced-by-number
  mistake: Copies count for every layout with the same number.
  edits:
    - in: machine/membership/layouts.Planner.AllSynced
      before: hasCopied :=
      code: if rec.Synced.Number == l.Name().Number { continue }

- name: skip-dead-owner
  mistake: A layout change ends without a dead member that owns or gains a moving partition.
  edits:
    - in: machine/membership/layouts.Change.Needs
      condition: c.Involves(n)
      code: 'false'

- name: skip-at-new-quorums
  mistake: A change of R or W ends without a dead member, because no partition gets other owners.
  edits:
    - in: machine/membership/layouts.Change.moves
      after: otherQuorums :=
      code: otherQuorums = false

- name: skip-beside-lost-copy
  mistake: A layout change ends without a dead bystander although a moving partition has lost a copy.
  edits:
    - in: machine/membership/layouts.Change.Needs
      condition: c.LacksCopy()
      code: 'false'

- name: move-to-dead-voters
  mistake: A layout change ends although half of the next layout's members are dead.
  edits:
    - in: machine/membership/layouts.Change.Needs
      condition: c.keepsMajority()
      code: 'true'

- name: plan-alone
  mistake: A node uses the layout that it has planned without a decision.
  edits:
    - in: machine/membership/layouts.Planner.begin
      skip: if !t.Decisions.AllowsPlan

- name: plan-behind
  mistake: A node plans from a layout although it knows that reads have moved to a later one.
  edits:
    - in: machine/membership/layouts.Planner.isBehind
      start: return false

- name: serve-old-disk
  mistake: A disk is served whatever the age of its disk stamp.
  edits:
    - in: machine/membership/diskage.Disk.needsConfirmation
      start: return false

- name: serve-before-confirmation
  mistake: A node with an old disk stamp serves before its peers have confirmed that the disk is current.
  edits:
    - in: machine/membership.Machine.mayServe
      skip: if !m.disk.Serving
    - in: machine/membership/diskage.Disk.Trusts
      before: return d.Verified
      code: return true

- name: trust-clock
  mistake: A disk that is current by the node's own clock is served without asking peers.
  edits:
    - in: machine/membership/diskage.Disk.needsConfirmation
      start: if !d.old { return false }

- name: overwrite-proof
  mistake: A disk that only other old copies have confirmed loses the stamp that proves its age.
  edits:
    - in: machine/membership/diskage.Disk.keepsProof
      start: if d.Confirmed { return false }

- name: trust-unverified
  mistake: A disk that half of the members have confirmed sends data to all members.
  edits:
    - in: machine/membership/diskage.Disk.Trusts
      condition: d.Verified
      code: d.Verified || d.Confirmed

- name: empty-witness
  mistake: The confirmation of an empty disk verifies an old copy.
  edits:
    - in: machine/membership/diskage.Disk.noteVerified
      start: d.hasWitness = true

- name: verify-among-known
  mistake: A disk counts as verified when the members that it knows have confirmed it, although it lacks the records of others.
  edits:
    - in: machine/membership/roster.Roster.MayLackMembers
      start: return false

- name: refill-from-unverified
  mistake: A node that has set an old copy aside takes data from other old copies.
  edits:
    - in: machine/membership/diskage.New
      skip: d.replacesOld =

- name: carry-former-holder
  mistake: A node that sets an old disk aside keeps its latest writes, although rounds may have left it out.
  edits:
    - in: machine/membership.Machine.judgeOldDisk
      start: return failure

- name: never-close
  mistake: An open breaker never closes, whatever its probes return.
  search: {seeds: 10, checkers: [breaker], first: [1]}
  edits:
    - in: machine/membership/health.Monitor.Probed
      skip: successes = 1

- name: accept-removed
  mistake: Messages and records of removed disks are accepted.
  edits:
    - in: machine/membership/topology.Topology.IsRemoved
      start: return false
    - in: model/core.View.IsRemoved
      start: return false

- name: keep-earlier-voter
  mistake: A removed node stays a voter with an earlier disk.
  edits:
    - in: machine/membership/operator.applier.removeDisk
      skip: a.state = a.state.WithoutVoter

- name: trust-any-seed
  mistake: A new disk is never provisional.
  edits:
    - in: machine/membership/diskage.Disk.JoinThrough
      start: return

- name: serve-before-checks
  mistake: A provisional disk is served before the running members could check its sources.
  edits:
    - in: machine/membership/diskage.Disk.AwaitsChecks
      start: return false

- name: forget-sources
  mistake: A provisional disk does not store its sources.
  edits:
    - in: machine/membership/diskage.Disk.WriteSources
      start: return

- name: provisional-vouch
  mistake: Provisional voters count when a node vouches for a new disk.
  edits:
    - in: machine/membership/diskage.Disk.HandleSources
      condition: len(state.Sources) == 0
      code: 'true'

- name: accept-removed-source
  mistake: Members merge the gossip of a disk that has copied from a removed disk.
  edits:
    - in: machine/membership.Machine.refuseSources
      start: return false

- name: ignore-older-removal
  mistake: A removed node ignores its removal if it has made more decisions than the cluster.
  edits:
    - in: machine/membership/voting.Voting.Learn
      after: isRemoved :=
      code: isRemoved = false

- name: set-aside-known-disk
  mistake: A provisional disk is set aside even if its source is removed later.
  edits:
    - in: machine/membership/diskage.Disk.AdvanceSources
      start: removed = nil

- name: memory-waits
  mistake: An in-memory cluster that has lost all voters waits for an operator.
  edits:
    - in: machine/membership.Machine.recoverInMemory
      start: return

- name: recover-without-seeds
  mistake: An in-memory cluster accepts the loss of all voters although a seed is silent.
  edits:
    - in: machine/membership/joining.Joiner.AllSeedsAnswer
      start: return true

- name: recover-with-disks
  mistake: Nodes with disks accept the loss of all voters without an operator.
  edits:
    - in: machine/membership.Machine.recoverInMemory
      skip: if !m.cfg.InMemory

- name: admit-own-disk
  mistake: New disks vote without an operator if all known voters have lost their disks.
  search: {plans: absentees, seeds: 40, checkers: [strict quorum], first: [1]}
  edits:
    - in: machine/membership/voting.Voting.mayDecideWithoutVoters
      start: return true

- name: admit-only-stable
  mistake: The voters admit no disk during a layout change.
  edits:
    - in: machine/membership/upkeep.Upkeep.needsAdmission
      start: return false

- name: mix-lines
  mistake: Nodes take all decisions with higher numbers, whatever they descend from.
  edits:
    - in: machine/membership/topology.Topology.Diverges
      start: return false

- name: keep-earlier-disk
  mistake: A node that has missed a removal keeps its record of another disk of the removed node.
  edits:
    - in: machine/membership/roster.Roster.Obey
      before: runs :=
      code: return false

- name: accept-earlier-disk
  mistake: A node takes the record of a removed node from a sender that has missed the removal.
  edits:
    - in: machine/membership/roster.Roster.Merge
      skip: continue

- name: keep-removed-disk
  mistake: A node goes on with a disk that was removed.
  edits:
    - in: machine/membership/topology.Topology.ObeyRemoval
      start: return false, nil

- name: warn-at-last-copy
  mistake: A removal is refused only if all copies of a partition are lost.
  edits:
    - in: machine/membership/operator.applier.mayLose
      condition: lost >= l.WriteQuorum(a.st.Quorums.W)
      code: lost >= l.OwnerCount()

- name: cancel-moved
  mistake: A layout change is cancelled although its owners answer reads.
  edits:
    - in: machine/membership/operator.applier.mayCancelLayout
      after: readsMoved :=
      code: readsMoved = false

- name: serve-forming
  mistake: A new cluster serves requests before all its first members have joined.
  edits:
    - in: machine/membership.Machine.formCluster
      condition: len(members) == 1
      code: 'true'

- name: leave-founder
  mistake: A member of a new cluster joins another one when its founder is silent.
  edits:
    - in: machine/membership/joining.Joiner.mustGiveUp
      after: founder :=
      code: if jn.roster.IsDead(founder.Node) { return true }

- name: form-at-once
  mistake: An empty node without seeds forms a cluster without waiting for a call.
  edits:
    - in: machine/membership/joining.Joiner.Begin
      condition: '!jn.cfg.FixedAddr'
      code: 'true'

- name: serve-when-called
  mistake: A node goes on serving in a second cluster after its first one has called it.
  edits:
    - in: machine/membership/joining.Joiner.DescribeReturn
      start: return ""

- name: trust-tied-clock
  mistake: While half of the clocks differ from the others, a node takes its clock for right, and destroys expired data by it.
  edits:
    - in: machine/membership/health.Monitor.JudgeClock
      after: next.Tied =
      code: if next.Tied { next.State = core.ClockRight }

- name: agree-with-older
  mistake: The members agree on a format although one of them has not said that it reads it.
  edits:
    - in: machine/membership/health.Monitor.AllRead
      start: return h.OwnFormat() >= f

- name: skip-release-check
  mistake: A node takes over the disk of an older release without asking which releases the members run.
  edits:
    - in: machine/membership.Machine.Begin
      condition: m.needsFence()
      code: 'false'

- name: no-fence
  mistake: Older releases can open a disk that this release has taken over.
  edits:
    - in: machine/membership.Machine.fenceIfNeeded
      start: return

- name: agree-while-down
  mistake: The trial period of an upgrade ends although a member is down.
  edits:
    - in: machine/membership/upkeep.Upkeep.upgradeComplete
      skip: if slices.ContainsFunc

- name: serve-older
  mistake: Members whose programs are too old for the cluster are served.
  edits:
    - in: machine/membership/health.Monitor.IsTooOld
      start: return false

- name: serve-without-sites
  mistake: A new node serves before it knows the layouts of the other datacentres.
  edits:
    - in: machine/membership/topology.Topology.LacksDatacentre
      before: return len(t.unheard)
      code: return false

- name: first-guard-on-demand
  mistake: A cluster with three datacentres has no guard until a request needs one.
  edits:
    - in: machine/membership/guarding.Guarding.mustPrepare
      start: return false

- name: move-by-mistake
  mistake: A node that starts with another name of its datacentre gives its partitions away.
  edits:
    - in: machine/membership.checkMove
      start: return nil

- name: leave-filling
  mistake: A datacentre changes its layout while another one copies its first data from it.
  edits:
    - in: machine/membership/topology.Topology.FillsDatacentre
      start: return false

- name: count-all-sites
  mistake: Members of all datacentres must confirm a disk.
  edits:
    - in: machine/membership/diskage.Disk.countConfirmations
      skip: continue

- name: mix-decisions
  mistake: Votes carry the decisions of one datacentre into another one.
  edits:
    - in: machine/membership/voting.Voting.isOfOwnDatacentre
      start: return true

- name: remove-known-disks
  mistake: The removal of a datacentre concerns only those of its disks that the others know.
  edits:
    - in: machine/membership/topology.Removes
      condition: s.HasRemovedDatacentre(rec.HomeID)
      code: 'false'

- name: removals-end
  mistake: What a datacentre has removed returns when the datacentre is removed itself.
  edits:
    - in: machine/membership/operator.applier.inheritDecisions
      start: return

- name: join-filled
  mistake: A disk that joins a cluster counts as filled.
  search: {plans: swaps, seeds: 20, checkers: [strict quorum, lost write], first: [4]}
  edits:
    - in: machine/membership/filling.Filling.Reset
      start: joined = false

- name: stop-with-kept
  mistake: A node that keeps discarded records may stop or leave.
  edits:
    - in: machine/membership/layouts.Planner.UpdateSelf
      after: keeps :=
      code: keeps = false
    - in: machine/membership/operator.applier.stop
      condition: m.Fill.Kept != core.KeptNone
      code: 'false'

- name: stop-beside-unfilled
  mistake: A node may stop although another owner is not filled.
  search: {plans: swaps, seeds: 20, checkers: [lost write], first: [7]}
  edits:
    - in: machine/membership/operator.applier.isOnlyUnfilled
      start: return true
    - in: model/nodestatus.Doubt
      condition: m.Status != core.Alive
      code: 'true'

- name: stop-uncompared
  mistake: A node may stop before it has compared its partitions after another member's disk was lost.
  edits:
    - in: machine/membership/operator.applier.hasCompared
      start: return true

- name: remove-beside-unfilled
  mistake: A removal counts an owner that is not filled as a copy.
  edits:
    - in: machine/membership/operator.applier.isLost
      skip: if m.Fill.IsFilling()

- name: leave-beside-unfilled
  mistake: A node gives its partitions away while another member is not filled.
  edits:
    - in: machine/membership/layouts.WaitsForFilled
      start: return false

- name: guarded-no-copy
  mistake: The next group decides alone before its new owners have copied.
  search: {plans: guarded, seeds: 40, checkers: [linearizable], first: [3]}
  edits:
    - in: machine/membership/guarding.Guarding.isCopying
      start: return false

- name: guarded-wiped-disk
  mistake: A node with an empty disk votes in place of its earlier one.
  edits:
    - in: machine/membership/guarding.Guarding.Acceptor
      before: return cmp.Or
      code: return cmp.Or(g.Published.Guard.Live[0].DiskOf(g.roster.Self.ID).Instance, g.roster.Self.Instance)

- name: guarded-old-disk
  mistake: An old copy of a disk keeps its vote.
  edits:
    - in: machine/membership/guarding.Guarding.hasLostVotes
      skip: if g.disk.Reverted

- name: guarded-young-disk
  mistake: A disk votes although a peer remembers a vote that it lacks.
  edits:
    - in: machine/membership/diskage.Disk.HandleVoted
      skip: d.Reverted = true

- name: guarded-vote-early
  mistake: A restarted owner votes when half of the members have answered.
  edits:
    - in: machine/membership/diskage.Disk.advanceVotes
      skip: if needsAnswers
