package stored

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const formatVersion = 1

// usualMemberBytes is about the encoded size of a member.
const usualMemberBytes = 64

// Identity is the record of the node's cluster and incarnation.
type Identity struct {
	Cluster     uint64 // 0: the node has joined none yet
	Incarnation uint64 // highest incarnation that the node has used
}

// EncodeIdentity encodes IdentityRecord.
func EncodeIdentity(i Identity) []byte { return encodeNumbers(i.Cluster, i.Incarnation) }

func decodeIdentity(b []byte) (Identity, error) {
	d := newDecoder(b, IdentityRecord)
	i := Identity{Cluster: d.Uvarint(math.MaxUint64), Incarnation: d.Uvarint(math.MaxUint64)}
	return i, d.end()
}

// Indexed is the record about the index of records that need attention. Each program that keeps the index
// writes it together with the identity. So if their incarnations differ, an older program has used the disk,
// and has changed records without the index.
type Indexed struct {
	Base   uint64 // as core.View.Indexed
	Latest uint64 // the incarnation in the identity record
}

// Begin returns the record of a start. before is the incarnation in the identity record, which the start
// raises by one.
func (i Indexed) Begin(before uint64) Indexed {
	if i.Latest != before || i.Base == 0 {
		i.Base = before + 1
	}
	return i
}

// EncodeIndexed encodes IndexedRecord.
func EncodeIndexed(i Indexed) []byte { return encodeNumbers(i.Base, i.Latest) }

func decodeIndexed(b []byte) (Indexed, error) {
	d := newDecoder(b, IndexedRecord)
	i := Indexed{Base: d.Uvarint(math.MaxUint64), Latest: d.Uvarint(math.MaxUint64)}
	return i, d.end()
}

// EncodeMembers encodes the members without the fields that a restart does not need:
// heartbeat, stamp and synced.
func EncodeMembers(members []core.Member) []byte {
	b := slices.Grow(encodeNumbers(uint64(len(members))), len(members)*usualMemberBytes)
	for _, m := range members {
		b = appendString(b, string(m.ID))
		b = appendString(b, m.Addr)
		b = appendString(b, m.Zone)
		b = appendString(b, m.Datacentre)
		b = binary.AppendUvarint(b, uint64(m.Weight))
		b = binary.AppendUvarint(b, m.Instance)
		b = binary.AppendUvarint(b, m.Start)
		b = binary.AppendUvarint(b, m.Incarnation)
		b = append(b, byte(m.State))
	}
	return b
}

func appendString(b []byte, s string) []byte {
	b = binary.AppendUvarint(b, uint64(len(s)))
	return append(b, s...)
}

// decodeMembers returns valid records that are sorted by ID.
func decodeMembers(b []byte) ([]core.Member, error) {
	d := newDecoder(b, MembersRecord)
	count := d.Uvarint(id.MaxMembers)
	var members []core.Member
	for range count {
		m := core.Member{
			ID:          id.Node(d.Bytes(id.MaxNodeBytes)),
			Addr:        string(d.Bytes(roster.MaxAddrBytes)),
			Zone:        string(d.Bytes(roster.MaxNameBytes)),
			Datacentre:  string(d.Bytes(roster.MaxNameBytes)),
			Weight:      uint32(d.Uvarint(math.MaxUint32)),
			Instance:    d.Uvarint(math.MaxUint64),
			Start:       d.Uvarint(math.MaxUint64),
			Incarnation: d.Uvarint(math.MaxUint64),
			State:       core.State(d.Byte("state")),
		}
		if d.Err() != nil {
			break
		}
		if err := roster.Check(m); err != nil {
			d.Check(err)
			break
		}
		if n := len(members); n > 0 && members[n-1].ID >= m.ID {
			d.Failf("member %s must not follow %s", m.ID, members[n-1].ID)
			break
		}
		members = append(members, m)
	}
	if err := d.end(); err != nil {
		return nil, err
	}
	return members, nil
}

