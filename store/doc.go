// Package store has what an embedded node (package dynamo) and a client of a cluster (package client) share: the
// interface [Store], and the options, results and errors of requests. Code that uses only this package works with both,
// and links neither. Both packages have aliases of these names, so a program need not import it.
//
// # Reads and writes
//
// A read returns a [GetResult]. It has each sibling of the key as a [Version], and a [Context] that covers them. The
// context of a write says which values it replaces:
//
//   - With the context of a read, a write replaces the values that the read returned, and no others.
//   - With a nil context, it replaces nothing, and its value becomes one more sibling. A key can have 100 of them.
//   - With [Overwrite], it replaces all values that a quorum has stored.
//
// The Update of a node or a client reads a key and replaces its siblings, which a [Resolver] can merge. A [Session] reads
// its own writes. GetMany, PutMany and DeleteMany take each key or [Item] of a sequence, and yield a [Got] or a [Wrote].
//
// Many clients can change a [Counter], a [Set] or a [Map] at the same time. All changes count, and there are no siblings.
//
// A [Guarded] key is linearizable and supports compare-and-set. Use it for locks and for names that must be unique.
// [Guarded.Lock] takes a [Lock] that renews itself.
//
// # Errors
//
// The error of a request is an [*Error]. errors.Is finds its kind, such as [ErrKeyNotFound]. [IsRetryable] and
// [IsTemporary] say whether to repeat the request, and the [Outcome] of a failed write whether it may have been stored.
package store
