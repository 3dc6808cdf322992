package core

import "github.com/dynamo-kv/dynamo/internal/model/id"

const (
	// MaxSubscribersBytes limits the sum of SubscriberCount.Size in a Subscribers, so that the transport does not split it.
	MaxSubscribersBytes = 240 << 10
	// MaxClientLinesBytes limits ClientsReply.Lines.
	MaxClientLinesBytes = 1 << 20

	// subscriberCountBytes is the memory of a SubscriberCount beside its name.
	subscriberCountBytes = 32
)

// RedisPeer is another member that may have Redis clients.
type RedisPeer struct {
	ID         id.Node
	Near       bool // it is in the datacentre of this node
	Responsive bool // it is likely to answer
}

// The messages with which nodes learn about each other's Redis clients. They need FormatRedisClients.
type (
	// Subscribers updates the receiver's copy of the numbers of the sender's subscribers. Envelope.Start names the sender's process.
	// It may be repeated. Reply: SubscribersReply.
	Subscribers struct {
		Number   uint64 // grows with each update of the process, from 1
		After    uint64 // the Number of the update that the copy must have last; it means nothing with Replaces
		Replaces bool   // the receiver first empties its copy
		Counts   []SubscriberCount
	}
	// SubscribersReply says whether the receiver of an update has applied it.
	SubscribersReply struct {
		Number uint64
		Lost   bool // it lacks the copy that the update continues
	}

	// ClientsAsk asks for the receiver's lines of CLIENT LIST. Reply: ClientsReply.
	ClientsAsk struct {
		User  string // whom the sender has authenticated; empty: nobody
		After int64  // the connections up to this ID are left out
	}
	// ClientsReply has the next lines, in the order of their IDs.
	ClientsReply struct {
		Lines []byte
		Next  int64 // the After of the next request; 0: there are no further lines
	}
)

func (*Subscribers) message()      {}
func (*SubscribersReply) message() {}
func (*ClientsAsk) message()       {}
func (*ClientsReply) message()     {}

// SubscriberCount is the number of one node's subscribers of a channel or pattern.
type SubscriberCount struct {
	Name      string
	IsPattern bool
	Count     int // 0: the last one has left
}

// Size returns the memory of the count in bytes, which exceeds the length of its encoding.
func (c SubscriberCount) Size() int { return subscriberCountBytes + len(c.Name) }
