package decision

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The encoding of a State, in messages and on disk. It begins with formatVersion. Numbers
// are unsigned varints, and lists and strings follow their length. The Format is only there if it is
// not 0, the datacentres only if there is a home, and the removed datacentres only if there are any. So nodes that do not know
// them can read all other states.
const formatVersion = 1

// guardedVersion begins a State with a Guard, which follows at once.
const guardedVersion = 2

// fallbacksVersion begins a State that has ever limited fallbacks. The limit follows, and then one of the other versions.
const fallbacksVersion = 3

// drainVersion begins a State with a Drain. Its number follows, and then one of the other versions.
const drainVersion = 4

// lineVersion begins a State whose Line is not empty. The line follows, and then one of the other versions.
const lineVersion = 5

// database0Version begins a State whose Database0 is decided. That follows, and then one of the other versions.
const database0Version = 6

const (
	// MaxDatacentres is the number of datacentres that a datacentre can divide off, and of removed ones that are remembered.
	MaxDatacentres = 64
	// maxNameBytes limits the name or ID of a datacentre, as in member records.
	maxNameBytes = 64
)

// ErrInvalid is wrapped by all errors of the decoders.
var ErrInvalid = errors.New("invalid decisions")

// AppendBinary appends the encoded state to b.
func (s *State) AppendBinary(b []byte) []byte {
	if d := s.Database0; d.IsDecided() {
		b = appendBool(appendNumbers(append(b, database0Version), d.Number, uint64(d.Meaning)), d.Explicit)
	}
	if len(s.Line) > 0 {
		b = s.Line.AppendBinary(append(b, lineVersion))
	}
	if s.Drain != 0 {
		b = appendNumbers(append(b, drainVersion), s.Drain)
	}
	if s.Fallbacks.EverLimited {
		b = appendNumbers(append(b, fallbacksVersion), s.Fallbacks.Limit)
	}
	if s.Guard != nil {
		b = append(append(b, guardedVersion), s.Guard.encoded...)
	}
	b = append(b, formatVersion)
	b = binary.AppendUvarint(b, s.Number)
	b = appendList(b, s.Voters, appendDisk)
	b = appendList(b, s.Leaving, func(b []byte, l Leaving) []byte { return appendString(appendDisk(b, l.Disk), string(l.Replacement)) })
	b = appendList(b, s.Removed, func(b []byte, r Removal) []byte {
		return binary.AppendUvarint(appendBool(appendDisk(b, r.Disk), r.Forced), r.Until)
	})
	b = appendNumbers(b, s.Replicas, s.Quorums.R, s.Quorums.W)
	b = appendName(appendName(b, s.Moved), s.Cancelled)
	b = appendString(b, string(s.Stop.Node))
	b = binary.AppendUvarint(b, s.Stop.Start)
	b = binary.AppendUvarint(b, uint64(s.Stop.Until))
	if s.Format != 0 {
		b = binary.AppendUvarint(b, uint64(s.Format))
	}
	if s.Home != "" { // the format is above 0 then
		b = appendList(appendString(b, s.Home), s.Datacentres, appendDatacentre)
		if len(s.RemovedDatacentres) > 0 {
			b = appendList(b, s.RemovedDatacentres, func(b []byte, r RemovedDatacentre) []byte { return appendString(appendString(b, r.ID), r.Name) })
		}
	}
	return b
}

func appendDatacentre(b []byte, s Datacentre) []byte {
	b = appendNumbers(appendString(b, s.Name), s.Replicas, s.Quorums.R, s.Quorums.W)
	return appendName(appendList(b, s.Founders, appendDisk), s.Layout)
}

// AppendBinary appends the encoded votes to b.
func (v *Votes) AppendBinary(b []byte) []byte {
	b = append(b, formatVersion)
	b = appendNumbers(b, v.Number, v.Promised.Round, v.Promised.Start, v.Accepted.Round, v.Accepted.Start)
	return v.Value.AppendBinary(b)
}

