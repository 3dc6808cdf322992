package wire

import (
	"fmt"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// encodeRemoval encodes a message of a removal round.
func encodeRemoval(out *dynamov1.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.Track:
		out.Message = &dynamov1.Envelope_Track{Track: &dynamov1.Track{
			Round: m.Round, Members: m.Members, Kind: uint32(m.Kind), FilterBytes: uint32(m.FilterBytes), Collect: m.Collect, Cutoff: m.Cutoff,
		}}
	case *core.Tracked:
		out.Message = &dynamov1.Envelope_Tracked{Tracked: &dynamov1.Tracked{Serial: m.Serial, Empty: m.Empty, Changed: m.Changed}}
	case *core.Confirm:
		out.Message = &dynamov1.Envelope_Confirm{Confirm: &dynamov1.Confirm{Round: m.Round, Members: m.Members, Keys: keyDigests(m.Keys)}}
	case *core.Confirmed:
		out.Message = &dynamov1.Envelope_Confirmed{Confirmed: &dynamov1.Confirmed{Except: m.Except}}
	case *core.Forget:
		out.Message = &dynamov1.Envelope_Forget{Forget: &dynamov1.Forget{Round: m.Round, Members: m.Members, Keys: keyDigests(m.Keys)}}
	case *core.Forgotten:
		out.Message = &dynamov1.Envelope_Forgotten{Forgotten: &dynamov1.Forgotten{Except: m.Except}}
	}
}

func track(in *dynamov1.Track) (core.Message, error) {
	if in.Kind >= uint32(core.RoundKinds) {
		return nil, fmt.Errorf("a round has the unknown kind %d", in.Kind)
	}
	if in.FilterBytes < 1 || in.FilterBytes > core.MaxFilterBytes {
		return nil, fmt.Errorf("a round has filters of %d bytes; they must have 1 to %d", in.FilterBytes, core.MaxFilterBytes)
	}
	return &core.Track{
		Round: in.Round, Members: in.Members, Kind: core.RoundKind(in.Kind), FilterBytes: int(in.FilterBytes), Collect: in.Collect, Cutoff: in.Cutoff,
	}, nil
}

func tracked(in *dynamov1.Tracked) (core.Message, error) {
	if len(in.Changed) > core.MaxFilterBytes {
		return nil, fmt.Errorf("a filter has %d bytes; at most %d are allowed", len(in.Changed), core.MaxFilterBytes)
	}
	return &core.Tracked{Serial: in.Serial, Empty: in.Empty, Changed: append([]byte(nil), in.Changed...)}, nil
}

func confirm(in *dynamov1.Confirm) (core.Message, error) {
	keys, err := keyDigestsOf(in.Keys)
	return &core.Confirm{Round: in.Round, Members: in.Members, Keys: keys}, err
}

func confirmed(in *dynamov1.Confirmed) (core.Message, error) {
	return &core.Confirmed{Except: in.Except}, checkExcept(in.Except)
}

func forget(in *dynamov1.Forget) (core.Message, error) {
	keys, err := keyDigestsOf(in.Keys)
	return &core.Forget{Round: in.Round, Members: in.Members, Keys: keys}, err
}

func forgotten(in *dynamov1.Forgotten) (core.Message, error) {
	return &core.Forgotten{Except: in.Except}, checkExcept(in.Except)
}

func keyDigestsOf(in []*dynamov1.KeyDigest) ([]core.KeyDigest, error) {
	if len(in) < 1 || len(in) > core.MaxRemovalKeys {
		return nil, fmt.Errorf("a round has %d keys; it must have 1 to %d", len(in), core.MaxRemovalKeys)
	}
	return each(in, func(n int, k *dynamov1.KeyDigest) (core.KeyDigest, error) {
		key, err := kvstore.ParseKey(k.Key)
		if err != nil {
			err = fmt.Errorf("key %d of %d: %w", n, len(in), err)
		}
		return core.KeyDigest{Key: key, Digest: k.Digest}, err
	})
}

// checkExcept checks the indexes of keys that an answer excludes.
func checkExcept(except []uint32) error {
	for i, n := range except {
		switch {
		case n >= core.MaxRemovalKeys:
			return fmt.Errorf("the index of a key is %d; a round has at most %d keys", n, core.MaxRemovalKeys)
		case i > 0 && except[i-1] >= n:
			return fmt.Errorf("the index %d of a key follows %d; indexes must ascend", n, except[i-1])
		}
	}
	return nil
}
