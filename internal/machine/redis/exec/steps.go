package exec

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// stepOf returns the step that changes a key of database 100 as key.write changes a value, whatever the key has. The write has
// valid arguments, and e is its expiry.
func stepOf(w syntax.Write, e syntax.Expiry, now int64) (s types.Step) {
	switch w.Kind {
	case syntax.Store, syntax.StoreIfMissing, syntax.StoreEach:
		s = storeStep(w.Value(), w.SetOptions)
	case syntax.DeleteEach:
		s = types.Step{Kind: types.StepDelete}
	case syntax.GetAndDelete:
		s = types.Step{Kind: types.StepDelete, If: types.IfNoSetOrMap}
	case syntax.GetAndExpire:
		s = types.Step{Update: types.ExpireUpdate(), If: types.IfNoSetOrMap}
		if e.At == 0 { // the option PERSIST
			s.If |= types.IfTTL
		}
	case syntax.Expire:
		s = types.Step{Update: types.ExpireUpdate(), If: w.Only}
	case syntax.Persist:
		s = types.Step{Update: types.ExpireUpdate(), If: types.IfTTL}
	case syntax.PutFieldIfMissing:
		s = types.Step{Update: new(w.Update()), If: types.IfNoField}
	case syntax.Add, syntax.PutMembers, syntax.RemoveMembers, syntax.PutFields, syntax.PutFieldsOK, syntax.RemoveFields, syntax.AddToField:
		s = types.Step{Update: new(w.Update())}
	}
	if e.IsPast(now) {
		s = types.Step{Kind: types.StepDelete, If: s.If}
	}
	s.Expires = e.At
	return s
}

func storeStep(value []byte, o syntax.SetOptions) types.Step {
	s := types.Step{Kind: types.StepPut, Value: value}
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
	return s
}
