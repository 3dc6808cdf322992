package core

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// The messages with which a node waits for a change of a guarded key. They need FormatQueues.
type (
	// Listen asks an owner to answer when it has another value than the sender has seen. Without that until the envelope's deadline, it gets
	// no answer. Reply: ListenReply.
	Listen struct {
		Key kvstore.GuardedKey
		clientop.Listening
	}
	// ListenReply answers a Listen.
	ListenReply struct {
		Ahead int // the number of rivals that get an answer too, and have waited longer
	}
)

func (*Listen) message()      {}
func (*ListenReply) message() {}
