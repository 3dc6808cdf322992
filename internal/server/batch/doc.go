// Package batch executes commands on guarded keys: it reads the key, applies the commands, and writes the result if the key
// is unchanged. If another write has come first, it applies them again.
//
// The commands that wait for a key run together, in the order of their arrival, with one write. So the clients of one node
// never compete with each other.
//
// A Queue makes all decisions for one key, and the simulator runs it too. The Runner gives a key a Queue while it has
// commands. Quick commands run in the event loops. Scripts, transactions and large values get a goroutine.
//
// Each command takes effect at one moment between its arrival and its reply. If its batch is written, that is the moment
// of the write, whose condition proves that the batch began with the right value. So a batch may begin with a guess, such as the
// node's own record. If the batch changes nothing, it needs a value that was stored at some moment after the command had arrived.
//
// Commands with several guarded keys wait in the Scheduler. It combines those with common keys, and an Across runs them as one
// transaction.
//
// A Pipeline keeps the order of one connection's commands, and runs those for different keys as one transaction: see pipeline.go and
// block.go. The simulator runs it too.
//
// A transaction with the WATCH of a missing key needs an Across, even if it has one key: see watch.go.
//
// A large value is read in a second step, when its size is known and there is memory for it: see fetch.go and memory.go.
//
// A script that uses a key without declaring it runs again with that key: see extend.go. If its keys change from run to run, the
// attempt reads them itself: see preview.go.
//
// If a shared request fails because of some commands, the others run again: see blame.go, and stalled.go for keys that do not answer.
//
// In database 100, an Ordinary takes the place of the Queue, for transactions, conditions and scripts.
package batch
