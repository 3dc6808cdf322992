package wire

import (
	"testing"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

func TestMalformedScriptMessages(t *testing.T) {
	if _, err := scriptAsk(&dynamov1.ScriptAsk{Sha: make([]byte, 19)}); err == nil {
		t.Error("a short SHA is accepted")
	}
	for name, in := range map[string]*dynamov1.ScriptReply{
		"a long source":  {Found: true, Source: make([]byte, core.MaxScriptBytes+1)},
		"a negative age": {Found: true, Age: 1 << 63},
	} {
		if _, err := scriptReply(in); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
