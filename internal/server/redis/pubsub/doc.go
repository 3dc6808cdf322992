// Package pubsub passes the messages that clients of Redis publish to the subscribers at all nodes.
//
// Subscriptions stay at their node. A node sends each message once to all other nodes, in order, and does not wait for them. Each
// process numbers its messages, and announces its latest number each second. A node that sees a gap drops the subscribers that
// may have missed a message. The last messages of a process that crashes can vanish unnoticed.
//
//	index.go     who has subscribed to what
//	patterns.go  finds the patterns that match a channel
//	outbox.go    numbers the messages, packs or divides them into envelopes, and limits their rate
//	gaps.go      finds lost and late messages, and joins the parts of large ones
//	broker.go    the lock and the goroutines; the other files have no IO and no clock
package pubsub
