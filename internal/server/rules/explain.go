package rules

import (
	"fmt"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Explain returns a sentence that says why a request failed and what the client can do.
func Explain(op clientop.Op, r clientop.Result) string {
	return ExplainTo(op, r, op.Info().Retry.Advice())
}

// ExplainTo is Explain for a protocol with other advice for writes whose outcome is unknown.
func ExplainTo(op clientop.Op, r clientop.Result, ifUnknown string) string {
	if r.IsStalled() {
		return "the node has stalled, and cannot rule out that the client gave up on this write meanwhile; nothing was written; send it again"
	}
	if op.IsGuarded() {
		return explainGuarded(op, r, ifUnknown)
	}
	if r.Code == contract.CodeSetTooLarge && (op == clientop.OpUpdate || op == clientop.OpRestore) {
		return fmt.Sprintf("a set or map can have at most %d members or fields, and a key at most %d MiB; "+
			"remove some of its data, or divide it among several keys; expired content counts until the nodes have removed it, "+
			"and a key can keep that of %d expiries", types.MaxFields, id.MaxSetBytes>>20, expiry.MaxHiddenLives)
	}
	if r.IsFallbacksOnly() {
		return "no owner of the key has answered with its data, and fallbacks cannot tell whether it exists; try again when an owner is back"
	}
	if r.Code == contract.CodeInvalidContext {
		return "a counter was incremented since you got the context, which does not say how much of it to remove; " +
			"use the context of a new read, or overwrite"
	}
	message := r.Code.Info().Message
	if r.Code == contract.CodeStorageFull && op == clientop.OpDelete {
		message = "too few nodes have space for the tombstone of this delete{outcome}; delete larger values first, or retry later"
	}
	if !strings.Contains(message, "{") {
		return message
	}
	verb := "answered"
	if op.IsWrite() {
		verb = "acknowledged"
	}
	replicas := fmt.Sprintf("%d of %d replicas %s", r.Acknowledged, r.Required, verb)
	if r.Required == 0 { // it is not known how many have
		replicas = "no result"
	}
	if r.Code == contract.CodeQuorum && (op.IsList() || op.Base() == clientop.OpRange) {
		message += "; keys would be missing from the result, because too many of their owners are down or refilling their disks"
	}
	return strings.NewReplacer(
		"{replicas}", replicas,
		"{outcome}", outcomeText(op, r.Outcome, ifUnknown),
	).Replace(message)
}

// explainGuarded is ExplainTo for guarded keys, whose requests count no replicas.
func explainGuarded(op clientop.Op, r clientop.Result, ifUnknown string) string {
	message := r.Code.Info().Message
	switch r.Code {
	case contract.CodeTimeout:
		message = "a majority of the owners has not answered in time{outcome}"
		if r.Contended {
			message = "the request timed out waiting for transactions or other writes to the key{outcome}"
		}
	case contract.CodeQuorum:
		message = contract.CodeNoMajority.Info().Message
	case contract.CodeStorageFull:
		message = "too few owners of the guarded key have space{outcome}"
	case contract.CodeWrongType:
		message = "the guarded key is a set or a map, which only Redis clients can read"
	case contract.CodeConditionFailed:
		message = explainCondition(r.Guarded) + outcomeText(op, clientop.NotWritten, "")
	default:
		if r.Outcome == clientop.Unknown && !strings.Contains(message, "{outcome}") {
			message += "{outcome}"
		}
	}
	return strings.ReplaceAll(message, "{outcome}", outcomeText(op, r.Outcome, ifUnknown))
}

// explainCondition says what a guarded key has, for which a condition does not hold.
func explainCondition(present *clientop.GuardedValue) string {
	if present == nil || !present.Exists() {
		return "the guarded key does not exist"
	}
	return fmt.Sprintf("the guarded key exists with version %d", present.Version)
}

// outcomeText returns a text about the outcome of a failed write.
func outcomeText(op clientop.Op, o clientop.Outcome, ifUnknown string) string {
	switch {
	case !op.IsWrite():
		return ""
	case o == clientop.NotWritten:
		return "; nothing was written"
	}
	return "; the outcome is unknown: " + ifUnknown
}
