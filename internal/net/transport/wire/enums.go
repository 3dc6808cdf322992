package wire

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// The enum values in peer.proto are those of the constants in packages core, clientop and contract.
// A test checks this. A value after the last one comes from a newer node.

// enum converts a protobuf enum to its type in the model, whose largest value is last.
func enum[C ~uint8, P ~int32](in P, last C) (C, error) {
	if in < 0 || in > P(last) {
		return 0, fmt.Errorf("%w: %T %d", errUnknown, in, in)
	}
	return C(in), nil
}

// enumNonZero is like enum, but does not allow zero, which means unspecified.
func enumNonZero[C ~uint8, P ~int32](in P, last C) (C, error) {
	if in == 0 {
		return 0, fmt.Errorf("the %T is missing", in)
	}
	return enum(in, last)
}

func phase(in peerpb.Phase) (core.Phase, error)           { return enum(in, core.PhaseDone) }
func quorum(in peerpb.Quorum) (clientop.Quorum, error)    { return enum(in, clientop.QuorumEach) }
func outcome(in peerpb.Outcome) (clientop.Outcome, error) { return enum(in, clientop.Unknown) }
func memberState(in peerpb.State) (core.State, error)     { return enumNonZero(in, core.Left) }
func code(in peerpb.Code) (contract.Code, error) {
	return enumNonZero(in, contract.Code(contract.Codes-1))
}

func refusal(in peerpb.Refusal) (core.Refusal, error) {
	return enumNonZero(in, core.RefusedDifference)
}

// writeOp returns the operation of a forward, which must be a write.
func writeOp(in peerpb.Op) (clientop.Op, error) {
	op, err := enumNonZero(in, clientop.OpUpdate)
	if err == nil && op != clientop.OpPut && op != clientop.OpDelete && op != clientop.OpRestore && op != clientop.OpUpdate {
		return 0, fmt.Errorf("the operation of a forward is %s; it must be put, delete, restore or update", op)
	}
	return op, err
}