// EncodeLayouts encodes LayoutsRecord.
func EncodeLayouts(l core.LayoutState) []byte {
	b := []byte{formatVersion, byte(l.Phase), byte(len(l.Live))}
	for _, layout := range l.Live {
		b = appendString(b, string(layout.AppendBinary(nil)))
	}
	return b
}

// decodeLayouts returns a state for which topology.CheckLayouts has returned no error.
func decodeLayouts(b []byte) (core.LayoutState, error) {
	d := newDecoder(b, LayoutsRecord)
	l := core.LayoutState{Phase: core.Phase(d.Byte("phase"))}
	for range d.Byte("number of layouts") {
		encoded := d.Bytes(uint64(len(b)))
		if d.Err() != nil {
			break
		}
		layout, err := ring.DecodeLayout(encoded)
		if err != nil {
			d.Check(err)
			break
		}
		l.Live = append(l.Live, layout)
	}
	if err := d.end(); err != nil {
		return core.LayoutState{}, err
	}
	if err := topology.CheckLayouts(l); err != nil {
		return core.LayoutState{}, fmt.Errorf("%w %q: %w", ErrDamaged, LayoutsRecord, err)
	}
	return l, nil
}

// encodeNumbers returns a record that begins with some numbers.
func encodeNumbers(numbers ...uint64) []byte {
	b := []byte{formatVersion}
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// Stamps has this node's disk stamp and those that it remembers of its peers.
type Stamps struct {
	Own   uint64
	Peers map[id.Node]uint64
}

// EncodeStamps encodes StampsRecord, or VotedRecord without Own. The peers are sorted by ID.
func EncodeStamps(s Stamps) []byte {
	b := encodeNumbers(s.Own, uint64(len(s.Peers)))
	for _, n := range slices.Sorted(maps.Keys(s.Peers)) {
		b = binary.AppendUvarint(appendString(b, string(n)), s.Peers[n])
	}
	return b
}

func decodeStamps(b []byte, record string) (Stamps, error) {
	d := newDecoder(b, record)
	s := Stamps{Own: d.Uvarint(math.MaxUint64), Peers: map[id.Node]uint64{}}
	var last id.Node
	for i := range d.Uvarint(id.MaxMembers) {
		n, stamp := id.Node(d.Bytes(id.MaxNodeBytes)), d.Uvarint(math.MaxUint64)
		if i > 0 && last >= n {
			d.Failf("member %q must not follow %q", n, last)
		}
		if d.Err() != nil {
			return Stamps{}, d.end()
		}
		s.Peers[n], last = stamp, n
	}
	return s, d.end()
}

// Guard is the record about guarded keys.
type Guard struct {
	Guard   *decision.Guard // the newest one that the node knows, or nil
	Renewed uint64          // as in core.Member
}

func decodeGuard(b []byte) (g Guard, err error) {
	d := newDecoder(b, GuardRecord)
	g.Renewed = d.Uvarint(math.MaxUint64)
	g.Guard, err = decision.DecodeGuard(d.Take(uint64(d.Len()), "guard"))
	d.Check(err)
	return g, d.end()
}

// Fill is the record about what the disk lacks.
type Fill struct {
	Joined   bool   // as in core.View
	Filling  bool   // partitions are not filled
	Compared uint64 // as in core.Member, or 0
	// LostHints is as in core.Member. It is stored only if it is not 0.
	LostHints uint64
}

// The flags of a stored Fill.
const (
	fillJoined = 1 << iota
	fillFilling
	fillLostHints
)

// EncodeFill encodes FillRecord.
func EncodeFill(f Fill) []byte {
	flags := uint64(0)
	if f.Joined {
		flags |= fillJoined
	}
	if f.Filling {
		flags |= fillFilling
	}
	if f.LostHints != 0 {
		return encodeNumbers(flags|fillLostHints, f.Compared, f.LostHints)
	}
	return encodeNumbers(flags, f.Compared)
}

func decodeFill(b []byte) (Fill, error) {
	d := newDecoder(b, FillRecord)
	flags := d.Uvarint(fillJoined | fillFilling | fillLostHints)
	f := Fill{Joined: flags&fillJoined != 0, Filling: flags&fillFilling != 0, Compared: d.Uvarint(math.MaxUint64)}
	if flags&fillLostHints != 0 {
		f.LostHints = d.Uvarint(math.MaxUint64)
	}
	return f, d.end()
}

// EncodeHeard encodes HeardRecord.
func EncodeHeard(stamp uint64) []byte { return encodeNumbers(stamp) }

func decodeHeard(b []byte) (uint64, error) {
	d := newDecoder(b, HeardRecord)
	stamp := d.Uvarint(math.MaxUint64)
	return stamp, d.end()
}

func decodeSources(b []byte) (sources []uint64, err error) {
	d := newDecoder(b, SourcesRecord)
	for range d.Uvarint(core.MaxSources) {
		sources = append(sources, d.Uvarint(math.MaxUint64))
	}
	return sources, d.end()
}

// EncodeDatacentres encodes this node's datacentre, the other ones, and the peers that belong to one.
func EncodeDatacentres(own string, others []topology.Datacentre, peers []*roster.Peer) []byte {
	b := appendString([]byte{formatVersion}, own)
	b = binary.AppendUvarint(b, uint64(len(others)))
	for i := range others {
		s := &others[i]
		b = appendString(b, s.ID)
		b = appendString(b, string(EncodeLayouts(s.Layouts)))
		b = appendString(b, string(s.Decisions.AppendBinary(nil)))
	}
	peers = slices.DeleteFunc(slices.Clone(peers), func(p *roster.Peer) bool { return p.Record.HomeID == "" })
	b = binary.AppendUvarint(b, uint64(len(peers)))
	for _, p := range peers {
		b = appendString(appendString(b, string(p.Record.ID)), p.Record.HomeID)
	}
	return b
}

// takeDatacentres decodes DatacentresRecord into s.
func (s *State) takeDatacentres(b []byte) error {
	d := newDecoder(b, DatacentresRecord)
	s.HomeID, s.Datacentres, s.memberHomes = string(d.Bytes(roster.MaxNameBytes)), nil, map[id.Node]string{}
	for range d.Uvarint(decision.MaxDatacentres) {
		o := topology.Datacentre{ID: string(d.Bytes(roster.MaxNameBytes))}
		layouts, decided := d.Bytes(uint64(len(b))), d.Bytes(uint64(len(b)))
		if d.Err() != nil {
			break
		}
		var err error
		if o.Layouts, err = decodeLayouts(layouts); err == nil {
			o.Decisions, err = decision.DecodeState(decided)
		}
		if err != nil {
			d.Failf("site %q: %w", o.ID, err)
			break
		}
		s.Datacentres = append(s.Datacentres, o)
	}
	for range d.Uvarint(id.MaxMembers) {
		node, name := id.Node(d.Bytes(id.MaxNodeBytes)), string(d.Bytes(roster.MaxNameBytes))
		if d.Err() != nil {
			break
		}
		s.memberHomes[node] = name
	}
	return d.end()
}

// decoder reads the parts of a record.
type decoder struct {
	decode.Reader
	record string
}

// newDecoder returns a decoder that has read the format version.
func newDecoder(b []byte, record string) *decoder {
	d := &decoder{decode.NewReader(b), record}
	if v := d.Byte("format version"); v != formatVersion {
		d.Failf("format version is %d; this program reads only %d", v, formatVersion)
	}
	return d
}

// end returns the first error as an ErrDamaged, or nil. No bytes may be left.
func (d *decoder) end() error {
	if err := d.End(); err != nil {
		return fmt.Errorf("%w %q: %w", ErrDamaged, d.record, err)
	}
	return nil
}
