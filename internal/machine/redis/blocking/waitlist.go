package blocking

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// MaxWaits limits the clients of a Waitlist. Each counts once for each of its keys.
const MaxWaits = 100_000

// Client is a blocking command that a client waits for.
type Client struct {
	exec.Command // it has a Wait
	Database     kvstore.Database
	Connection   clientop.Connection
	Quick        bool // see schedule.Job
	// IsGone reports whether the client has closed its connection. It is called before each run of the command, and before a reply with
	// popped elements, but never within a step.
	IsGone func() bool
	// Tried is called at the end of each try, outside of a step. It may be nil.
	Tried func(*schedule.Job)
	// Done is for the user of the Waitlist; see Work.Ended.
	Done func(Result)

	serial  uint64           // grows with each client
	arrived time.Duration    // Mono
	lines   []*line          // nil unless it waits
	first   exec.Try         // the first one that has found nothing
	failure *schedule.Result // of its latest try; nil: that has not failed

	isDue, isTrying        bool
	hasExpired, isCanceled bool
}

// Result is how a blocking command has ended.
type Result struct {
	schedule.Result
	HasWaited bool
	// IsCanceled says that the command has no reply. It has changed nothing, unless the Result has the outcome Unknown.
	IsCanceled bool
}

// Work is what the user of a Waitlist must do after a step.
type Work struct {
	Jobs    []*schedule.Job // to be added together
	Listens []Listen
	Pauses  []Pause
	Ended   []Ended
}

// Listen is a request with the timeout ListenTime, and a function for its result.
type Listen struct {
	Request *clientop.Request
	Done    func(contract.Code)
}

// Pause is a function that must be called after some time.
type Pause struct {
	For  time.Duration
	Done func()
}

// Ended is a client whose Done must be called.
type Ended struct {
	*Client
	Result Result
}

// Stats has the figures of a Waitlist.
type Stats struct {
	Clients int // at present
	// These count the pops whose clients had gone before the reply, by whether their elements are back in the list.
	PushedBack, Lost uint64
}

// Waitlist has the blocked clients of a node. Its methods must be called within a step.
type Waitlist struct {
	step  Stepper
	lines map[lineName]*line
	added uint64 // the number of clients so far
	waits int    // see MaxWaits
	stats Stats

	changed []*line // since the latest call of Next; their first due client may be able to try
	work    Work
}

// Stepper takes a step: it calls its argument with the Mono, and then Waitlist.Next. No two steps may run at the same time. Afterwards it
// does the Work. The functions in a Work begin steps themselves.
type Stepper func(step func(now time.Duration))

// New returns an empty Waitlist.
func New(step Stepper) *Waitlist { return &Waitlist{step: step, lines: map[lineName]*line{}} }

// Stats returns the figures.
func (w *Waitlist) Stats() Stats { return w.stats }

// Add adds a client.
func (w *Waitlist) Add(now time.Duration, c *Client) {
	switch {
	case c.isCanceled:
		w.end(c, Result{IsCanceled: true})
		return
	case w.waits+len(c.Wait.Keys) > MaxWaits:
		w.end(c, Result{Result: schedule.Result{Result: clientop.NotExecuted(contract.CodeOverloaded)}})
		return
	}
	w.added++
	c.serial, c.arrived = w.added, now
	for _, key := range c.Wait.Keys {
		l := w.lineOf(lineName{c.Database, string(key), c.Wait.Rivals})
		l.clients = append(l.clients, c)
		c.lines = append(c.lines, l)
	}
	w.waits += len(c.lines)
	w.stats.Clients++
	w.makeDue(c)
}

// Expire notes that the timeout of a client has passed. It may be called before Add, and after the end.
func (w *Waitlist) Expire(c *Client) {
	c.hasExpired = true
	w.endIfOver(c)
}

// Cancel ends the wait of a client without a reply. If a try is in flight and takes an element, the client still gets it, unless it has
// gone. Cancel may be called before Add, and after the end.
func (w *Waitlist) Cancel(c *Client) {
	c.isCanceled = true
	w.endIfOver(c)
}

// endIfOver ends a client that must not wait any longer.
func (w *Waitlist) endIfOver(c *Client) {
	var r Result
	switch {
	case c.lines == nil || c.isTrying:
		return
	case c.isCanceled:
		r.IsCanceled = true
	case c.hasExpired && c.first.FoundNothing:
		r.Result = schedule.Result{Reply: exec.Reply{Kind: exec.KindNullArray}, Result: clientop.NotExecuted(contract.CodeOK)}
	case c.hasExpired && c.failure != nil: // a null reply would say that the keys were empty
		r.Result = *c.failure
	default:
		return
	}
	w.remove(c)
	w.end(c, r)
}

func (w *Waitlist) end(c *Client, r Result) {
	r.HasWaited = c.first.FoundNothing || c.failure != nil
	w.work.Ended = append(w.work.Ended, Ended{c, r})
}

// after takes a step after a pause.
func (w *Waitlist) after(pause time.Duration, step func(now time.Duration)) {
	w.work.Pauses = append(w.work.Pauses, Pause{pause, func() { w.step(step) }})
}

// Next returns the work that has come up in the present step.
func (w *Waitlist) Next() Work {
	for _, l := range w.changed {
		w.startTries(l)
	}
	work := w.work
	clear(w.changed)
	w.changed, w.work = w.changed[:0], Work{}
	return work
}
