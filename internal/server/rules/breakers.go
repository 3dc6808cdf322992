package rules

import (
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// OpenBreakers returns the owners of a key for which the backend's circuit breaker is not closed, if a request for this
// key has failed with too few votes. For other codes it returns nothing.
func OpenBreakers(b Backend, key kvstore.Key, code contract.Code) (owners []string) {
	if code != contract.CodeQuorum && code != contract.CodeTimeout {
		return nil
	}
	st := b.Status()
	newest := st.Layouts.Newest()
	if newest == nil {
		return nil
	}
	partition := newest.At(key.Position())
	for i := range st.Members {
		if m := &st.Members[i]; m.Circuit.State != core.CircuitClosed && st.Layouts.Owns(m.ID, partition) {
			owners = append(owners, string(m.ID))
		}
	}
	return owners
}

// ExplainBreakers returns what to append to the text of Explain if the breakers for these owners are open.
func ExplainBreakers(owners []string) string {
	if len(owners) == 0 {
		return ""
	}
	return "; the circuit breaker is open for " + strings.Join(owners, ", ")
}
