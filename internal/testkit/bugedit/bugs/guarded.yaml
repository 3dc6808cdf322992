- name: salvage-old-owners
  mistake: After an accepted loss, guarded keys are copied only from their old owners.
  edits:
    - in: machine/guarded.copier.sourceGroups
      skip: if g.Forced

- name: guarded-volatile-promise
  mistake: An owner answers before its promise is durable.
  edits:
    - in: machine/guarded.Machine.prepare
      skip: v.batch =

- name: guarded-volatile-value
  mistake: An owner answers before the state that it has accepted is durable.
  edits:
    - in: machine/guarded.Machine.accept
      after: batch :=
      code: batch = 0

- name: guarded-same-ballot
  mistake: An owner promises a ballot again, for example to a proposer that has restarted.
  search: {plans: guarded, seeds: 20, checkers: [linearizable], first: [1]}
  edits:
    - in: machine/guarded.vote.mayPromise
      start: return q.Last >= v.highest()

- name: guarded-one-group
  mistake: A round needs a majority in the older live group only.
  edits:
    - in: machine/guarded.poll.majority
      after: live :=
      code: live = live[:1]

- name: guarded-old-rounds
  mistake: An owner votes in rounds by older guards.
  edits:
    - in: machine/guarded.Machine.compareGuard
      condition: order < 0
      code: 'false'

- name: guarded-low-ballot
  mistake: The ballots of a newer guard need not be higher than those of older ones.
  edits:
    - in: machine/guarded.Machine.firstBallot
      start: return core.FirstBallot(1)

- name: guarded-one-source
  mistake: A new owner copies from one old owner.
  edits:
    - in: machine/guarded.copier.hasEnoughAnswers
      after: needed :=
      code: needed = 1

- name: guarded-copy-refused
  mistake: A new owner does not store a copy below its promise.
  edits:
    - in: machine/guarded.copier.store
      after: isNeeded :=
      code: isNeeded = isNeeded && s.Ballot >= v.Promised

- name: guarded-stay-uncopied
  mistake: An owner that stays among fewer owners copies nothing.
  edits:
    - in: machine/guarded.copier.restart
      after: if !g.Copies
      code: if g.Live[0].Owns(m.disk(), p) { continue }

- name: guarded-old-records
  mistake: A new owner uses the records from an earlier time as owner.
  edits:
    - in: machine/guarded.Machine.tenure
      skip: if becomesOwner

- name: guarded-wall-ttl
  mistake: A value with a TTL expires by the proposer's wall clock.
  edits:
    - in: machine/guarded.Machine.propose
      start: if p.isPlainWrite() { p.Propose = new(*p.Propose); p.Write = new(*p.Write); p.Write.Value.TTL = 0 }

- name: guarded-one-age
  mistake: A value expires when one owner reports its age.
  edits:
    - in: machine/guarded.rounds.agreesOnExpiry
      condition: r.majority(agrees)
      code: 'true'

- name: guarded-expiry-overwrites
  mistake: A change of the expiry writes the value that it has read, although another write has come between.
  search: {plans: guarded, seeds: 20, checkers: [linearizable], first: [1]}
  edits:
    - in: machine/guarded.request.writeAgain
      after: w :=
      code: if v.Version != 0 { w.If = clientop.IfExists }

- name: flush-ignores-writer
  mistake: The delete of a flush in database 1 also removes a value that no Redis client has written.
  search: {plans: guarded, seeds: 20, checkers: [linearizable], first: [1]}
  edits:
    - in: machine/guarded/keystate.State.tryWrite
      after: holds :=
      code: if m.Write.If == clientop.IfFromRedis { holds = s.Value.Exists() }

- name: guarded-age-anew
  mistake: The age of a value begins again when an owner accepts it again.
  edits:
    - in: machine/guarded.Machine.store
      before: '*r = keystate.Record'
      code: age = 0

- name: guarded-late-write
  mistake: A write that was delayed in the network gets its time anew.
  edits:
    - in: machine/guarded.Machine.proposeFor
      skip: p.deadline = min

