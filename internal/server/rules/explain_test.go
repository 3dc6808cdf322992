package rules

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// An idempotency key does not keep a retried increment from counting twice, so the error must not recommend one.
func TestExplainWarnsOfRetriedIncrements(t *testing.T) {
	text := Explain(core.OpUpdate, core.Result{Code: contract.CodeTimeout, Outcome: core.Unknown})
	if !strings.Contains(text, "do not retry an increment") || strings.Contains(text, "idempotency") {
		t.Errorf("the advice is %q", text)
	}
}
