package sim

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// RedisStats counts the commands of Redis for guarded keys.
type RedisStats struct {
	Replies, Unknown uint64
	Aborted          uint64 // transactions whose watched key had changed
	Shared           uint64 // requests that have ended several commands
	Retries          uint64 // writes after a loss

	// These count transactions across keys, and their steps.
	Across, AcrossUnknown, AcrossFailed uint64
	Large                               uint64 // among Across
	Contended                           uint64 // among Across: they had a common key, and had to succeed
	ContendedInFaults                   uint64 // among Contended
	Interrupted                         uint64 // attempts with a stalled key
	Discarded                           uint64 // runs of scripts that have used unread keys
	Counted                             uint64 // among Across: a crowd has named their keys after one counter
	Reservations                        uint64
	Pauses                              uint64 // reads that have paused the writes of their key
	HeldCommits                         uint64 // at a held key, after other keys were verified
	Guesses                             uint64 // of unread keys
	Huge                                uint64 // among Across
	Decisions                           uint64 // messages that ask the last key, because a hold or a receipt was left

	Settlements uint64 // questions for the outcome of a write

	// These count blocking commands.
	Woken       uint64 // that have got a job after a wait
	PushedBack  uint64
	UnknownPops uint64

	// These count the commands of pipelines.
	Pipelined, PipelinedUnknown uint64
	Unordered                   uint64 // among Pipelined: they had the policy of --redis-unordered
	Blocks                      uint64 // that have begun
	Divided                     uint64 // commands that have run in parts
}

// String lists the counts.
func (s *RedisStats) String() string {
	return fmt.Sprintf("%d replies, %d unknown, %d transactions aborted; %d shared requests, %d writes after a loss; "+
		"across keys %d replies (%d large, %d that had to succeed, %d of them during faults), %d unknown, %d failed, %d interrupted, %d reservations, %d decisions, %d discarded runs, %d with counted keys; "+
		"%d huge transactions, %d commits at held keys, %d reads with a pause, %d guesses; "+
		"in pipelines %d replies (%d unordered), %d unknown, %d blocks, %d divided commands; "+
		"%d settlements; %d workers woken, %d pops pushed back, %d unknown",
		s.Replies, s.Unknown, s.Aborted, s.Shared, s.Retries, s.Across, s.Large, s.Contended, s.ContendedInFaults,
		s.AcrossUnknown, s.AcrossFailed, s.Interrupted, s.Reservations, s.Decisions, s.Discarded, s.Counted,
		s.Huge, s.HeldCommits, s.Pauses, s.Guesses, s.Pipelined, s.Unordered, s.PipelinedUnknown, s.Blocks, s.Divided,
		s.Settlements, s.Woken, s.PushedBack, s.UnknownPops)
}

// guardedSender submits a guarded request at a running process. It calls done with the result, unless the process crashes first.
type guardedSender func(p *process, q *clientop.Request, timeout time.Duration, done func(clientop.Result))