- name: guarded-answer-early
  mistake: A client gets an error while another node may still begin its write.
  edits:
    - in: machine/guarded.request.fail
      skip: if w.until >

- name: guarded-forget-promise
  mistake: A proposer forgets the higher promise of an owner if it has won with the others.
  edits:
    - in: machine/guarded.Machine.notePromise
      start: return

- name: guarded-erase-promise
  mistake: An owner forgets its promise with the record.
  edits:
    - in: machine/guarded.ownerRole.keepPromise
      start: return

- name: guarded-erase-early
  mistake: Owners erase a record when a majority has the empty state.
  edits:
    - in: machine/guarded.erasure.settle
      skip: if !allAccepted

- name: guarded-repeat
  mistake: A repeated write of a guarded key is executed again.
  search: {plans: guarded, seeds: 20, checkers: [linearizable]}
  edits:
    - in: machine/guarded/keystate.State.Write
      skip: return from.outcomes[i]

- name: guarded-loss-unstored
  mistake: The outcome of a failed condition is not stored.
  edits:
    - in: machine/guarded/keystate.State.Write
      after: if s.tryWrite
      code: if done.version == 0 { return done.result() }

- name: guarded-read-undecided
  mistake: A read answers with the newest state although no majority has it.
  edits:
    - in: machine/guarded.rounds.endRead
      skip: if !r.isSettled

- name: guarded-list-undecided
  mistake: A list shows or omits a key by its newest state, although no majority has decided that.
  search: {plans: guarded, seeds: 100, checkers: [linearizable], first: [54]}
  edits:
    - in: machine/guarded.listing.needsDecision
      start: return false

- name: guarded-list-volatile
  mistake: An owner shows a list states that are not durable.
  edits:
    - in: machine/guarded.ownerRole.scannedBatch
      start: return 0

- name: count-one-owner
  mistake: The count of any owner is the answer.
  search: {plans: counts, seeds: 100, checkers: [count], first: [1]}
  edits:
    - in: machine/guarded.listing.isAgreed
      start: return true

- name: count-without-hashes
  mistake: Owners agree on a count if their numbers are equal.
  edits:
    - in: machine/guarded.ownerRole.countKeys
      after: sum :=
      code: sum.hash = merkle.Hash{}

- name: count-despite-holds
  mistake: An owner counts its keys, although a transaction holds some.
  edits:
    - in: machine/guarded.ownerRole.countKeys
      skip: if sum.holds > 0

- name: count-void-records
  mistake: An owner counts the records of an earlier tenure.
  edits:
    - in: machine/guarded.partitionCount.countsOnlyVoidRecords
      start: return false

- name: guarded-copy-decides
  mistake: The copy of an undecided state counts as a vote for it.
  edits:
    - in: machine/guarded.copier.mayBeOutbid
      start: return false

- name: guarded-end-unstored
  mistake: A read shows a value as expired without deciding that.
  edits:
    - in: machine/guarded.rounds.endRead
      replace: if r.agreesOnExpiry
      code: if r.agreesOnExpiry(now) { r.succeed(now, new(clientop.GuardedValue), out); return }

- name: missing-without-stamp
  mistake: Each missing guarded key has the stamp 0.
  edits:
    - in: machine/guarded/keystate.State.DeriveStamp
      start: if !s.Value.Exists() { s.Stamp = 0; return }

- name: read-keys-not-held
  mistake: A transaction checks the guarded keys that it has only read, and does not hold them.
  edits:
    - in: machine/redis/schedule.attempt.step
      start: if a.phase == holding && !a.writes(i) { return s }
    - in: machine/redis/schedule.attempt.noteHolds
      condition: results[n].Outcome != clientop.NotWritten
      code: 'true'

- name: abort-keeps-stamp
  mistake: The abort of a transaction leaves the stamp of its last key unchanged.
  edits:
    - in: machine/guarded/keystate.State.abort
      start: return