func appendList[T any](b []byte, list []T, appendOne func([]byte, T) []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, one := range list {
		b = appendOne(b, one)
	}
	return b
}

func appendNumbers[N int | uint64](b []byte, numbers ...N) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

func appendDisk(b []byte, d Disk) []byte {
	return binary.AppendUvarint(appendString(b, string(d.Node)), d.Instance)
}

func appendName(b []byte, n ring.Name) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, n.Number), n.Digest)
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func appendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// DecodeState decodes a state that uses all of b. It checks everything, because b may come
// from another node.
func DecodeState(b []byte) (State, error) {
	d := decoder{decode.NewReader(b)}
	s := d.state()
	return s, d.end()
}

// DecodeVotes decodes votes that use all of b.
func DecodeVotes(b []byte) (Votes, error) {
	d := decoder{decode.NewReader(b)}
	d.version()
	v := Votes{Number: d.Uvarint(math.MaxUint64)}
	v.Promised, v.Accepted = d.ballot(), d.ballot()
	v.Value = d.state()
	return v, d.end()
}

// decoder reads the parts of states, votes and guards.
type decoder struct{ decode.Reader }

// end returns the first error as an ErrInvalid, or nil. No bytes may be left.
func (d *decoder) end() error {
	if err := d.End(); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return nil
}

func (d *decoder) version() {
	if v := d.Uvarint(math.MaxUint64); d.Err() == nil && v != formatVersion {
		d.Failf("format version is %d; this program reads only %d", v, formatVersion)
	}
}

// text reads the name or ID of a datacentre, or nothing.
func (d *decoder) text() string {
	s := string(d.Bytes(maxNameBytes))
	if !utf8.ValidString(s) {
		d.Failf("the name of a datacentre or site is not valid UTF-8")
		return ""
	}
	return s
}

// node reads a node ID, or nothing.
func (d *decoder) node() id.Node {
	text := string(d.Bytes(id.MaxNodeBytes))
	if text == "" {
		return ""
	}
	node, err := id.ParseNode(text)
	d.Check(err)
	return node
}

func (d *decoder) disk() Disk {
	disk := Disk{d.node(), d.Uvarint(math.MaxUint64)}
	if disk.Node == "" {
		d.Failf("a disk has no node")
	}
	return disk
}

func (d *decoder) ballot() Ballot {
	return Ballot{d.Uvarint(math.MaxUint64), d.Uvarint(math.MaxUint64)}
}

func (d *decoder) name() ring.Name {
	return ring.Name{Number: d.Uvarint(math.MaxUint64), Digest: d.Uvarint(math.MaxUint64)}
}

// skipVersion reads the next byte if it is this format version, and reports whether it was.
func (d *decoder) skipVersion(version byte) bool {
	if d.Len() == 0 || d.Rest()[0] != version {
		return false
	}
	d.Byte("format version")
	return true
}

// drain reads State.Drain, if the encoding has it.
func (d *decoder) drain() uint64 {
	if !d.skipVersion(drainVersion) {
		return 0
	}
	number := d.Uvarint(math.MaxUint64)
	if number == 0 {
		d.Failf("the number of the drain is 0")
	}
	return number
}

// database0 reads State.Database0, if the encoding has it.
func (d *decoder) database0() Database0 {
	if !d.skipVersion(database0Version) {
		return Database0{}
	}
	decided := Database0{Number: d.Uvarint(math.MaxUint64), Meaning: Meaning(d.Uvarint(uint64(Guarded))), Explicit: d.Uvarint(1) == 1}
	if !decided.IsDecided() {
		d.Failf("the number of the decision on Redis database 0 is 0")
	}
	return decided
}

