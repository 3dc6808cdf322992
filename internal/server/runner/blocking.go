package runner

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/blocking"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// Block runs a blocking command until it ends. Like Expire and Cancel, it may call the Done of any client.
func (r *Runner) Block(c *blocking.Client) {
	r.stepWaitlist(func(now time.Duration) { r.waitlist.Add(now, c) })
}

// Expire is blocking.Waitlist.Expire.
func (r *Runner) Expire(c *blocking.Client) {
	r.stepWaitlist(func(time.Duration) { r.waitlist.Expire(c) })
}

// Cancel is blocking.Waitlist.Cancel.
func (r *Runner) Cancel(c *blocking.Client) {
	r.stepWaitlist(func(time.Duration) { r.waitlist.Cancel(c) })
}

// Blocked returns the figures of the blocking commands.
func (r *Runner) Blocked() blocking.Stats {
	r.waitlistMu.Lock()
	defer r.waitlistMu.Unlock()
	return r.waitlist.Stats()
}

// stepWaitlist is a blocking.Stepper. An event loop may call it.
func (r *Runner) stepWaitlist(step func(now time.Duration)) {
	r.waitlistMu.Lock()
	step(r.mono())
	work := r.waitlist.Next()
	var added Added
	if len(work.Jobs) > 0 {
		added = r.Add(work.Jobs...) // before another step adds later tries
	}
	r.waitlistMu.Unlock()

	if len(added)+len(work.Listens) > 0 {
		r.running.Go(func() {
			for _, l := range work.Listens {
				r.options.Backend.Enqueue(l.Request, blocking.ListenTime, listenReceiver(l.Done))
			}
			r.Start(added)
			r.options.Backend.Process()
		})
	}
	for _, pause := range work.Pauses {
		time.AfterFunc(pause.For, pause.Done)
	}
	for _, ended := range work.Ended {
		ended.Done(ended.Result)
	}
}

// listenReceiver takes the result of a blocking.Listen.
type listenReceiver func(contract.Code)

// Take implements clientop.ResultReceiver.
func (done listenReceiver) Take(reply *clientop.Reply) clientop.Flusher {
	done(reply.Result.Code)
	return nil
}