- name: receipt-dropped-early
  mistake: A receipt is dropped although a hold may not have ended.
  edits:
    - in: machine/redis/schedule.Transaction.Finish
      skip: a.cleanUpFailed =

- name: held-value-expires
  mistake: A guarded value expires while a transaction holds it.
  edits:
    - in: machine/guarded.rounds.agreesOnExpiry
      skip: if r.next.Hold

- name: cache-evicts-newer
  mistake: An eviction removes whatever version the key has.
  edits:
    - in: machine/guarded/keystate.State.Evict
      skip: if s.Value.Version

- name: cache-evicts-held
  mistake: An eviction removes a value that a transaction holds.
  edits:
    - in: machine/guarded/keystate.State.Evict
      skip: if s.Hold

- name: cache-evicts-locally
  mistake: An owner evicts a key by removing its own record.
  search: {plans: caches, seeds: 20, checkers: [linearizable]}
  edits:
    - in: machine/guarded.evictor.begin
      before: ev :=
      code: 'm.noteCacheWrite(now, v.key, own.State, &keystate.Record{Since: own.Since}, out); m.records.put(v.key.Data(), nil, out); return 0'

- name: cache-keeps-stamp
  mistake: An eviction leaves the stamp of its key unchanged.
  edits:
    - in: machine/guarded/keystate.State.Evict
      start: stamp = s.Stamp

- name: cache-evicts-behind
  mistake: An owner that was down evicts before it has caught up.
  edits:
    - in: machine/guarded.Machine.isBehind
      start: return false

- name: rerun-after-unknown
  mistake: A transaction runs again after its commit had an unknown outcome.
  edits:
    - in: machine/redis/schedule.Transaction.giveUp
      after: a.enter(ended)
      code: return 0

- name: shared-commit-rerun
  mistake: After a shared commit with an unknown outcome, the transactions without the last key run again.
  edits:
    - in: machine/redis/schedule.Transaction.giveUp
      after: a.enter(ended)
      code: return q.failJobsWith(now, failedKeys, r)

- name: first-keys-checked
  mistake: A large transaction that only reads replies after it has checked its first keys.
  edits:
    - in: machine/redis/schedule.Transaction.proceed
      start: if q.attempt.phase == checking { q.attempt.remaining = nil }

- name: failed-install-forgotten
  mistake: A large transaction drops its receipt if it has ended its last holds.
  edits:
    - in: machine/redis/schedule.Transaction.Finish
      start: q.attempt.cleanUpFailed = false

- name: abort-erased
  mistake: The record of a missing key is erased while an aborted transaction can still send its commit.
  edits:
    - in: machine/guarded/keystate.State.abort
      skip: s.aborted =

- name: commit-any-time
  mistake: A transaction may begin its commit at any time after its reads.
  edits:
    - in: machine/redis/schedule.attempt.request
      skip: q.Guarded.Until = a.until

- name: receipt-undecided
  mistake: The sweeper trusts a receipt that only its own node may have accepted.
  edits:
    - in: machine/guarded.onSuccess
      condition: a.Code == contract.CodeOK
      code: 'true'

- name: guarded-wrong-clock
  mistake: A proposer with a wrong clock judges whether a value has expired.
  edits:
    - in: machine/guarded.rounds.decode
      condition: r.next.NeedsWallClock()
      code: 'false'

- name: cache-retries-held
  mistake: An owner runs rounds to evict a key that a transaction holds.
  edits:
    - in: machine/guarded.evictor.begin
      skip: if keystate.HoldIn(own.State)

- name: cache-retries-at-once
  mistake: The pause after a failed eviction never grows.
  edits:
    - in: machine/guarded.evictor.pauseAfterFailure
      skip: if len(e.running)

- name: hold-age-anew
  mistake: The age of a hold begins again when an owner accepts it again.
  edits:
    - in: machine/guarded.ownerRole.holdAge
      start: return stateAge

