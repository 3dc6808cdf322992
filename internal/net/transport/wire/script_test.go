package wire

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

func TestMalformedScriptMessages(t *testing.T) {
	if _, err := scriptAsk(&peerpb.ScriptAsk{Sha: make([]byte, 19)}); err == nil {
		t.Error("a short SHA is accepted")
	}
	for name, in := range map[string]*peerpb.ScriptReply{
		"a long source":  {Found: true, Source: make([]byte, core.MaxScriptBytes+1)},
		"a negative age": {Found: true, Age: 1 << 63},
	} {
		if _, err := scriptReply(in); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
