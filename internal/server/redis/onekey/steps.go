package onekey

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

// stepFunc returns the step that changes a key of database 0 as the command's handler changes a value, whatever the key has.
// writes is false if the command never writes with these arguments; the handler reports what is wrong with them. args begin
// after the key.
type stepFunc func(args [][]byte, now int64) (s types.Step, writes bool)

// stepFuncOf returns the stepFunc of a command, or nil if it cannot write in database 0.
func stepFuncOf(name string) stepFunc {
	switch name {
	case "set":
		return setStep
	case "setnx":
		return putStep(types.IfMissing)
	case "getset":
		return putStep(types.IfNoSetOrMap)
	case "mset":
		return putStep(0)
	case "setex":
		return setWithTTLStep(syntax.Seconds)
	case "psetex":
		return setWithTTLStep(syntax.Milliseconds)
	case "del", "unlink":
		return fixedStep(types.Step{Kind: types.StepDelete})
	case "getdel":
		return fixedStep(types.Step{Kind: types.StepDelete, If: types.IfNoSetOrMap})
	case "expire":
		return expireStep(syntax.Seconds)
	case "pexpire":
		return expireStep(syntax.Milliseconds)
	case "expireat":
		return expireStep(syntax.UnixSeconds)
	case "pexpireat":
		return expireStep(syntax.UnixMilliseconds)
	case "persist":
		return fixedStep(types.Step{Update: types.ExpireUpdate(), If: types.IfTTL})
	case "getex":
		return getexStep
	case "incr":
		return fixedStep(addition(types.Value, nil, 1))
	case "decr":
		return fixedStep(addition(types.Value, nil, -1))
	case "incrby":
		return addStep(1)
	case "decrby":
		return addStep(-1)
	case "hincrby":
		return hincrbyStep
	case "sadd":
		return namesStep(types.Set, types.Put)
	case "srem":
		return namesStep(types.Set, types.Remove)
	case "hdel":
		return namesStep(types.Map, types.Remove)
	case "hset", "hmset":
		return pairsStep(0)
	case "hsetnx":
		return pairsStep(types.IfNoField)
	}
	return nil
}

func fixedStep(s types.Step) stepFunc {
	return func([][]byte, int64) (types.Step, bool) { return s, true }
}

// expiring returns a step with an expiry. If that is past, the step becomes a delete.
func expiring(s types.Step, e syntax.Expiry, now int64) types.Step {
	if e.IsPast(now) {
		s = types.Step{Kind: types.StepDelete, If: s.If}
	}
	s.Expires = e.At
	return s
}

func setStep(args [][]byte, now int64) (types.Step, bool) {
	o, line := syntax.ParseSet(args[1:], now)
	s := types.Step{Kind: types.StepPut, Value: args[0]}
	if o.KeepTTL {
		s.Kind = types.StepPutKeepTTL
	}
	if o.NX {
		s.If |= types.IfMissing
	}
	if o.XX {
		s.If |= types.IfExists
	}
	if o.Get {
		s.If |= types.IfNoSetOrMap
	}
	return expiring(s, o.Expiry, now), line == ""
}

// putStep writes the last argument.
func putStep(only types.Condition) stepFunc {
	return func(args [][]byte, _ int64) (types.Step, bool) {
		return types.Step{Kind: types.StepPut, If: only, Value: args[len(args)-1]}, true
	}
}

func setWithTTLStep(u syntax.Unit) stepFunc {
	return func(args [][]byte, now int64) (types.Step, bool) {
		expires, line := syntax.ParseExpiry(args[0], u, "", now)
		return types.Step{Kind: types.StepPut, Value: args[1], Expires: expires.At}, line == ""
	}
}

func expireStep(u syntax.Unit) stepFunc {
	return func(args [][]byte, now int64) (types.Step, bool) {
		only, badOption := syntax.ParseConditions(args[1:])
		expires, badTime := syntax.ParseAnyExpiry(args[0], u, "", now)
		return expiring(types.Step{Update: types.ExpireUpdate(), If: only}, expires, now), badOption == "" && badTime == ""
	}
}

func getexStep(args [][]byte, now int64) (types.Step, bool) {
	expires, line := syntax.ParseGetEx(args, now)
	s := types.Step{Update: types.ExpireUpdate(), If: types.IfNoSetOrMap}
	if expires.At == 0 {
		s.If |= types.IfTTL
	}
	return expiring(s, expires, now), line == "" && expires.Given
}

func addition(typ types.Type, field []byte, n int64) types.Step {
	return types.Step{Update: &types.Update{Type: typ, Changes: []types.Change{{Action: types.Add, Field: field, Number: n}}}}
}

func addStep(sign int64) stepFunc {
	return func(args [][]byte, _ int64) (types.Step, bool) {
		n, isNumber := types.Number(args[0])
		overflows := n == math.MinInt64 && sign < 0
		return addition(types.Value, nil, sign*n), isNumber && !overflows
	}
}

func hincrbyStep(args [][]byte, _ int64) (types.Step, bool) {
	n, isNumber := types.Number(args[1])
	return addition(types.Map, args[0], n), isNumber
}

func namesStep(typ types.Type, a types.Action) stepFunc {
	return func(args [][]byte, _ int64) (types.Step, bool) {
		return types.Step{Update: &types.Update{Type: typ, Changes: syntax.ChangeEach(a, args)}}, true
	}
}

func pairsStep(only types.Condition) stepFunc {
	return func(args [][]byte, _ int64) (types.Step, bool) {
		return types.Step{Update: &types.Update{Type: types.Map, Changes: syntax.PutPairs(args)}, If: only}, len(args)%2 == 0
	}
}
