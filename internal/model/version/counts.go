package version

// Counts is the part of a context that says how much of each counter its client has read. A clock cannot say that: an increment
// replaces its node's share with a version that has the whole new sum. Package types has the encoding. It also has the TTLs that the
// client has read. It is empty for a key without counters and expiry versions, and in the contexts of release 0.9.
type Counts string

// countsVersion is the first byte of a token whose clock is followed by Counts.
const countsVersion = 2

// WithCounts returns the context with these counts.
func (c Context) WithCounts(counts Counts) Context {
	c.Counts = counts
	return c
}

// tokenVersion returns the first byte of the token. Without counts, release 0.9 reads it too.
func (c Context) tokenVersion() byte {
	if c.Counts == "" {
		return contextVersion
	}
	return countsVersion
}
