// Package released builds and runs the program of a release, and lists what users can rely on, so that the current
// program can be compared with it.
//
//	build.go     builds the program from the history of the repository
//	cluster.go   starts nodes, and waits for their states
//	stores.go    packs data directories into small archives
//	keys.go      describes keys with their copies on each node
//	guarded.go   reads, writes and describes guarded keys
//	content.go   compares the contents of keys, and names what differs
//	users.go     tests what each user may do
//	features.go  lists of what a program has, and what is missing in them
//	observe.go   makes these lists, with the requests and commands in the folder scripts
package released
