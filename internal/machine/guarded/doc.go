// Package guarded runs the keys on which only one conditional write may win. Each key has a consensus of its own among
// its owners, without a log or a leader: CASPaxos (arXiv 1802.07000). A Machine belongs to one shard, and has no
// goroutines, locks, clock or IO. README.md has the protocol and its rules. Package keystate has what a round decides, and how
// it is stored.
//
//	request.go      a client's request, which this node passes to the first live owner
//	patience.go     for how long it waits for that owner
//	queue.go        how many of these requests run, while the others wait
//	contact.go      whether a peer answers, and its clock
//	proposal.go     the proposer takes and answers requests
//	round.go        one round for all requests that wait for a key, and its ballots
//	voting.go       the round counts the votes, and tries again
//	execute.go      it applies the requests to the state that it has found
//	read.go         a read asks only a majority, and begins at any owner
//	readmany.go     the reads of one drain share their messages
//	answermany.go   an owner answers these messages
//	pause.go        writes wait briefly for an attempt that reads many keys
//	short.go        a write at the first owner asks both questions at once
//	failed.go       a write that has failed stays failed
//	unsettled.go    its node can ask for its outcome afterwards
//	listen.go       the owners tell a node when a key changes
//	large.go        requests and rounds wait for the transfer of a large value
//	largecreate.go  a create reads a key with a large value first
//	largestate.go   rounds send and copy a large value as rarely as possible
//	keptdata.go     messages leave out the data that a write keeps
//	memory.go       reads leave out values above their allowance, and rounds wait for memory
//	turn.go         a write that has lost again and again gets its turn
//	poll.go         one question to all owners, and the count of their votes
//	blocked.go      requests that wait for a hold or a reservation
//	waitlist.go     the order in which competing transactions reserve a key
//	release.go      a release waits for the earlier requests of its attempt
//	recovery.go     ends the holds and receipts that a transaction has left
//	lifetime.go     when a value with a TTL expires
//	acceptor.go     the votes of an owner
//	promise.go      it stores the promises for large records without their values
//	space.go        what rounds and owners do with full disks
//	records.go      its records on disk
//	inspect.go      tools and the simulator read these records
//	clock.go        the clock by which its values age, and the numbers of its votes
//	page.go         a part of a partition from several owners, for the files below
//	list.go         a client's list of keys
//	count.go        it asks for their number instead, if the client needs no more
//	keycount.go     an owner keeps these numbers
//	seal.go         it outbids the failed writes whose keys it cannot know
//	copy.go         a new owner copies its partitions
//	sealcopy.go     it keeps their seals
//	catchup.go      an owner gets the writes that it has missed
//	differences.go  it finds them by comparing hash trees
//	index.go        the hash trees and the due index
//	sweep.go        expired values and unneeded records are removed
//	due.go          the due index says where they are
//	erasure.go      the owners erase the record of a deleted key
//	cache.go        databases with a size limit, and how their writers are slowed down
//	cacheindex.go   their sizes, and an entry for each value
//	cacheindexer.go builds that index
//	evict.go        evictions
//	evict_sample.go which keys are evicted
//
// # Decisions
//
//   - The owners come from a decision.Guard, and not from the layouts. Two layouts can compete, and each datacentre has its
//     own. Guards follow each other in one line, and name disks.
//   - A ballot names no node. An owner promises each number once, so only one round gets a majority for it.
//   - A state keeps outcomes for each sending process, which says in each write which ones it no longer needs. An ID
//     for each write would make the record of a busy key grow by megabytes.
//   - Outcomes age by the monotonic clocks of the owners, so no wall clock decides whether a write is executed twice.
//   - A failed condition is stored like a write. Otherwise a late copy of the request could still succeed.
//   - An owner that has missed a write starts a round, and does not copy the state. A copy could arrive after the owners
//     have deleted the key and erased its record.
package guarded
