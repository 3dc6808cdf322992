// Package schedule decides when the Redis commands of a node run, and which requests they send. A command is a pure function from
// package exec. To run it on a guarded key, the node reads the key, applies the function, and writes the result if the key is
// unchanged. If another write has come first, it applies the function again.
//
// A command that a client waits for is a Job. It passes two of these state machines, which have no IO:
//
//	Pipeline       orders the commands of one connection                       order.go, pipeline.go
//	KeyQueue       runs the jobs that have one guarded key                     keyqueue.go
//	Transaction    runs jobs with several keys, when the Scheduler allows it   transaction.go, scheduler.go
//	OrdinaryQueue  runs scripts and transactions on a key of database 100      ordinary.go
//
// Package runner gives them goroutines and a clock. The simulator runs the first three too.
//
// The jobs that wait for a key run together, in the order of their arrival, and share one write. So the clients of one node never
// compete with each other. Each job takes effect at one moment between its arrival and its reply. If there is a write, that is the moment
// of the write, whose condition proves that the jobs began with the right value. So they may begin with a guess, such as the node's
// own record. Jobs that change nothing need a value that was stored at some moment after their arrival.
//
// The other files each handle one special case:
//
//	block.go       consecutive jobs of a connection run as one transaction; blocksize.go decides when
//	watch.go       the WATCH of a missing key needs a Transaction, even if it has one key
//	fetch.go       a large value is read in a second step, when its size is known and there is memory for it
//	extend.go      a script that uses a key without declaring it runs again with that key
//	preview.go     a Transaction reads such keys itself, if they are few
//	huge.go        an attempt with thousands of keys gets more time
//	blame.go       if a shared request fails because of some jobs, the others run again
//	settle.go      after a write with an unknown outcome, its jobs wait until the owners have said what has become of it
//	stalled.go     the jobs of a key that does not answer step aside
//	abandoned.go   after a pause of the node, the writes of closed connections are dropped
//	stopwatch.go   measures what a job has waited for
package schedule
