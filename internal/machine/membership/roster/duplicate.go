package roster

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// refutedProcess names a process with this node's ID, and the incarnation with which this
// node refuted its record.
type refutedProcess struct{ start, incarnation uint64 }

// handleOwnRecord handles a record with this node's ID from another node's message.
func (r *Roster) handleOwnRecord(now core.Now, rec core.Member) {
	switch {
	case rec.Incarnation < r.Self.Incarnation:
	case rec.Start == r.Self.Start:
		if rec.Newer(r.Self) {
			r.refute(rec.Incarnation) // the machine was reset to a snapshot, and this record is from later
		}
	case rec.Addr == r.Self.Addr:
		r.refuteRecord(rec) // this process has the address, so the other one has stopped
	case rec.Instance == r.Self.Instance && !r.isLiveDuplicate(rec):
		r.refuteRecord(rec) // probably an earlier start of this node
	case r.Duplicate == nil || rec.Start != r.Duplicate.Start || rec.Newer(*r.Duplicate) || rec.Heartbeat > r.Duplicate.Heartbeat:
		r.Duplicate, r.duplicateSeen = &rec, now.Mono
	}
}

// isLiveDuplicate reports whether another process with this node's data directory is
// alive. It is alive if it has refuted this node's refutation with a higher incarnation.
// If both processes have refuted each other at the same time, the one with the lower
// start number continues.
func (r *Roster) isLiveDuplicate(rec core.Member) bool {
	if rec.Start != r.refuted.start {
		return false
	}
	return rec.Incarnation > r.refuted.incarnation || rec.Incarnation == r.refuted.incarnation && rec.Start < r.Self.Start
}

// refuteRecord refutes the record of a process that has probably stopped.
func (r *Roster) refuteRecord(rec core.Member) {
	r.refute(rec.Incarnation)
	r.refuted = refutedProcess{rec.Start, r.Self.Incarnation}
}

// refute raises this node's incarnation above the given one, which another process has
// used.
func (r *Roster) refute(incarnation uint64) {
	if topology.TooFarAhead(incarnation, r.Self.Incarnation) {
		return
	}
	r.Self.Incarnation = incarnation + 1
	r.Revision.Identity++
	r.SelfChanged()
}

// CheckDuplicate takes this node's ID back when the duplicate has been silent for long
// enough, and reports whether the duplicate has ended. Until then it counts the ID as taken in
// each round, so that an alert stays active.
func (r *Roster) CheckDuplicate(now core.Now) (ended bool) {
	if r.Duplicate == nil {
		return false
	}
	silent := now.Mono-r.duplicateSeen > r.health.SilenceTimeout()
	if !silent && r.Duplicate.Incarnation >= r.Self.Incarnation {
		r.counters.Taken++
		return false
	}
	if silent && r.Duplicate.Incarnation >= r.Self.Incarnation {
		r.refuteRecord(*r.Duplicate)
	}
	r.Duplicate = nil
	return true
}

// HasRefuted reports whether this node has refuted the record of another process with its ID.
func (r *Roster) HasRefuted() bool { return r.refuted.start != 0 }

// Stalled notes that this node has stalled for some time, which is no silence of its duplicate.
func (r *Roster) Stalled(late time.Duration) { r.duplicateSeen += late }
