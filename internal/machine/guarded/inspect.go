package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Inspect returns the content of a guarded key's record, for tools.
func Inspect(value []byte) (promised, accepted core.Ballot, v clientop.GuardedValue, err error) {
	r, err := keystate.DecodeRecord(value)
	if err != nil {
		return 0, 0, v, err
	}
	s, err := keystate.DecodeState(r.State)
	return r.Promised, r.Accepted, s.Value, err
}

// Wins calls f with each successful write whose outcome is in an encoded state, for the simulator.
func Wins(encoded []byte, f func(start, serial, version uint64)) {
	s, _ := keystate.DecodeState(encoded)
	s.EachWin(f)
}

// CheckTenure returns an error if the record at a kvstore.TenureKey cannot be read.
func CheckTenure(value []byte) error {
	_, err := keystate.DecodeTenure(value)
	return err
}

// IndexOf returns the hash of a stored record and its entry in the due index or nil, for the simulator.
func IndexOf(p ring.Partition, key kvstore.GuardedKey, value []byte) (hash merkle.Hash, entry []byte) {
	r, _ := keystate.DecodeRecord(value)
	x := r.Index()
	return x.Hash(key), x.Due.Entry(p, key)
}
