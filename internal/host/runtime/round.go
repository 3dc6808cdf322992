package runtime

// EndRound is Process for a goroutine that reads many connections, and that is replaced if it waits for long. After the messages
// have left, it also syncs the log if the disk is fast. A round then needs no other thread, and what arrives during the sync shares
// the next round.
//
// If again is true, batches have become durable. The caller must then call EndRound or Process again without waiting.
func (r *Runtime) EndRound() (again bool) {
	if r.spread() {
		return false // the log syncs on its own goroutine too, while the caller reads on
	}
	if r.log == nil {
		r.process(false)
		return false
	}
	r.log.Hold()
	r.process(false)
	r.syncing.Add(1)
	r.log.Flush()
	r.syncing.Add(-1)
	for _, l := range r.shards {
		again = l.unwoken.Swap(false) || again
	}
	return again
}

// durable records that batch n and all earlier ones are durable, or that the commit has failed.
func (l *loop) durable(n uint64, err error) {
	l.queue.durable(n, err)
	if l.shard != nil && l.runtime.syncing.Load() > 0 {
		l.unwoken.Store(true)
		if l.runtime.syncing.Load() > 0 { // so EndRound has yet to read unwoken
			return
		}
	}
	l.wake()
}
