// Package client reads and writes the keys of a cluster from another program. It uses the
// messages of the gRPC service dynamo.v1.KV. The clients for Python and TypeScript are in the folder clients.
//
//	c, err := client.New(ctx, []string{"10.0.0.1:7171", "10.0.0.2:7171"}, nil)
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	result, err := c.Get(ctx, "cart")
//
// Share one [Client] in the whole program. It is safe for concurrent use, and each request
// costs less when there are more callers.
//
// # Which node gets a request
//
// [New] asks the given addresses for the cluster's topology. After that the nodes report
// each change. The client sends a request to an owner of the key, which becomes its
// coordinator. It takes the first owner that is not clearly slower than another one. For a
// request with [Overwrite] it takes the first live owner, so that successive overwrites
// have the same coordinator. If it can reach no owner, it asks any other node, which
// forwards the request. If it cannot reach the addresses that the nodes advertise, it uses
// the addresses given to New.
//
// If each datacentre has its own copies of the keys, the client sends its requests to the one that
// Config.Datacentre names, or to that of the first node that answers. While no node there can be reached, it
// uses another one.
//
// The client opens one connection to each node that it uses, or as many as
// Config.Connections says. Requests of concurrent callers share a message, and answers
// arrive in any order. If a node or a proxy in front of it understands only gRPC, the
// client uses gRPC.
//
// # Retries
//
// Every write of an ordinary key has a write ID, so it is safe to repeat: an owner that has already stored the
// write does not store it again. The client sends a request to the next node at once if a
// node refuses it or its connection breaks. If a node does not answer within
// Config.AttemptTimeout, the client also asks the next one, and takes the first answer. It
// asks an overloaded node again after a pause. Retries after a timeout or an overload are
// limited to a tenth of all requests. All retries end with the request's timeout or its
// context.
//
// A request for a guarded key ([Client.Guarded]) goes to the first live owner, and to the next node if that one
// reaches no majority. Its writes have no write ID, so the client never repeats one that a node may have executed.
// After a node has failed such a request, the following ones avoid it for ten seconds. The renewal or release of a
// [Lock] also goes to the next node if one has not answered within 50 ms, because only one copy can take effect.
//
// # Causality
//
// Reads return all siblings of a key and a [Context]. Pass the context to a write to
// replace these siblings. The documentation of the root package explains this.
// [Client.Update] does it for you: it reads the key, calls a function that merges the
// siblings, and writes the result with the context of the read.
//
// A [Session] reads its own writes and never goes back in time, whichever node answers.
//
// # Many keys
//
// [Client.GetMany], [Client.PutMany] and [Client.DeleteMany] run many requests at a time, and yield a result for each
// key, in order.
//
// Options, results and errors have the types of package [store], like those of an embedded
// node. Both have the same calls for keys, and implement [Store]. This package does not link a node or a
// storage engine into your program.
package client
