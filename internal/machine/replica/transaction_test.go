package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func transactionScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "expired-since-read", Bug: "ignore-expected", Run: expiredSinceRead},
		{Name: "expire-between-steps", Bug: "expire-between-steps", Run: expireBetweenSteps},
		{Name: "skip-unforeseen", Bug: "skip-unforeseen", Run: skipUnforeseen},
		{Name: "step-of-second-type", Bug: "step-of-second-type", Run: stepOfSecondType},
	}
}

func TestTransactionScenarios(t *testing.T) { coretest.RunScenarios(t, transactionScenarios()) }

// transact executes a transaction, and says how its code differs from want.
func (o *owner) transact(want contract.Code, expected []byte, steps ...types.Step) string {
	defer o.commit()
	u := &types.Update{Transaction: &types.Transaction{Steps: steps, Expected: expected}}
	if got := o.try(core.LocalWrite{Update: u}).Code; got != want {
		return fmt.Sprintf("the transaction ends with %v, want %v. ", got, want)
	}
	return ""
}

func stepFor(typ types.Type, a types.Action, field string) types.Step {
	return types.Step{Update: &types.Update{Type: typ, Changes: []types.Change{{Action: a, Field: []byte(field), Number: 1}}}}
}

// A rate limiter reads 5, so its script sets no TTL. The counter expires before the increment arrives.
func expiredSinceRead(t *testing.T) string {
	a, _ := twoOwners(t)
	a.set("5", 100)
	read := types.SnapshotOf(a.read(), 99)
	a.wall = 100
	return a.transact(contract.CodeConditionFailed, read.Digest(), stepFor(types.Value, types.Add, "")) + a.differs(200, "")
}

// The TTL of SET has passed by the owner's clock when it executes the INCR of the same transaction.
func expireBetweenSteps(t *testing.T) string {
	a, _ := twoOwners(t)
	a.wall = 100
	set := types.Step{Kind: types.StepPut, Value: []byte("5"), Expires: 99}
	return a.transact(contract.CodeOK, nil, set, stepFor(types.Value, types.Add, "")) + a.differs(200, "")
}

// A transaction arrives after the end of its TTL, and the owner executes the next write at the same instant.
func TestLateTransactionLeavesExpiredKey(t *testing.T) {
	late, add := types.Step{Update: types.ExpireUpdate(), Expires: 90}, stepFor(types.Set, types.Put, "old")
	for _, steps := range [][]types.Step{{add, late}, {add, late, add}, {{Kind: types.StepPut, Value: []byte("5"), Expires: 90}}} {
		a, _ := twoOwners(t)
		a.wall = 99 // the write advances it to 100
		failure := a.transact(contract.CodeOK, nil, steps...) + a.differs(100, "")
		a.wall = 99
		failure += a.transact(contract.CodeOK, nil, stepFor(types.Set, types.Put, "new"), types.Step{Update: types.ExpireUpdate(), Expires: 500})
		if failure += a.differs(200, "new until 500"); failure != "" {
			t.Errorf("%d steps: %s", len(steps), failure)
		}
	}
}

// A map hides a concurrent set. HDEL of its last field uncovers the set, so HSET fails, although the snapshot shows a map.
func skipUnforeseen(t *testing.T) string {
	a, b := twoOwners(t)
	b.sadd("member")
	a.wall = 10
	a.change(types.Map, types.Change{Action: types.Put, Field: []byte("old")})
	a.exchange(b)
	return a.transact(contract.CodeWrongType, nil, stepFor(types.Map, types.Remove, "old"), stepFor(types.Map, types.Put, "new")) + a.differs(20, "old")
}

// stepOfSecondType: the key is a set and a map, and a transaction changes both. Its snapshot can show only one.
func stepOfSecondType(t *testing.T) string {
	a, b := twoOwners(t)
	b.sadd("member")
	a.wall = 10
	a.change(types.Map, types.Change{Action: types.Put, Field: []byte("old")})
	a.exchange(b)
	return a.transact(contract.CodeWrongType, nil, stepFor(types.Map, types.Put, "new"), stepFor(types.Set, types.Put, "other")) + a.differs(20, "old")
}

// B has extended a set that looks expired to A. DEL removes it there, and GETDEL, which is for values, does not.
func TestTransactionDeletesHiddenContent(t *testing.T) {
	for condition, want := range map[types.Condition]string{0: "", types.IfNoSetOrMap: "member until 500"} {
		a, b := twoOwners(t)
		failure := a.transact(contract.CodeOK, nil, stepFor(types.Set, types.Put, "member"), types.Step{Update: types.ExpireUpdate(), Expires: 100})
		a.exchange(b)
		b.expire(500)
		a.wall = 200
		failure += a.transact(contract.CodeOK, nil, types.Step{Kind: types.StepDelete, If: condition})
		a.exchange(b)
		if failure += a.differs(300, want); failure != "" {
			t.Error(failure)
		}
	}
}

func TestIncrementsOfTransactionsMerge(t *testing.T) {
	a, b := twoOwners(t)
	steps := append(slices.Repeat([]types.Step{stepFor(types.Value, types.Add, "")}, 3), types.Step{Update: types.ExpireUpdate(), Expires: 100})
	failure := a.transact(contract.CodeOK, nil, steps...) + b.transact(contract.CodeOK, nil, steps...)
	a.exchange(b)
	if failure += a.differs(50, "6 until 100"); failure != "" {
		t.Error(failure)
	}
}
