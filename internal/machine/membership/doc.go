// Package membership keeps the members and layouts of the cluster, and detects failed peers.
//
// A Machine has no goroutines, locks or clock. Each method takes the time, changes the state,
// and appends effects to a core.Out. The event loop Control (package node) calls it, in the
// runtime and in the simulator. contributing/rules.md has the terms, and README.md the safety rules.
//
// # Parts
//
// The state is in parts. Each is a package that explains its own model, and uses only parts
// that stand above it in this list:
//
//	topology  the layouts and decisions that this node knows, for each datacentre
//	health    who is alive: phi, breakers, response times, clocks
//	roster    the members and their records; digests; duplicate IDs
//	diskage   whether this disk is an old copy, or has data of a removed disk
//	gossip    which messages go to whom, and when
//	layouts   the next layout, and the end of each phase
//	voting    the votes on the next decision
//	guarding  which disks vote on guarded keys
//	filling   what this disk must still copy and compare
//	upkeep    the decisions that need no operator
//	joining   seeds, Join requests, and the start of equal new nodes
//
// Package stored has the formats on disk, and package operator what each command changes.
//
// The Machine puts the parts together. It passes each input to the parts that it concerns
// (receive.go), and then lets all of them advance in a fixed order (finishStep). It changes
// this node's cluster and datacentre, which concerns all parts (cluster.go). It takes the changes
// of operators (change.go), asks all members before a node may stop (rollcall.go), and notes when a new disk is admitted
// (newdisk.go) or must keep its space for the refill (space.go). It refuses the data of
// removed disks (sources.go), checks the members' releases before it takes over an older release's disk (releases.go),
// and recovers an in-memory cluster (memory.go). It writes what has changed (persist.go), and builds the view and the status (view.go).
//
// # Revisions
//
// A part counts its changes in a revision. Whoever computes something from other parts names
// their revisions in one place, and computes again when one has grown (package revision). So
// to make a change reach the view, the disk or the peers, raise the revision of the changed
// state. To let a result depend on more state, add its revision to the result's inputs.
//
// # Durability
//
// A node persists a state before it tells others about it. A layout state is durable
// before it is in a View or in a message. A node sends and answers no messages until its
// cluster and incarnation are durable. Its record shows a layout's stamp when all of its
// shards use this layout.
package membership
