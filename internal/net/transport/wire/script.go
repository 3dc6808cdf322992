package wire

import (
	"bytes"
	"fmt"
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

func encodeScript(out *peerpb.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.ScriptAsk:
		out.Message = &peerpb.Envelope_ScriptAsk{ScriptAsk: &peerpb.ScriptAsk{Sha: m.SHA[:]}}
	case *core.ScriptReply:
		out.Message = &peerpb.Envelope_ScriptReply{ScriptReply: &peerpb.ScriptReply{Found: m.Found, Source: m.Source, Age: uint64(m.Age)}}
	}
}

// scriptSize returns an upper limit for the size of such a message, or 0 for other messages.
func scriptSize(m core.Message) int {
	switch m := m.(type) {
	case *core.ScriptAsk:
		return fieldBytes + len(m.SHA)
	case *core.ScriptReply:
		return flagBytes + varintBytes + fieldBytes + len(m.Source)
	}
	return 0
}

func scriptAsk(in *peerpb.ScriptAsk) (core.Message, error) {
	m := new(core.ScriptAsk)
	if len(in.Sha) != len(m.SHA) {
		return nil, fmt.Errorf("the SHA of a script has %d bytes; it must have %d", len(in.Sha), len(m.SHA))
	}
	copy(m.SHA[:], in.Sha)
	return m, nil
}

func scriptReply(in *peerpb.ScriptReply) (core.Message, error) {
	if len(in.Source) > core.MaxScriptBytes {
		return nil, fmt.Errorf("a script has %d bytes; at most %d are allowed", len(in.Source), core.MaxScriptBytes)
	}
	if in.Age > math.MaxInt64 {
		return nil, fmt.Errorf("a script was loaded %d ns ago; that must be below 2^63", in.Age)
	}
	return &core.ScriptReply{Found: in.Found, Source: bytes.Clone(in.Source), Age: time.Duration(in.Age)}, nil
}
