package sim

import "time"

// Known is a fault of the database that the simulator finds and that is not mended yet. By default the clients and the
// plan leave out what shows it, so that the simulator finds other faults. Plan.Show turns it on.
type Known uint8

// The known faults, in the order of KnownFaults.
const (
	LateForward Known = iota
	OverwriteUnread
	LateRepeat

	knownCount
)

// KnownFault describes a known fault. Who mends it deletes its row, its constant, and what asks Plan.shows for it.
type KnownFault struct {
	Name       string
	Operations string
	Keys       string
	Faults     string // beside which it shows
	Breaks     string // the promise, which is also the name of the checker
	Seed       uint64 // of a run of Length that shows it
	Length     time.Duration
	Cause      string
}

// KnownFaults returns the known faults by their constants.
func KnownFaults() []KnownFault {
	const short = 20 * time.Minute
	return []KnownFault{
		LateForward: {
			"late-forward", "writes through a node that does not own the key", "all", "pause, reorder, slow-disk", "not lost", 45, short,
			"The node asks another owner when the first one does not answer. The first one still executes the write for up to 10 s, and replaces what clients have written since.",
		},
		OverwriteUnread: {
			"overwrite-unread", "SET, PUT with overwrite and without an end", "values, counters", "none", "stays gone", 183, short,
			"The owner that executes the write replaces only what it has itself, and not what other owners have acknowledged.",
		},
		LateRepeat: {
			"late-repeat", "writes that a client sends again to another node", "all", "pause", "stays gone", 54, short,
			"A node knows a repeated write only as long as it has its version. After somebody has replaced this, the node executes the write once more.",
		},
	}
}

// shows reports whether the clients and the plan may do what shows a known fault.
func (p *Plan) shows(f Known) bool { return p.known&(1<<f) != 0 }

// Show lets clients and the plan do what shows some known faults.
func (p *Plan) Show(faults ...Known) {
	for _, f := range faults {
		p.known |= 1 << f
	}
}
