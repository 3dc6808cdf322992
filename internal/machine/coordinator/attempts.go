package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// One sender numbers all attempts at a write (package retry). That is the client if it sends a number. Otherwise it is the node that
// has got the write, if it has drawn the write's ID, because then no client can repeat the write.

// acceptAttempt prepares a write that a client has sent to this node. drawn says that this node has chosen its ID.
func (r *request) acceptAttempt(drawn bool) {
	o := &r.Options
	if drawn {
		o.Attempt, r.NodeRetries = 1, true
	}
	// A cut of a share would also remove the increments that it has taken over. The versions of a restore have their own IDs.
	canBeCut := r.Op != clientop.OpRestore && (r.Update == nil || !r.Update.AddsNumbers())
	if !canBeCut {
		o.Attempt = 0
	}
	if !r.Earlier.IsEmpty() {
		// A client that repeats a failed write has noted that write as failed.
		r.Context = r.Context.Join(r.Earlier.Without(version.CutClock(o.WriteID, version.MaxAttempts, 0)))
	}
	r.given = r.Context
}

// clientRetries reports whether the client numbers the attempts, so that only one node may execute this one.
func (r *request) clientRetries() bool { return r.Options.Attempt != 0 && !r.NodeRetries }

// latestAttempt returns the highest number of a forward that a node may have executed, or 0.
func (fs *forwards) latestAttempt() (number uint8) {
	for i := range fs.executors {
		number = max(number, fs.executors[i].attempt)
	}
	return number
}

// attemptAt returns the number of the attempt that a node was asked to execute, or 0.
func (fs *forwards) attemptAt(n id.Node) uint8 {
	if i := fs.find(n); i >= 0 {
		return fs.executors[i].attempt
	}
	return 0
}

// nextAttempt returns the number for the next node that executes the write, which may be this one. It is 0 if the attempts are not
// numbered.
func (r *request) nextAttempt() uint8 {
	if r.Options.Attempt == 0 {
		return 0
	}
	return max(r.Options.Attempt, min(r.forwards.latestAttempt(), version.MaxAttempts-1)+1)
}

// reportAttempts tells the client which attempts it must remember.
func (r *request) reportAttempts(result *clientop.Result) {
	if r.Options.Attempt == 0 {
		return
	}
	executions := len(r.forwards.executors)
	result.Attempts = r.forwards.latestAttempt()
	if r.minted {
		executions++
		result.Attempts = r.nextAttempt()
	}
	if result.Outcome == clientop.Unknown || executions > 1 {
		result.Abandoned = new(r.Options.WriteID)
	}
}

// skipEarlierOwners lets the attempts of a client go to one owner after the other, and then to a fallback, as those of this node would.
func (f *forwarding) skipEarlierOwners() {
	r := f.r
	earlier := int(r.Options.Attempt - 1)
	f.giveMoreTime(time.Duration(earlier) * r.c.config.PeerTimeout) // all owners may be slow
	idle := 0
	for i := range r.calls.peers {
		if r.calls.peers[i].State == quorum.Idle {
			idle++
		}
	}
	if idle == 0 {
		return
	}
	turns := idle
	if r.rule.Sloppy {
		turns++ // for the fallbacks
	}
	peers, passed := r.calls.peers, earlier%turns
	for range passed {
		i := slices.IndexFunc(peers, func(p peer) bool { return p.State == quorum.Idle })
		if passed == idle {
			peers[i].State = quorum.Skipped
			continue
		}
		// The owner goes to the end. If it were skipped, it would not be asked while another owner is silent.
		first := peers[i]
		copy(peers[i:], peers[i+1:])
		peers[len(peers)-1] = first
	}
}

// isSuperseded reports whether a result is the success of an attempt after which another one may have been executed. The client
// must not get it: the later version could appear after another client has deleted the acknowledged one.
func (f *forwarding) isSuperseded(result *clientop.Result) bool {
	return result.Outcome == clientop.Written && result.Attempts < f.r.forwards.latestAttempt()
}
