package grpcapi

import (
	"math"
	"testing"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// The service converts these enums by their numbers.
func TestEnumsHaveTheNumbersOfTheNode(t *testing.T) {
	wantNumbers(t, dynamov1.QuorumKind_value, map[string]clientop.Quorum{
		"QUORUM_KIND_UNSPECIFIED": clientop.QuorumDefault, "QUORUM_KIND_SLOPPY": clientop.QuorumSloppy, "QUORUM_KIND_STRICT": clientop.QuorumStrict,
		"QUORUM_KIND_LOCAL": clientop.QuorumLocal, "QUORUM_KIND_EACH": clientop.QuorumEach,
	})
	wantNumbers(t, dynamov1.KeyType_value, map[string]types.Type{
		"KEY_TYPE_UNSPECIFIED": types.None, "KEY_TYPE_VALUE": types.Value, "KEY_TYPE_SET": types.Set, "KEY_TYPE_MAP": types.Map,
	})
	wantNumbers(t, dynamov1.Action_value, map[string]types.Action{
		"ACTION_UNSPECIFIED": 0, "ACTION_ADD": types.Add, "ACTION_PUT": types.Put, "ACTION_REMOVE": types.Remove,
	})
	wantNumbers(t, dynamov1.ConditionKind_value, map[string]clientop.Condition{
		"CONDITION_KIND_UNSPECIFIED": clientop.Always, "CONDITION_KIND_IF_MISSING": clientop.IfMissing,
		"CONDITION_KIND_IF_EXISTS": clientop.IfExists, "CONDITION_KIND_IF_VERSION": clientop.IfVersion,
	})
	wantNumbers(t, dynamov1.NodeHealth_value, map[string]core.Status{
		"NODE_HEALTH_UNSPECIFIED": core.NoStatus, "NODE_HEALTH_ALIVE": core.Alive, "NODE_HEALTH_SUSPECTED": core.Suspected, "NODE_HEALTH_DEAD": core.Dead,
	})
}

func wantNumbers[T ~uint8](t *testing.T, api map[string]int32, node map[string]T) {
	t.Helper()
	for name, number := range api {
		if own, ok := node[name]; !ok || int32(own) != number {
			t.Errorf("%s is %d in the API and %d in the node (known: %t)", name, number, own, ok)
		}
	}
}

func TestUnknownActionsBecomeZero(t *testing.T) {
	for _, a := range []dynamov1.Action{-1, -255, dynamov1.Action(types.Expire), 257, math.MaxInt32} {
		if got := known(a, types.Remove); got != 0 {
			t.Errorf("the action %d becomes %d", a, got)
		}
	}
}
