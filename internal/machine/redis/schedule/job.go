package schedule

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Job is a command that a client waits for.
type Job struct {
	exec.Command
	Database     kvstore.Database
	Seen         version.Clock       // in database 100: the writes that the job must find
	Connection   clientop.Connection // a request for several jobs runs in the turn of the first one
	Origin       clientop.Origin     // may be nil
	ArrivedAfter time.Duration       // see clientop.Request; unlike Arrived, it is on the clock of the shards
	Patient      bool                // it waits while the node is overloaded
	Settles      bool                // after a write with an unknown outcome, it waits for that beyond its timeout
	Quick        bool                // it takes little time with a small value, and Done takes little too, so an event loop may run both
	Arrived      time.Duration       // Mono; the user sets it when it adds the job to a queue
	Spent        time.Duration       // of its timeout, before its run was discarded; the user moves Arrived back by it
	Executor     Executor            // of the present run; may be nil
	// Done is called once, from a method of the job's queue. It must not block, nor use that queue.
	Done func(Result)

	// MakeListings makes the listings that a script has lacked. It waits for them. The user of a Pipeline must call it before it adds a job to a
	// queue, if TakeListing says so. It is nil unless the job has scripts.
	MakeListings func()

	// Divide returns one job for each key of the command. A Pipeline with the policy InOrder calls it instead of Done if the command
	// exceeds the limits of a transaction. It must not block. nil: the command cannot be divided.
	Divide  func() []*Job
	Deletes bool // it is also divided if the disks are full
	PartOf  any  // is equal for the jobs of one divided command; otherwise nil

	place place  // in its Pipeline
	block *block // nil unless it is the job of a block

	reply   exec.Reply // of the latest try
	needs   needs      // of the latest try
	losses  uint32     // tries whose write has lost
	refused bool       // it has shared a request that an overloaded node has refused
	lap     lap        // Stopwatch.Start sets it

	declared *exec.Command   // the command as it was before Extend or its first preview; nil: it still is
	idle     map[string]bool // the keys that the latest discarded run has not used
	unlisted bool            // see TakeListing
	reruns   int             // the calls of Extend
	previews int             // how many of its runs were previews
	found    []*scheduledKey // after a preview: the undeclared keys on which it runs in its present attempt; otherwise nil

	lostFound name // the latest found key at which it has lost and stayed in its attempt

	// The Scheduler sets these fields of a job with several keys.
	serial        uint64          // grows with each job
	queues        []*scheduledKey // one for each key
	interruptions int             // how often one of its keys has stalled an attempt
}

// name identifies a key.
type name struct {
	database kvstore.Database
	key      string
}

// WasDelayed reports whether a Pipeline has run the job without a block, after it has waited for jobs with other keys.
func (j *Job) WasDelayed() bool { return j.place.delayed }

// TakeListing reports whether the latest run has lacked a listing, and forgets that.
func (j *Job) TakeListing() bool {
	unlisted := j.unlisted
	j.unlisted = false
	return unlisted
}

// End ends the present run of a job. Its Pipeline may run it again; otherwise End calls Done.
func (j *Job) End(r Result) {
	if g := j.place.group; g != nil {
		g.endRun(j, r)
		return
	}
	j.Done(r)
}

// Executor runs jobs in steps, possibly in an event loop.
type Executor interface {
	// FlushSoon flushes f at the latest when the present step ends.
	FlushSoon(f clientop.Flusher)
}

// FlushSoon flushes f after the present step of the job's Executor, so that the jobs that end together share a flush. Only Done may
// call it.
func (j *Job) FlushSoon(f clientop.Flusher) {
	if j.Executor == nil {
		f.Flush()
		return
	}
	j.Executor.FlushSoon(f)
}

// needsTimeLeft reports whether the reply may depend on how long the value lasts.
func (j *Job) needsTimeLeft() bool { return j.ShowsTTL || j.Branches }

func (j *Job) usesAny(keys map[*scheduledKey]bool) bool {
	isAmong := func(k *scheduledKey) bool { return keys[k] }
	return slices.ContainsFunc(j.queues, isAmong) || slices.ContainsFunc(j.found, isAmong)
}

func byArrival(a, b *Job) int { return cmp.Compare(a.serial, b.serial) }

// Result is how a job has ended.
type Result struct {
	Reply exec.Reply // if Code is contract.CodeOK
	Delay Delay      // if Code is contract.CodeTimeout
	// Result is that of the write or of the request that has failed. Its outcome is clientop.Written only after a write.
	clientop.Result
}

// Delay says what has used up the time of a job.
type Delay uint8

// The delays.
const (
	Owners       Delay = iota // a majority of them has not answered
	OtherWrites               // they came first again and again, or have held a key, before this job or those in front of it
	SlowCommands              // the job and those in front of it took long, although their requests were answered
	Reruns                    // its script has found further undeclared keys again and again
)
