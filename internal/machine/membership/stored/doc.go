// Package stored has the records in which membership keeps its state in the node's store.
//
// The key of a record is kvstore.ControlKey of its name. A record begins with formatVersion.
// Numbers are unsigned varints. Strings and layouts follow their length. The formats are part
// of the data directory's format. A starting node and the tools that inspect a store decode
// them in the same way, with State.Take.
package stored
