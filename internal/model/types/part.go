package types

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Type is the type of a key.
type Type uint8

// The types. A counter is a value, so it can be read and replaced like one.
const (
	None Type = iota // there is no value
	Value
	Set
	Map

	// MaxType is the highest valid Type, for range checks and for arrays that are indexed by type. It must stay last.
	MaxType Type = iota - 1
)

// String returns the name that clients see.
func (t Type) String() string {
	switch t {
	case None:
	case Value:
		return "value"
	case Set:
		return "set"
	case Map:
		return "map"
	}
	return "none"
}

// amount is what an actor has counted since it began a share, as of one of its versions.
type amount struct {
	actor version.Actor
	first uint64 // counter of the version that began the share; it names the share together with the actor
	at    uint64 // counter of the version that has this sum
	sum   int64
	// before is what earlier shares had counted that this one carried once. Whoever has seen any version of this
	// share has seen it.
	before int64
	// generation orders the shares of a node. It is the same in all states of a share, and not below that of any amount
	// that the share has ever carried. It is 0 in shares that began before release 0.5. Amounts that were seen do
	// not store it.
	generation uint64
	// absorbed is the number of amounts in before. It is stored only together with the generation.
	absorbed uint64
}

// compare orders amounts by their shares.
func (a *amount) compare(o *amount) int {
	return cmp.Or(a.actor.Compare(o.actor), cmp.Compare(a.first, o.first))
}

// share is an amount with those of earlier shares that it carries, since it began.
type share struct {
	amount
	carried []amount     // sorted by actor
	life    version.Life // of its version
	// ofOneLife is set for a share that carries only shares of its own life. All shares do so since release 0.5.
	ofOneLife bool
}

// part is the content of a version.Part or version.Count.
type part struct {
	typ     Type
	field   []byte // member of a set or field of a map
	hasText bool
	text    []byte   // the value that was put
	counts  bool     // it has a share
	share   share    // the actor and the counter are those of the version
	seen    []amount // the latest of each actor that a put or delete has replaced, in order
}

// The encoding of a part. Integers are varints.
//
//	part    = flags (1 byte), [field], [text], [share], [order], [amounts that were seen]
//	field   = length, bytes; text too
//	share   = first, sum, before, amounts that it carries
//	order   = generation and absorbed of the share, {the same of each amount that it carries}
//	amounts = number, {actor, first, at, sum, before}
//	actor   = length of the node ID, node ID, start (8 bytes), sequence
//
// The low bits of the flags are the type. A first of 0 is the counter of the version itself.
const (
	typeBits = 3
	hasText  = 1 << 2
	hasShare = version.ShareFlag
	hasSeen  = 1 << 4
	hasOrder = 1 << 5 // since release 0.5; without it all generations are 0
	allFlags = typeBits | hasText | hasShare | hasSeen | hasOrder
)

// usualAmountBytes is enough for an encoded amount with a short node ID and small numbers.
const usualAmountBytes = 24

func (p *part) encode() []byte {
	flags := byte(p.typ)
	if p.hasText {
		flags |= hasText
	}
	if p.counts {
		flags |= hasShare
	}
	if len(p.seen) > 0 {
		flags |= hasSeen
	}
	if p.share.generation > 0 {
		flags |= hasOrder
	}
	b := append(make([]byte, 0, 16+len(p.field)+len(p.text)+usualAmountBytes*len(p.seen)), flags)
	if p.typ != Value {
		b = appendBytes(b, p.field)
	}
	if p.hasText {
		b = appendBytes(b, p.text)
	}
	if p.counts {
		b = appendShare(b, &p.share)
	}
	if flags&hasOrder != 0 {
		b = appendOrder(b, &p.share)
	}
	if len(p.seen) > 0 {
		b = appendAmounts(b, p.seen)
	}
	return b
}

func appendBytes(b, data []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(data))), data...)
}

func appendActor(b []byte, a version.Actor) []byte {
	b = appendBytes(b, []byte(a.Node))
	b = binary.LittleEndian.AppendUint64(b, a.Epoch.Start)
	return binary.AppendUvarint(b, a.Epoch.Seq)
}

func appendShare(b []byte, s *share) []byte {
	b = binary.AppendUvarint(b, s.first)
	b = binary.AppendVarint(binary.AppendVarint(b, s.sum), s.before)
	return appendAmounts(b, s.carried)
}

