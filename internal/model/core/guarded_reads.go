package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// MaxKeyReads limits the keys of a ReadMany.
const MaxKeyReads = 256

// The messages with which a node reads many guarded keys at once. They need FormatManyKeys.
type (
	// ReadMany asks an owner which ballots it has accepted for some keys. The shard of the envelope's partition answers at once, and
	// knows only its own keys. Reply: ReadManyReply.
	ReadMany struct {
		Guard ring.Name
		Keys  []KeyRead
		// Pause, unless it is 0, names an attempt for which the receiver holds back new writes of these keys. Resume ends that.
		Pause uint64
		// Resume says that the pause has ended. Such a message has no keys and no reply.
		Resume bool
	}
	// ReadManyReply answers a ReadMany.
	ReadManyReply struct {
		Disk   uint64
		Shards int        // of the owner, so that the next question has only keys of one shard
		States []KeyState // one for each key
	}
)

// KeyRead is one key of a ReadMany.
type KeyRead struct {
	Key kvstore.GuardedKey
	// Allowance is 0 if the sender needs no state. Otherwise it is as in Propose.
	Allowance int
	Peeks     bool // as in Propose
	// AtProposer says that the read must wait for the requests that the receiver is running or keeping for the key.
	AtProposer bool
}

// KeyState answers a KeyRead. Its other fields are as in Prepared, and are only set with Settled.
type KeyState struct {
	// Settled says that the owner votes on the key, has Accepted on its disk, and has neither promised a higher ballot nor lost a promise.
	Settled  bool
	Accepted Ballot
	Lived    time.Duration
	State    []byte
	Omitted  int
	// UnchangedFor is a time for which the owner has had this record.
	UnchangedFor time.Duration
}

func (*ReadMany) message()      {}
func (*ReadManyReply) message() {}
