package wire

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// removal encodes a message of a removal round.
func (c *Encoder) removal(out *peerpb.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.Track:
		out.Message = &peerpb.Envelope_Track{Track: &peerpb.Track{
			Round: m.Round, Members: m.Members, Kind: uint32(m.Kind), FilterBytes: uint32(m.FilterBytes), Collect: m.Collect, Silent: namesOf(m.Silent),
		}}
	case *core.Tracked:
		out.Message = &peerpb.Envelope_Tracked{Tracked: &peerpb.Tracked{
			Serial: m.Serial, Empty: m.Empty, Changed: m.Changed, Quiet: int64(m.Quiet), Epochs: m.Epochs,
		}}
	case *core.Confirm:
		out.Message = &peerpb.Envelope_Confirm{Confirm: &peerpb.Confirm{
			Round: m.Round, Members: m.Members, Keys: c.keyDigests(m.Keys), DiscardHints: m.DiscardHints,
		}}
	case *core.Confirmed:
		out.Message = &peerpb.Envelope_Confirmed{Confirmed: &peerpb.Confirmed{Except: m.Except}}
	case *core.Forget:
		out.Message = &peerpb.Envelope_Forget{Forget: &peerpb.Forget{Round: m.Round, Members: m.Members, Keys: c.keyDigests(m.Keys)}}
	case *core.Forgotten:
		out.Message = &peerpb.Envelope_Forgotten{Forgotten: &peerpb.Forgotten{Except: m.Except}}
	case *core.Poll:
		out.Message = &peerpb.Envelope_Poll{Poll: &peerpb.Poll{Members: m.Members, Silent: namesOf(m.Silent), Keys: c.keyDigests(m.Keys)}}
	case *core.Polled:
		out.Message = &peerpb.Envelope_Polled{Polled: &peerpb.Polled{Copies: c.items(m.Copies), Except: m.Except, Wall: m.Wall, Quiet: int64(m.Quiet)}}
	case *core.Trim:
		out.Message = &peerpb.Envelope_Trim{Trim: &peerpb.Trim{Members: m.Members, Keys: c.keyDigests(m.Keys)}}
	}
}

func track(in *peerpb.Track) (core.Message, error) {
	if in.Kind >= uint32(core.RoundKinds) {
		return nil, fmt.Errorf("a round has the unknown kind %d", in.Kind)
	}
	if in.FilterBytes < 1 || in.FilterBytes > core.MaxFilterBytes {
		return nil, fmt.Errorf("a round has filters of %d bytes; they must have 1 to %d", in.FilterBytes, core.MaxFilterBytes)
	}
	silent, err := silentOf(in.Silent)
	return &core.Track{
		Round: in.Round, Members: in.Members, Kind: core.RoundKind(in.Kind), FilterBytes: int(in.FilterBytes), Collect: in.Collect, Silent: silent,
	}, err
}

func tracked(in *peerpb.Tracked) (core.Message, error) {
	if len(in.Changed) > core.MaxFilterBytes {
		return nil, fmt.Errorf("a filter has %d bytes; at most %d are allowed", len(in.Changed), core.MaxFilterBytes)
	}
	return &core.Tracked{
		Serial: in.Serial, Empty: in.Empty, Changed: append([]byte(nil), in.Changed...), Quiet: time.Duration(in.Quiet), Epochs: in.Epochs,
	}, nil
}

func confirm(in *peerpb.Confirm) (core.Message, error) {
	keys, err := keyDigestsOf(in.Keys)
	return &core.Confirm{Round: in.Round, Members: in.Members, Keys: keys, DiscardHints: in.DiscardHints}, err
}

func confirmed(in *peerpb.Confirmed) (core.Message, error) {
	return &core.Confirmed{Except: in.Except}, checkExcept(in.Except)
}

func forget(in *peerpb.Forget) (core.Message, error) {
	keys, err := keyDigestsOf(in.Keys)
	return &core.Forget{Round: in.Round, Members: in.Members, Keys: keys}, err
}

func forgotten(in *peerpb.Forgotten) (core.Message, error) {
	return &core.Forgotten{Except: in.Except}, checkExcept(in.Except)
}

func poll(in *peerpb.Poll) (core.Message, error) {
	keys, keysErr := keyDigestsOf(in.Keys)
	silent, silentErr := silentOf(in.Silent)
	return &core.Poll{Members: in.Members, Silent: silent, Keys: keys}, cmp.Or(keysErr, silentErr)
}

func polled(in *peerpb.Polled) (core.Message, error) {
	copies, err := items(in.Copies)
	return &core.Polled{Copies: copies, Except: in.Except, Wall: in.Wall, Quiet: time.Duration(in.Quiet)}, cmp.Or(err, checkExcept(in.Except))
}

func trim(in *peerpb.Trim) (core.Message, error) {
	keys, err := keyDigestsOf(in.Keys)
	return &core.Trim{Members: in.Members, Keys: keys}, err
}

func namesOf(nodes []id.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, string(n))
	}
	return names
}

func silentOf(names []string) ([]id.Node, error) {
	if len(names) > id.MaxMembers {
		return nil, fmt.Errorf("a round has %d silent members; at most %d are allowed", len(names), id.MaxMembers)
	}
	return each(names, func(_ int, name string) (id.Node, error) { return id.Node(strings.Clone(name)), nil })
}

func keyDigestsOf(in []*peerpb.KeyDigest) ([]core.KeyDigest, error) {
	if len(in) < 1 || len(in) > core.MaxRemovalKeys {
		return nil, fmt.Errorf("a round has %d keys; it must have 1 to %d", len(in), core.MaxRemovalKeys)
	}
	return each(in, func(n int, k *peerpb.KeyDigest) (core.KeyDigest, error) {
		key, err := kvstore.ParseKey(k.Key)
		out := core.KeyDigest{Key: key, Digest: k.Digest}
		if err == nil && len(k.Clock) > 0 {
			out.Clock, err = clock(k.Clock)
		}
		if err != nil {
			err = fmt.Errorf("key %d of %d: %w", n, len(in), err)
		}
		return out, err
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