func appendOrder(b []byte, s *share) []byte {
	b = binary.AppendUvarint(binary.AppendUvarint(b, s.generation), s.absorbed)
	for i := range s.carried {
		b = binary.AppendUvarint(binary.AppendUvarint(b, s.carried[i].generation), s.carried[i].absorbed)
	}
	return b
}

func appendAmounts(b []byte, list []amount) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for i := range list {
		a := &list[i]
		b = binary.AppendUvarint(binary.AppendUvarint(appendActor(b, a.actor), a.first), a.at)
		b = binary.AppendVarint(binary.AppendVarint(b, a.sum), a.before)
	}
	return b
}

// head is what the flags of a part say. A pass over all versions of a large key decodes no more than this and the name.
type head struct {
	typ                      Type
	hasText, counts, hasSeen bool
}

// headOf returns the flags of what partOf returns. It does not notice if the rest of the data is malformed.
func headOf(v *version.Version) head {
	switch {
	case v.Kind == version.Value && v.IsLive():
		return head{typ: Value, hasText: true}
	case len(v.Data) == 0 || v.Data[0]&^allFlags != 0:
		return head{}
	}
	flags := v.Data[0]
	return head{typ: Type(flags & typeBits), hasText: flags&hasText != 0, counts: flags&hasShare != 0, hasSeen: flags&hasSeen != 0}
}

// nameOf returns the member or field of a version.
func nameOf(v *version.Version) []byte {
	if typ := headOf(v).typ; typ != Set && typ != Map {
		return nil
	}
	d := decode.NewReader(v.Data[1:])
	return d.Bytes(math.MaxUint64)
}

var errMalformed = errors.New("malformed part of a set, map or counter")

// decodePart decodes the data of a version. The result uses the memory of the data.
func decodePart(v *version.Version) (part, error) {
	d := decoder{decode.NewReader(v.Data)}
	flags := d.Byte("flags")
	p := part{typ: Type(flags & typeBits), hasText: flags&hasText != 0, counts: flags&hasShare != 0}
	orderWithoutShare := flags&hasOrder != 0 && !p.counts
	if p.typ == None || flags&^allFlags != 0 || orderWithoutShare {
		return part{}, errMalformed
	}
	if p.typ != Value {
		p.field = d.Bytes(math.MaxUint64)
	}
	if p.hasText {
		p.text = d.Bytes(math.MaxUint64)
	}
	if p.counts {
		p.share = d.share()
		p.share.actor, p.share.at = v.Dot.Actor, v.Dot.Counter
		p.share.life, p.share.ofOneLife = v.Life, v.Born != 0
		if p.share.first == 0 {
			p.share.first = v.Dot.Counter
		}
	}
	if flags&hasOrder != 0 {
		d.order(&p.share)
	}
	if flags&hasSeen != 0 {
		p.seen = d.amounts()
	}
	if d.End() != nil {
		return part{}, errMalformed
	}
	return p, nil
}

// decoder reads the parts of updates and of the data of versions.
type decoder struct{ decode.Reader }

// count reads the number of entries of a list. Each entry has more than one byte.
func (d *decoder) count() uint64 { return d.Uvarint(uint64(d.Len())) }

func (d *decoder) actor() version.Actor {
	node, err := id.ParseNode(string(d.Bytes(math.MaxUint64)))
	d.Check(err)
	return version.Actor{Node: node, Epoch: version.Epoch{Start: d.LittleEndian64("start"), Seq: d.Uvarint(math.MaxUint64)}}
}

func (d *decoder) share() (s share) {
	s.first, s.sum, s.before = d.Uvarint(math.MaxUint64), d.Varint(), d.Varint()
	s.carried = d.amounts()
	return s
}

func (d *decoder) order(s *share) {
	s.generation, s.absorbed = d.Uvarint(math.MaxInt64), d.Uvarint(math.MaxInt64)
	for i := range s.carried {
		s.carried[i].generation, s.carried[i].absorbed = d.Uvarint(s.generation), d.Uvarint(math.MaxInt64)
	}
}

func (d *decoder) amounts() (list []amount) {
	for n := d.count(); n > 0 && d.Err() == nil; n-- {
		a := amount{actor: d.actor(), first: d.Uvarint(math.MaxUint64), at: d.Uvarint(math.MaxUint64)}
		a.sum, a.before = d.Varint(), d.Varint()
		list = append(list, a)
	}
	return list
}
