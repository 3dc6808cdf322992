// Package pubsub passes the messages that clients of Redis publish to the subscribers at all nodes.
//
// Subscriptions stay at their node. A node sends each message once to all other nodes, in order, and does not wait for them. Each
// process numbers its messages, and announces its latest number each second. A node that sees a gap drops the subscribers that
// may have missed a message. The last messages of a process that crashes can vanish unnoticed.
//
// PUBLISH and PUBSUB count the subscribers of all nodes without asking them, because each node has a copy of the others' numbers.
// A node sends each change to all peers, and its client's confirmation waits for their answers. So a client that then publishes at
// another node is told of the subscriber. A copy expires when its node falls silent. The numbers never decide who gets a message.
//
//	index.go     who has subscribed to what
//	patterns.go  finds the patterns that match a channel
//	outbox.go    numbers the messages, packs or divides them into envelopes, and limits their rate
//	gaps.go      finds lost and late messages, and joins the parts of large ones
//	census.go    adds up the numbers of subscribers of all nodes, and limits them
//	exchange.go  keeps the copies of the peers' numbers, and the clients that wait for peers
//	link.go      sends this node's numbers to one peer
//	cluster.go   the goroutine of the exchange
//	broker.go    the lock and the other goroutines; only these two files have IO and a clock
package pubsub
