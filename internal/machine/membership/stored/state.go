package stored

import (
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The names of the records.
const (
	IdentityRecord    = "identity"
	IndexedRecord     = "indexed"
	MembersRecord     = "members"
	LayoutsRecord     = "layouts"
	StampsRecord      = "stamps"
	HeardRecord       = "stamp-heard" // exists while the node serves a disk that is not verified
	DecisionsRecord   = "decisions"
	VotesRecord       = "votes"
	LeftRecord        = "left"    // exists when the node has left the cluster
	DatacentresRecord = "sites"   // the released name
	GuardRecord       = "guard"   // exists when the cluster has had guarded keys
	VotedRecord       = "voted"   // exists when a peer has sent the number of a vote on guarded keys
	FillRecord        = "fill"    // disks of older releases have none
	SourcesRecord     = "sources" // exists while the disk is provisional
)

// ErrDamaged is wrapped by all errors about unreadable records in the store.
var ErrDamaged = errors.New("damaged membership record")

// State has the membership state from a node's store.
type State struct {
	Identity
	Indexed     Indexed
	Members     []core.Member // sorted by ID; only Load sets their datacentres
	Layouts     core.LayoutState
	Decisions   decision.State
	Votes       decision.Votes
	Left        bool
	Guard       Guard
	Fill        Fill
	Sources     []uint64           // as in core.GossipState
	Stamp       uint64             // newest disk stamp in Unix nanoseconds; 0: none
	Remembers   map[id.Node]uint64 // newest known disk stamps of other nodes, also of removed ones
	Heard       uint64             // newest disk stamp that peers may have received, if HasHeard
	HasHeard    bool
	Clock       core.VoteClock        // only Load sets it
	Voted       map[id.Node]uint64    // highest known numbers of their votes
	HomeID      string                // this node's own
	Datacentres []topology.Datacentre // the other ones of a divided cluster

	memberHomes map[id.Node]string
}

// Take decodes a record of the store into s. It returns an error if the record is damaged
// or unknown. A node does not start with such a record.
func (s *State) Take(name string, value []byte) (err error) {
	switch name {
	case IdentityRecord:
		s.Identity, err = decodeIdentity(value)
	case IndexedRecord:
		s.Indexed, err = decodeIndexed(value)
	case MembersRecord:
		s.Members, err = decodeMembers(value)
	case LayoutsRecord:
		s.Layouts, err = decodeLayouts(value)
	case StampsRecord:
		var d Stamps
		d, err = decodeStamps(value, name)
		s.Stamp, s.Remembers = d.Own, d.Peers
	case VotedRecord:
		var d Stamps
		d, err = decodeStamps(value, name)
		s.Voted = d.Peers
	case HeardRecord:
		s.Heard, err = decodeHeard(value)
		s.HasHeard = true
	case DecisionsRecord:
		s.Decisions, err = decision.DecodeState(value)
	case VotesRecord:
		s.Votes, err = decision.DecodeVotes(value)
	case DatacentresRecord:
		err = s.takeDatacentres(value)
	case GuardRecord:
		s.Guard, err = decodeGuard(value)
	case FillRecord:
		s.Fill, err = decodeFill(value)
	case SourcesRecord:
		s.Sources, err = decodeSources(value)
	case LeftRecord:
		s.Left = true
	default:
		return fmt.Errorf("the control record %q is unknown; a newer version of this program has written it, so start that version", name)
	}
	return err
}

// Load reads the state of earlier starts. It returns an error if a record is damaged, or if this
// program is too old for the cluster. The records of a cluster that the node has left are ignored.
func Load(store kvstore.Store) (*State, error) {
	s := new(State)
	if err := s.read(store, IdentityRecord, IndexedRecord); err != nil {
		return nil, err
	}
	if s.Cluster == 0 {
		// A node stores keys only after its layout is durable.
		found, err := HasData(store)
		if found {
			err = fmt.Errorf("%w: the store has keys but no record of their cluster", ErrDamaged)
		}
		return s, err
	}
	if err := s.read(store, MembersRecord, LayoutsRecord, StampsRecord, HeardRecord, DecisionsRecord); err != nil {
		return nil, err
	}
	if err := topology.CheckFormat(&s.Decisions); err != nil {
		return nil, err
	}
	var err error
	if s.Clock, err = core.LoadVoteClock(store); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	err = s.read(store, VotesRecord, LeftRecord, DatacentresRecord, GuardRecord, FillRecord, VotedRecord, SourcesRecord)
	for i := range s.Members {
		s.Members[i].HomeID = s.memberHomes[s.Members[i].ID]
	}
	return s, err
}

// read takes some records from the store. Only the members and the layouts must be there.
func (s *State) read(store kvstore.Store, names ...string) error {
	for _, name := range names {
		switch value, err := store.Get(kvstore.ControlKey(name)); {
		case err == nil:
			if err := s.Take(name, value); err != nil {
				return err
			}
		case !errors.Is(err, kvstore.ErrNotFound):
			return fmt.Errorf("read membership record %q: %w", name, err)
		case name == MembersRecord || name == LayoutsRecord:
			return fmt.Errorf("%w: the store has the record %q but not %q", ErrDamaged, IdentityRecord, name)
		}
	}
	return nil
}

// HasData reports whether the store has keys of clients.
func HasData(store kvstore.Store) (found bool, err error) {
	for _, keys := range []func(first, last ring.Position) (from, to []byte){kvstore.DataRange, kvstore.GuardedRange} {
		from, to := keys(0, ^ring.Position(0))
		_, err = store.Scan(from, to, kvstore.Limit{Keys: 1, Bytes: 1}, func(_, _ []byte) bool {
			found = true
			return false
		})
		if err != nil {
			return false, fmt.Errorf("look for keys in the store: %w", err)
		}
	}
	return found, nil
}

// WriteGuard writes GuardRecord, or removes it if there is no guard.
func WriteGuard(out *core.Out, g Guard) {
	w := kvstore.Write{Key: kvstore.ControlKey(GuardRecord), Delete: g.Guard == nil}
	if !w.Delete {
		w.Value = append(encodeNumbers(g.Renewed), g.Guard.Encoded()...)
	}
	out.Writes = append(out.Writes, w)
}

// WriteSources writes SourcesRecord, or removes it if there are no sources.
func WriteSources(out *core.Out, sources []uint64) {
	w := kvstore.Write{Key: kvstore.ControlKey(SourcesRecord), Delete: len(sources) == 0}
	if !w.Delete {
		w.Value = encodeNumbers(append([]uint64{uint64(len(sources))}, sources...)...)
	}
	out.Writes = append(out.Writes, w)
}

// Write adds a record to the current batch.
func Write(out *core.Out, name string, value []byte) {
	out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.ControlKey(name), Value: value})
}

// WriteLeft writes or removes LeftRecord.
func WriteLeft(out *core.Out, left bool) {
	out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.ControlKey(LeftRecord), Value: []byte{formatVersion}, Delete: !left})
}
