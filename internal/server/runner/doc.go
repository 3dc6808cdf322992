// Package runner runs the state machines of package schedule in a node. It has their goroutines, locks and clock, and passes their
// requests to the runtime. It makes no decisions about commands.
//
//	runner.go      the Runner, which gives each key with jobs a queue, and each transaction a goroutine
//	keyrun.go      runs the queue of one key: in the event loops while its jobs are quick, and otherwise in a goroutine
//	pipeline.go    runs the Pipeline of one connection
//	blocking.go    runs the Waitlist of the blocking commands
//	memory.go      reserves the memory of large values
//	renewal.go     keeps the WATCH of a missing key valid
package runner
