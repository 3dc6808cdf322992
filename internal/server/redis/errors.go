package redis

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Errors that clients recognize by their text.
const (
	errNoAuth    = "NOAUTH Authentication required."
	errWrongPass = "WRONGPASS invalid username-password pair or user is disabled."
	errNoProto   = "NOPROTO unsupported protocol version"

	errClientName = "ERR Client names cannot contain spaces, newlines or special characters."
)

// ifUnknown is the advice for a write whose outcome is unknown.
const ifUnknown = "the command may still take effect; read the key before you repeat it"

// failureOf returns the error line for a request that failed. Several clients repeat a command after an error with
// LOADING, CLUSTERDOWN or TRYAGAIN, so only requests without an effect get these.
func failureOf(op clientop.Op, r clientop.Result) string {
	message := rules.ExplainTo(op, r, ifUnknown)
	if op.IsWrite() && r.Outcome == clientop.Unknown {
		return "ERR " + r.Code.String() + ": " + message
	}
	if r.IsStalled() {
		return "TRYAGAIN " + message
	}
	switch r.Code {
	case contract.CodeWrongType:
		return syntax.ErrWrongType
	case contract.CodeNotReady:
		return "LOADING " + message
	case contract.CodeQuorum:
		return "CLUSTERDOWN quorum: " + message
	case contract.CodeNoMajority:
		return "CLUSTERDOWN " + message + "; if nodes have lost their data, 'dynamo status' says whether to use 'dynamo layout accept-loss'"
	case contract.CodeOverloaded, contract.CodeStopped, contract.CodeWrongClock, contract.CodeStale:
		return "TRYAGAIN " + message
	case contract.CodeStorageFull:
		return "OOM " + message
	default:
		return "ERR " + r.Code.String() + ": " + message
	}
}

// failureOfJob is failureOf for a job of package schedule. A timeout blames the owners only if they have caused it.
func failureOfJob(op clientop.Op, r *schedule.Result) string {
	if r.Code != contract.CodeTimeout || r.Delay == schedule.Owners || r.IsStalled() {
		return failureOf(op, r.Result)
	}
	var line string
	switch r.Delay {
	case schedule.OtherWrites:
		line = "ERR timeout: other writes to the key took precedence until the deadline; send the commands for a hot key to one node"
	case schedule.Reruns:
		line = "ERR timeout: the script ran again and again, because each run used further undeclared keys; pass its keys in KEYS"
	default:
		line = "ERR timeout: the command and the earlier ones for its key have taken too long"
	}
	if op.IsWrite() && r.Outcome == clientop.Unknown {
		return line + "; the outcome is unknown: " + ifUnknown
	}
	return line + "; nothing was written"
}

// refusalOf returns the error line for a request that the node does not execute.
func refusalOf(err error) string {
	refused, ok := errors.AsType[*rules.Refused](err)
	if !ok {
		return "ERR " + err.Error()
	}
	switch refused.Code {
	case contract.CodeUnauthenticated:
		return errNoAuth
	case contract.CodeForbidden:
		return "NOPERM " + refused.Message
	case contract.CodeOverloaded:
		return "TRYAGAIN " + refused.Message
	default:
		return "ERR " + refused.Message
	}
}

// unknownCommand returns the error line for a command that does not exist, as Redis writes it.
func unknownCommand(args [][]byte) string {
	var shown strings.Builder
	for _, arg := range args[1:] {
		if shown.Len() >= syntax.MaxShownBytes {
			break
		}
		fmt.Fprintf(&shown, "'%s' ", arg[:min(len(arg), syntax.MaxShownBytes-shown.Len())])
	}
	return fmt.Sprintf("ERR unknown command '%s', with args beginning with: %s", syntax.Shorten(args[0]), shown.String())
}

// quote returns the first byte of some data for an error.
func quote(b []byte) string { return "'" + clean(string(b[:1])) + "'" }

// clean returns text without control characters, which could end the line of an error.
func clean(text string) string {
	if strings.IndexFunc(text, isControl) < 0 {
		return text
	}
	return strings.Map(func(r rune) rune {
		if isControl(r) {
			return ' '
		}
		return r
	}, text)
}

func isControl(r rune) bool { return r < ' ' || r == 0x7f }
