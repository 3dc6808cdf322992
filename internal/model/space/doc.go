// Package space determines from measurements whether a node's storage has plenty of
// space, is low on space, or is full.
//
// A full node refuses what needs more space. The full threshold leaves some space free,
// because the engine needs it for its logs and to reclaim unused space, and the node
// needs it for its own records. The low threshold is a warning to the operator. A state
// ends only when the free space is some way above its threshold. Otherwise a node at a
// threshold would change its state with each write.
//
// A Gauge measures nothing itself. Measurements are arguments.
package space