- name: turn-of-dead-owner
  mistake: The sweeper leaves records to owners that are dead.
  edits:
    - in: machine/guarded.sweep.turn
      start: return time.Duration(s.rank()) * sweepTurn

- name: background-competes
  mistake: A background round goes on outbidding another proposer.
  edits:
    - in: machine/guarded.rounds.giveWay
      start: return

- name: pause-below-round
  mistake: The pause of a proposer that was outbid is always shorter than a round between datacentres.
  edits:
    - in: machine/guarded.rounds.pauseLimit
      start: return lastPause

- name: wait-for-distant-owner
  mistake: A request waits for a distant owner until its deadline, although a majority is near.
  edits:
    - in: machine/guarded.Machine.hasNearMajority
      start: return false

- name: leave-needed-owner
  mistake: A request soon leaves a slow proposer, although each other proposer needs the vote of that node.
  edits:
    - in: machine/guarded.request.waitsForNeededOwner
      start: return false

- name: waitlist-keeps-first
  mistake: The first attempt on a waitlist stays ahead of older transactions, although its turn has not come.
  edits:
    - in: machine/guarded.waitlist.join
      condition: i > 0
      code: i > 1

- name: commit-breaks-reservation
  mistake: An attempt without a reservation makes the one whose turn it is lose.
  edits:
    - in: machine/guarded.proposerRole.breaksReservation
      start: return false

- name: turn-ends-early
  mistake: Between datacentres, a reservation ends before its attempt can commit.
  edits:
    - in: machine/guarded.blockedKey.reserve
      start: defer func() { b.reservedUntil = b.writesFrom }()

- name: outdated-name-skips-waitlist
  mistake: A script that has reserved its keys blames a loss at a found key on that key, and not on the key that gives the names.
  edits:
    - in: machine/redis/schedule.Transaction.isNameOutdated
      start: if q.attempt.losses > 0 { return false }

- name: shared-counter-ignored
  mistake: After their first loss at found keys, scripts that share the key that gives the names run again without waiting for their turn there.
  edits:
    - in: machine/redis/schedule.Transaction.isNameOutdated
      start: if j.reruns == 0 { return false }

- name: rerun-counts-as-young
  mistake: An attempt has the age of its first job, although a job behind it has waited longer.
  edits:
    - in: machine/redis/schedule.Transaction.age
      start: return uint32((now.Mono - q.jobs[0].Arrived) / clientop.TimePerLoss)

- name: release-overtakes
  mistake: The release of an interrupted attempt does not wait for the attempt's hold, which then stays.
  edits:
    - in: machine/guarded.request.wouldOvertake
      start: return false

- name: cache-forgets-outcome
  mistake: A cache keeps an outcome only until the limit of the proposal, and not until the deadline of its request.
  edits:
    - in: machine/guarded.Machine.keepFor
      skip: if p.from

- name: cache-checks-late
  mistake: A transaction that only reads may check a missing key of a cache after its tombstone can have been erased.
  edits:
    - in: machine/redis/schedule.attempt.request
      skip: if a.rereads()

- name: cache-abort-erased
  mistake: An abort keeps the record of the last key only if it has changed the stamp itself.
  edits:
    - in: machine/guarded/keystate.State.abort
      start: if s.Stamp != expected { return }

