package rules

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// An idempotency key does not keep a retried increment from counting twice, so the error must not recommend one.
func TestExplainWarnsOfRetriedIncrements(t *testing.T) {
	text := Explain(clientop.OpUpdate, clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown})
	if !strings.Contains(text, "do not retry an increment") || strings.Contains(text, "idempotency") {
		t.Errorf("the advice is %q", text)
	}
}
