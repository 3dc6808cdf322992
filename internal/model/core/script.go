package core

import "time"

// MaxScriptBytes limits the source of a Redis script.
const MaxScriptBytes = 64 << 10

// The messages with which a node fetches a Redis script.
type (
	// ScriptAsk asks for a script in the receiver's own cache. Reply: ScriptReply.
	ScriptAsk struct {
		SHA [20]byte // the SHA-1 of its source
	}

	// ScriptReply has the script, if its sender has cached it.
	ScriptReply struct {
		Found  bool
		Source []byte        // immutable
		Age    time.Duration // since a client has last sent the source, to this node or to the one from which it was fetched
	}
)

func (*ScriptAsk) message()   {}
func (*ScriptReply) message() {}
