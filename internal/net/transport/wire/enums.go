package wire

import (
	"fmt"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// The enum values in peer.proto are those of the constants in package core. A test checks
// this. A value after the last one comes from a newer node.

// enum converts a protobuf enum to the type of package core, whose largest value is last.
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

func phase(in dynamov1.Phase) (core.Phase, error)       { return enum(in, core.PhaseDone) }
func quorum(in dynamov1.Quorum) (core.Quorum, error)    { return enum(in, core.QuorumEach) }
func outcome(in dynamov1.Outcome) (core.Outcome, error) { return enum(in, core.Unknown) }
func memberState(in dynamov1.State) (core.State, error) { return enumNonZero(in, core.Left) }
func code(in dynamov1.Code) (contract.Code, error) {
	return enumNonZero(in, contract.Code(contract.Codes-1))
}

func refusal(in dynamov1.Refusal) (core.Refusal, error) {
	return enumNonZero(in, core.RefusedDifference)
}

// writeOp returns the operation of a forward, which must be a write.
func writeOp(in dynamov1.Op) (core.Op, error) {
	op, err := enumNonZero(in, core.OpUpdate)
	if err == nil && op != core.OpPut && op != core.OpDelete && op != core.OpRestore && op != core.OpUpdate {
		return 0, fmt.Errorf("the operation of a forward is %s; it must be put, delete, restore or update", op)
	}
	return op, err
}