// state reads a state, which is the last part of each encoding.
func (d *decoder) state() State {
	database0 := d.database0()
	var line Line
	if d.skipVersion(lineVersion) {
		line = d.line()
	}
	drain := d.drain()
	var fallbacks Fallbacks
	if d.skipVersion(fallbacksVersion) {
		fallbacks = Fallbacks{Limit: int(d.Uvarint(ring.MaxFallbacks)), EverLimited: true}
	}
	var guard *Guard
	if d.skipVersion(guardedVersion) {
		guard = d.guard()
	}
	d.version()
	s := State{
		Line:    line,
		Guard:   guard,
		Drain:   drain,
		Number:  d.Uvarint(math.MaxUint64),
		Voters:  list(d, id.MaxMembers, d.disk),
		Leaving: list(d, id.MaxMembers, func() Leaving { return Leaving{d.disk(), d.node()} }),
		Removed: list(d, MaxRemoved, func() Removal { return Removal{d.disk(), d.Uvarint(1) == 1, d.Uvarint(math.MaxUint64)} }),
	}
	s.Replicas = int(d.Uvarint(ring.MaxReplicas))
	s.Quorums = ring.Quorums{R: int(d.Uvarint(uint64(s.Replicas))), W: int(d.Uvarint(uint64(s.Replicas)))}
	s.Fallbacks, s.Database0 = fallbacks, database0
	s.Moved, s.Cancelled = d.name(), d.name()
	s.Stop = Stop{d.node(), d.Uvarint(math.MaxUint64), int64(d.Uvarint(math.MaxInt64))}
	if d.Len() > 0 {
		if s.Format = uint32(d.Uvarint(math.MaxUint32)); s.Format == 0 {
			d.Failf("the format is 0")
		}
	}
	if d.Len() > 0 {
		if s.Home = d.text(); s.Home == "" {
			d.Failf("the home site has no datacentre")
		}
		s.Datacentres = list(d, MaxDatacentres, d.datacentre)
	}
	if d.Len() > 0 {
		if s.RemovedDatacentres = list(d, MaxDatacentres, func() RemovedDatacentre { return RemovedDatacentre{d.text(), d.text()} }); s.RemovedDatacentres == nil {
			d.Failf("the list of removed sites is empty")
		}
	}
	if d.Err() == nil && !slices.IsSortedFunc(s.Datacentres, func(a, b Datacentre) int { return cmp.Compare(a.Name, b.Name) }) {
		d.Failf("the sites are not sorted")
	}
	if d.Err() == nil && !slices.IsSortedFunc(s.Voters, compareNodes) {
		d.Failf("the voters are not sorted")
	}
	if d.Err() == nil && !slices.IsSortedFunc(s.Leaving, func(a, b Leaving) int { return compareNodes(a.Disk, b.Disk) }) {
		d.Failf("the leaving nodes are not sorted")
	}
	if d.Err() != nil {
		return State{}
	}
	return s
}

func (d *decoder) datacentre() Datacentre {
	s := Datacentre{Name: d.text(), Replicas: int(d.Uvarint(ring.MaxReplicas))}
	s.Quorums = ring.Quorums{R: int(d.Uvarint(uint64(s.Replicas))), W: int(d.Uvarint(uint64(s.Replicas)))}
	s.Founders = list(d, id.MaxMembers, d.disk)
	s.Layout = d.name()
	if d.Err() == nil && (s.Name == "" || s.Replicas == 0 || s.Quorums.R == 0 || s.Quorums.W == 0) {
		d.Failf("a site has no datacentre, replicas or quorums")
	}
	if d.Err() == nil && !slices.IsSortedFunc(s.Founders, compareNodes) {
		d.Failf("the founders of a site are not sorted")
	}
	return s
}

// list reads a list of at most limit elements. It returns nil for an empty one.
func list[T any](d *decoder, limit uint64, read func() T) []T {
	var all []T
	for range d.Uvarint(limit) {
		if one := read(); d.Err() == nil {
			all = append(all, one)
		} else {
			return nil
		}
	}
	return all
}
