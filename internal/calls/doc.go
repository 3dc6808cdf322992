// Package calls implements the calls for keys that a node and a client both have. [Store] builds and checks each request,
// and its [Sender] executes it: the sender of a node in this process, and that of a client over the network. Update,
// sessions and batches such as GetMany make several requests. The public packages document the behaviour of the calls.
package calls
