// Package id has the types and the limits that all other packages share: node IDs, request IDs,
// sizes and times.
//
// It is at the lowest floor: it imports no other package of this module, and has no state and no IO.
package id
