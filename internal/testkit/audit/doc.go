// Package audit checks the history of a cluster's clients against the promises of the database:
// no acknowledged write is lost, no version appears that nobody wrote, no replaced version
// stays or comes back, a context covers exactly what its client has seen, strict quorums
// overlap, and the owners become equal.
//
// A Log records only what real clients know, so it can check real nodes. The simulator knows
// more, and uses VersionGraph and Set for checks of its own.
package audit