- name: large-promise-ignored
  mistake: An owner ignores its promise for a large record.
  edits:
    - in: machine/guarded.Machine.load
      skip: v.Promised = max(

- name: large-promise-volatile
  mistake: An owner keeps its promise for a large record only in memory.
  edits:
    - in: machine/guarded.Machine.promiseInTenure
      after: t.Promises =
      code: m.records.tenures[m.partitionOf(key)] = t; return m.records.batch

- name: short-promise-ignored
  mistake: The proposer of a short round votes for lower ballots of other nodes.
  search: {plans: disruptions, seeds: 60, checkers: [promise, agreement]}
  edits:
    - in: machine/guarded.proposerRole.promisedInMemory
      start: return 0

- name: short-promise-ends
  mistake: The proposer of a short round forgets its promise when no request waits any more.
  search: {plans: disruptions, seeds: 60, checkers: [promise]}
  edits:
    - in: machine/guarded.rounds.keepOwnPromise
      start: return

- name: short-no-ceiling
  mistake: A restarted owner ignores its ceiling.
  search: {plans: disruptions, seeds: 60, checkers: [promise, agreement]}
  edits:
    - in: machine/guarded.records.tenure
      skip: t.forgotten =

- name: short-volatile-ceiling
  mistake: A short round begins before its ceiling is durable.
  search: {plans: disruptions, seeds: 60, checkers: [promise, agreement]}
  edits:
    - in: machine/guarded.rounds.isBelowCeiling
      after: isDurable :=
      code: isDurable = true

- name: short-no-base
  mistake: An owner accepts a short round whose proposer has missed its state.
  search: {plans: disruptions, seeds: 60, checkers: [agreement]}
  edits:
    - in: machine/guarded.Machine.agreesWithShortRound
      skip: if v.Accepted >

- name: short-same-ballot
  mistake: An owner accepts a short round with ballots that it has promised already.
  search: {plans: disruptions, seeds: 60, checkers: [promise, agreement]}
  edits:
    - in: machine/guarded.Machine.agreesWithShortRound
      skip: if q.First <=

- name: short-proposer-first
  mistake: The proposer accepts its short round before any other owner.
  search: {plans: disruptions, seeds: 60, checkers: [agreement, linearizable]}
  edits:
    - in: machine/guarded.rounds.followShort
      after: peer :=
      code: if peer == "" && !s.askedSelf { peer = m.config.Self }

- name: short-same-range
  mistake: A round that repeats a short one uses the same ballots.
  search: {plans: disruptions, seeds: 60, checkers: [promise, agreement]}
  edits:
    - in: machine/guarded.rounds.fallBack
      start: r.highest, r.short.promised, r.m.promises[r.partition] = 0, 0, r.first-1

- name: short-five-owners
  mistake: Rounds are short although two owners are no majority.
  search: {plans: five-owners, seeds: 60, checkers: [agreement]}
  edits:
    - in: machine/guarded.rounds.leadsHealthyOwners
      condition: len(owners) != shortOwners
      code: len(owners) < shortOwners

- name: short-vote-unheard
  mistake: The proposer's vote decides a short round before a peer has heard its number.
  search: {plans: disruptions, seeds: 60, checkers: [witness]}
  edits:
    - in: machine/guarded.rounds.countsInShortRound
      start: return hasVoted(v)

- name: short-one-age
  mistake: In a short round, a value expires by the proposer's age alone.
  search: {plans: disruptions, seeds: 60, checkers: [linearizable]}
  edits:
    - in: machine/guarded.Machine.agreesWithShortRound
      before: return q.Expired
      code: return true

- name: read-own-volatile
  mistake: A read counts the node's own record before it is durable.
  search: {plans: disruptions, seeds: 60, checkers: [durable]}
  edits:
    - in: machine/guarded.rounds.readOwn
      start: own.batch = 0
    - in: machine/guarded.Machine.answerKey
      after: isDurable :=
      code: isDurable = true

- name: guess-answers
  mistake: A command that changes nothing gets its reply from the node's own record.
  search: {plans: disruptions, seeds: 60, checkers: [redis]}
  edits:
    - in: machine/redis/schedule.KeyQueue.finishRead
      skip: if r.Unconfirmed

- name: guess-time-left
  mistake: A command shows the time left of a value that was only guessed.
  search: {plans: disruptions, seeds: 60, checkers: [redis]}
  edits:
    - in: machine/redis/schedule.Job.needsTimeLeft
      start: return false

- name: unread-key-is-missing
  mistake: A script commits although it has taken an unread key for a missing one.
  search: {plans: guarded, seeds: 20, checkers: [redis]}
  edits:
    - in: server/redis/script.run.apply
      after: reply, ok :=
      code: r.unread = nil

- name: failed-late-accept
  mistake: An owner accepts a short round that the network has delayed beyond its limit.
  search: {plans: disruptions, seeds: 300, checkers: [failed write]}
  edits:
    - in: machine/guarded.Machine.isTooLate
      start: return false

- name: failed-after-deadline
  mistake: The limit of a short round may be later than the deadline of a write.
  edits:
    - in: machine/guarded.rounds.acceptLimit
      skip: until = min(until, p.deadline)

- name: failed-before-limit
  mistake: A client gets an error while an owner may still accept its short round.
  edits:
    - in: machine/guarded.request.fail
      skip: if r.acceptedUntil >

- name: failed-stop-early
  mistake: A node that stops gives its clients an error while other nodes may still begin or accept their writes.
  edits:
    - in: machine/guarded.Machine.WritesFinalAt
      start: return 0

- name: failed-round-unread
  mistake: Reads ignore the promise for a short round whose limit has passed.
  edits:
    - in: machine/guarded.shortRound.overduePromise
      start: return 0

- name: failed-large-unlisted
  mistake: A scan ignores the promise for a large record.
  edits:
    - in: machine/guarded.Machine.scan
      skip: r.Promised = max(

- name: failed-round-ends
  mistake: Reads trust the proposer's record after a short round has ended without a stored promise.
  edits:
    - in: machine/guarded.rounds.keepOwnPromise
      skip: if r.short.undecided

- name: failed-restart
  mistake: Reads trust the records of a restarted owner, which has lost its promises in memory.
  search: {plans: disruptions, seeds: 300, checkers: [failed write]}
  edits:
    - in: machine/guarded.records.tenure
      skip: t.lost =

- name: failed-verified-early
  mistake: Catch-up looks for failed writes while peers may still accept them.
  edits:
    - in: machine/guarded.catchUp.beginVerification
      skip: if now.Mono <

- name: failed-verified-by-majority
  mistake: Catch-up looks for failed writes at a majority of the owners only.
  edits:
    - in: machine/guarded.catchUp.compare
      skip: if !c.all(hasVoted)

- name: failed-verified-unrepaired
  mistake: Reads trust an owner's records again, although catch-up has found a state that it could not repair.
  edits:
    - in: machine/guarded.catchUp.missed
      skip: if s.Ballot <= c.verifies

- name: failed-scan-hides
  mistake: A scan says nothing about the promises that are in no record.
  edits:
    - in: machine/guarded.Machine.hiddenPromise
      start: return 0

- name: seal-missing
  mistake: A list succeeds without a seal, although one owner is silent and another one has lost a promise.
  edits:
    - in: machine/guarded.listing.collect
      skip: if !l.missesNoFailedWrite()

- name: seal-ignored
  mistake: A round prefers a void state to that of an owner with a seal.
  edits:
    - in: machine/guarded.rankOf
      start: return a.Accepted

- name: seal-at-same-ballot
  mistake: A round prefers a void state whose ballot is exactly that of the seal.
  edits:
    - in: machine/guarded.isSealedAbove
      start: return false

- name: seal-unrepaired
  mistake: An owner gets a seal although it lacks a decided state.
  edits:
    - in: machine/guarded.sealing.differs
      start: return false

- name: seal-without-promise
  mistake: The owners with a seal still accept the ballots below it.
  edits:
    - in: machine/guarded.Machine.voteForSeal
      skip: if needsPromise {

- name: seal-after-damage
  mistake: An owner gets a seal although the scan of another one has skipped a damaged record.
  edits:
    - in: machine/guarded.sealing.endComparison
      start: s.phase = storing; return

- name: seal-short-round
  mistake: An owner accepts a short round whose base is void.
  edits:
    - in: machine/guarded.Machine.agreesWithShortRound
      skip: if isVoid(

- name: seal-copied-state
  mistake: A new owner copies a void state.
  edits:
    - in: machine/guarded.copier.dropVoidStates
      start: return

- name: seal-not-copied
  mistake: A new owner does not inherit the seal.
  edits:
    - in: machine/guarded.copier.noteSeal
      start: return

- name: seal-own-state
  mistake: An owner that stays when N shrinks keeps its void state.
  edits:
    - in: machine/guarded.copier.repairOwnVoidStates
      start: return false

- name: failed-copy
  mistake: A new owner ignores the promises of the old owners that its copies do not show.
  edits:
    - in: machine/guarded.copier.inheritPromises
      start: return

- name: failed-erased
  mistake: An owner erases a record that has the promise for a later round.
  edits:
    - in: machine/guarded.Machine.erase
      skip: if v.Promised > v.Accepted

- name: kept-data-is-old
  mistake: An owner completes a state with its own data, although that has another version.
  edits:
    - in: machine/guarded.keptData
      start: return valueIn(own.State).Data, true

- name: kept-data-of-other-version
  mistake: A node leaves the data out of a forwarded write because another version has the same data.
  edits:
    - in: machine/guarded.request.withoutKeptData
      skip: if own.Version != replaced

- name: kept-data-too-early
  mistake: A node leaves the data out of a write before all members can complete it.
  edits:
    - in: machine/guarded.Machine.mayKeepDataInWrites
      start: return true

- name: kept-data-stays-missing
  mistake: An owner that lacks the data of a round does not get it.
  edits:
    - in: machine/guarded.rounds.sendsDataAfter
      start: return false

- name: rerun-draws-again
  mistake: Each run of a script gets other random numbers.
  search: {plans: guarded, seeds: 20, checkers: [redis]}
  edits:
    - in: machine/redis/exec.Command.Repeatable
      condition: '!first.hasRun'
      code: 'true'

- name: block-passes-discarded
  mistake: The members of a block go on behind a script that must run again.
  search: {plans: disruptions, seeds: 60, checkers: [pipeline], first: [11]}
  edits:
    - in: machine/redis/schedule.Transaction.runBlock
      skip: if m.reply.Kind

- name: parts-run-last
  mistake: The members of a block go on behind a command that must be divided.
  search: {plans: disruptions, seeds: 60, checkers: [pipeline], first: [11]}
  edits:
    - in: machine/redis/schedule.Transaction.runBlock
      condition: m.reply.Aborts && m.Divide != nil
      code: 'false'

- name: unordered-ignores-other-keys
  mistake: With --redis-unordered, a command waits only for earlier ones with its first key.
  search: {plans: disruptions, seeds: 60, checkers: [pipeline], first: [4]}
  edits:
    - in: machine/redis/schedule.Pipeline.lanesOfKeys
      start: 'j = &Job{Key: j.Key, Database: j.Database}'

- name: rerun-overtakes
  mistake: With --redis-unordered, a script with undeclared keys runs again before the earlier commands have ended.
  search: {plans: disruptions, seeds: 60, checkers: [pipeline], first: [17]}
  edits:
    - in: machine/redis/schedule.Pipeline.readyIfUnblocked
      after: j.place.parked =
      code: j.place.parked = false

- name: policies-overlap
  mistake: A command does not wait for earlier ones with another policy.
  search: {plans: disruptions, seeds: 60, checkers: [pipeline]}
  edits:
    - in: machine/redis/schedule.Pipeline.mustWait
      start: return false

- name: preview-stays
  mistake: After previews, the jobs run again on the values that the previews have left.
  search: {plans: guarded, seeds: 20, checkers: [redis]}
  edits:
    - in: machine/redis/schedule.attempt.prepareValues
      start: for i := range a.values { a.read[i].Type, a.read[i].Data = a.values[i].Type, a.values[i].Data }

- name: omitted-value-is-used
  mistake: A command works on a value whose data its read has omitted.
  search: {plans: guarded, seeds: 20, checkers: [redis], first: [7]}
  edits:
    - in: machine/redis/schedule.KeyQueue.forgetIfOmitted
      start: if q.jobs[0].ReadOnly { return }
