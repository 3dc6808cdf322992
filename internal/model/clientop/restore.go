package clientop

import (
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Restore is what an OpRestore writes. It is immutable.
type Restore struct {
	Writes  []version.Write // at least one
	Encoded []byte          // the same as a sibling set, for other nodes
	// Minted is that set if a failed OpRestoreSlice has minted it. Some owners may have it, so it is written as it is.
	Minted version.Siblings
}

// NotMinted returns the actor of versions whose dots do not matter, because a node mints new ones.
func NotMinted() version.Actor {
	return version.Actor{Node: "backup", Epoch: version.Epoch{Start: 1, Seq: 1}}
}

// MaxSliceKeys limits the keys of an OpRestoreSlice and of a Slice.
const MaxSliceKeys = 8192

// RestoredKey is a key of an OpRestoreSlice.
type RestoredKey struct {
	Key    kvstore.Key
	Writes []version.Write // as in a Restore
}

// NewRestore returns the Restore that writes all live versions of a set. Their write IDs must not be zero, and differ. If their
// actor is NotMinted, new versions with these IDs are written.
func NewRestore(set version.Siblings) (*Restore, error) {
	set = version.Siblings{Clock: set.Clock, Versions: set.Live()}
	return restoreOf(set, set.AppendBinary(nil))
}

// DecodeRestore returns the Restore that another node has sent.
func DecodeRestore(encoded []byte) (*Restore, error) {
	set, rest, err := version.DecodeSiblings(encoded)
	switch {
	case err != nil:
		return nil, err
	case len(rest) > 0:
		return nil, fmt.Errorf("there are %d bytes after the siblings", len(rest))
	}
	return restoreOf(set, encoded)
}

func restoreOf(set version.Siblings, encoded []byte) (*Restore, error) {
	if len(set.Versions) < 1 || len(set.Versions)-set.CountParts() > id.MaxSiblings {
		return nil, fmt.Errorf("there are %d siblings; 1 to %d are allowed", len(set.Versions), id.MaxSiblings)
	}
	writes := make([]version.Write, len(set.Versions))
	for i := range set.Versions {
		v := &set.Versions[i]
		if !v.IsLive() {
			return nil, errors.New("a sibling has no value")
		}
		if v.WriteID.IsZero() {
			return nil, errors.New("a sibling has no write ID")
		}
		writes[i] = version.Write{ID: v.WriteID, Timestamp: v.Timestamp, Expires: v.Expires, Kind: v.Kind, Data: v.Data}
	}
	r := &Restore{Writes: writes, Encoded: encoded}
	if set.Versions[0].Dot.Actor != NotMinted() {
		r.Minted = set
	}
	return r, nil
}
