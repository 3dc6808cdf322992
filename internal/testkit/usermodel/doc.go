// Package usermodel says what a client may read of a value, counter, set or map, given the writes of all clients. It is
// docs/types.md as code, and quotes the manual at each rule. It knows nothing of how nodes store or merge a key.
//
// Clients cannot know the order of all writes. So the model gives one of three verdicts on each item that a write has added:
//
//   - The item must be gone, because a write has removed it or it has expired (gone.go).
//   - The item must be there, because nothing can have removed it (there.go).
//   - Both are allowed.
//
// The model excuses nothing. A caller that accepts a documented limit of the database ignores the problems that it causes.
package usermodel
