package syntax

import "github.com/dynamo-kv/dynamo/internal/model/types"

// changeEach returns the changes that do the same with each of some members or fields.
func changeEach(a types.Action, names [][]byte) []types.Change {
	changes := make([]types.Change, len(names))
	for i, name := range names {
		changes[i] = types.Change{Action: a, Field: name}
	}
	return changes
}

// putPairs returns the changes that set fields. The arguments are names and values in turns.
func putPairs(args [][]byte) []types.Change {
	changes := make([]types.Change, len(args)/2)
	for i := range changes {
		changes[i] = types.Change{Action: types.Put, Field: args[2*i], Value: args[2*i+1]}
	}
	return changes
}
