package admission

import "time"

const (
	// burstTime is for how long a shard with light traffic runs a burst without windows. A slow or busy machine needs that long for
	// a thousand writes.
	burstTime = 250 * time.Millisecond

	// calmFactor is how many times as long as a burst the traffic must be light again to make up for it. So bursts that take more than
	// a fifth of the time are lasting load.
	calmFactor = 4

	// maxCrowded limits crowding.crowded. It is above burstTime, so that a pause between two batches of a pipeline begins no new burst.
	maxCrowded = 2 * burstTime
)

// crowding tells a burst from lasting load. A shard is crowded while it has more requests than the smallest window allows. The zero value is
// that of an idle shard.
type crowding struct {
	at      time.Duration // of the latest call of advance
	crowded time.Duration // grows while the shard is crowded, and shrinks otherwise; at most maxCrowded
}

// advance counts the time since the previous call, in which the shard was crowded or not.
func (c *crowding) advance(now time.Duration, wasCrowded bool) {
	elapsed := max(0, now-c.at)
	c.at += elapsed
	if wasCrowded {
		c.crowded = min(c.crowded+elapsed, maxCrowded)
	} else {
		c.crowded = max(0, c.crowded-elapsed/calmFactor)
	}
}

// isLasting reports whether the shard has been crowded for longer than a burst.
func (c *crowding) isLasting() bool { return c.crowded >= burstTime }
