package types

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Limits of a set or map, and of one change of it.
const (
	MaxFields  = 10_000
	MaxChanges = MaxFields
)

// Action is what a Change does.
type Action uint8

// The actions.
const (
	_      Action = iota
	Add           // adds Number to a counter, or to a field of a map
	Put           // adds a member to a set, or sets a field of a map
	Remove        // removes a member or field
	Expire        // sets when the key expires. It applies to all types, and is the only change of an Update.

	actions = iota
)

// Change is a change of one field.
type Change struct {
	Action Action
	Field  []byte // empty for a counter
	Value  []byte // of Put
	Number int64  // of Add
}

// Update changes a key that has the type, or does not exist.
type Update struct {
	Type    Type
	Changes []Change
	// Transaction takes the place of Type and Changes if it is not nil. Package replica applies its steps.
	Transaction *Transaction
}

// Counts reports whether the update would have another result if it were executed twice.
func (u *Update) Counts() bool {
	if u.IsTransaction() {
		return len(u.Transaction.Steps) > 0
	}
	return slices.ContainsFunc(u.Changes, func(c Change) bool { return c.Action == Add })
}

// AddsNumbers reports whether the update, or a step of it, adds to a counter or a field.
func (u *Update) AddsNumbers() bool {
	if !u.IsTransaction() {
		return u.Counts()
	}
	return slices.ContainsFunc(u.Transaction.Steps, func(s Step) bool { return s.Update != nil && s.Update.Counts() })
}

// IsExpire reports whether the update only sets when the key expires.
func (u *Update) IsExpire() bool { return !u.IsTransaction() && u.Changes[0].Action == Expire }

// ExpireUpdate returns the update that sets when a key of any type expires.
func ExpireUpdate() *Update { return &Update{Changes: []Change{{Action: Expire}}} }

// Encode returns the encoding: the type (1 byte), the number of changes, and for each change its action (1 byte),
// field, value and number.
func (u *Update) Encode() []byte {
	if u.IsTransaction() {
		return u.Transaction.encode()
	}
	b := binary.AppendUvarint([]byte{byte(u.Type)}, uint64(len(u.Changes)))
	for i := range u.Changes {
		c := &u.Changes[i]
		b = appendBytes(appendBytes(append(b, byte(c.Action)), c.Field), c.Value)
		b = binary.AppendVarint(b, c.Number)
	}
	return b
}

// Size returns the length of the encoding.
func (u *Update) Size() int {
	if u.IsTransaction() {
		return u.Transaction.size()
	}
	var b [binary.MaxVarintLen64]byte
	size := 1 + binary.PutUvarint(b[:], uint64(len(u.Changes)))
	for i := range u.Changes {
		c := &u.Changes[i]
		size += 1 + len(c.Field) + len(c.Value) + binary.PutVarint(b[:], c.Number)
		size += binary.PutUvarint(b[:], uint64(len(c.Field))) + binary.PutUvarint(b[:], uint64(len(c.Value)))
	}
	return size
}

// Detach copies the fields and values, so that their memory can be used for something else.
func (u *Update) Detach() {
	b := make([]byte, 0, u.Size())
	for i := range u.Changes {
		for _, data := range [...]*[]byte{&u.Changes[i].Field, &u.Changes[i].Value} {
			b = append(b, *data...)
			*data = slices.Clip(b[len(b)-len(*data):])
		}
	}
}

// DecodeUpdate decodes and checks an update.
func DecodeUpdate(b []byte) (Update, error) {
	if len(b) > 0 && b[0] == transactionMark {
		return decodeTransaction(b[1:])
	}
	return decodeChanges(b)
}

func decodeChanges(b []byte) (u Update, err error) {
	d := decoder{decode.NewReader(b)}
	u.Type = Type(d.Byte("type"))
	for n := d.count(); n > 0 && d.Err() == nil; n-- {
		c := Change{Action: Action(d.Byte("action")), Field: d.Bytes(math.MaxUint64), Value: d.Bytes(math.MaxUint64)}
		c.Number = d.Varint()
		u.Changes = append(u.Changes, c)
	}
	if d.End() != nil {
		return Update{}, errors.New("malformed update")
	}
	return u, u.Check()
}

// Check returns an error if the update is not possible for any key.
func (u *Update) Check() error {
	if n := len(u.Changes); n == 0 || n > MaxChanges {
		return fmt.Errorf("%d changes; 1 to %d are allowed", n, MaxChanges)
	}
	for i := range u.Changes {
		c := &u.Changes[i]
		possible := c.Action > 0 && c.Action < actions && u.Type <= MaxType
		switch {
		case c.Action == Expire:
			possible = len(u.Changes) == 1
		case u.Type == Value:
			possible = c.Action == Add && len(u.Changes) == 1 && len(c.Field) == 0
		case u.Type == Set:
			possible = c.Action != Add && len(c.Value) == 0
		case u.Type == None:
			possible = false
		}
		switch {
		case !possible:
			return fmt.Errorf("a %s has no such change", u.Type)
		case len(c.Field) > id.MaxKeyBytes:
			return fmt.Errorf("a member or field has %d bytes; at most %d are allowed", len(c.Field), id.MaxKeyBytes)
		}
	}
	return nil
}

// Stamp is what the versions of an update have in common.
type Stamp struct {
	ID    version.WriteID
	Actor version.Actor
	Wall  int64 // Unix nanoseconds
	// Expires is when the key expires. If it is 0, an update with Expire removes the expiry, and other updates keep it.
	Expires int64
	// Unsure says that the clock was not compared with others. What has expired by it is not replaced.
	Unsure bool
	// IsRetry says that another node may have executed the update.
	IsRetry bool
}

// Result is the result of an update.
type Result struct {
	Set version.Siblings
	// Number is the new number after Add. Otherwise it is the number of fields that were created, removed, or
	// given an expiry.
	Number int64
	// Grows says that readers see more members or fields than before.
	Grows bool
	// Hidden is the number of the key's hidden lives if the update has begun another life, and otherwise 0.
	Hidden int
}

// Apply applies the update to the versions of a key. If it returns another code than CodeOK, nothing has changed.
// An update without an effect, such as the removal of a missing field, creates no version.
func (u *Update) Apply(set version.Siblings, s Stamp) (Result, contract.Code) {
	if u.IsExpire() {
		return expire(set, s), contract.CodeOK
	}
	r, code := u.changeFields(set, s)
	if code != contract.CodeOK || s.Expires == 0 {
		return r, code
	}

	// The change and its TTL are one write. If the TTL needed a second request, a client that fails between the two
	// would leave a key that never expires.
	r.Set = expire(r.Set, s).Set
	return r, code
}

// changeFields applies the changes of members, fields and numbers, and keeps the expiry of the key.
func (u *Update) changeFields(set version.Siblings, s Stamp) (Result, contract.Code) {
	last := make(map[string]int, len(u.Changes)) // the last change of each field counts
	for i := range u.Changes {
		last[string(u.Changes[i].Field)] = i
	}
	wants := func(name []byte) bool { _, found := last[string(name)]; return found }
	w := writer{set: set, stamp: s, content: content{View: expiry.ForChange(set, s.Wall)}}
	w.content.read(set, u.Type, wants)
	if w.content.typ != u.Type {
		return Result{}, contract.CodeWrongType
	}
	w.stamp.Expires, w.life = w.content.expires, w.chooseLife()
	if s.Unsure {
		w.stamp.Wall = expiry.AfterDropped(set, s.Wall)
	}
	w.chooseBirth()
	w.writes, w.replaced = make([]version.Write, 0, len(last)), make([]version.Dot, 0, len(last))
	number := int64(0)
	for i := range u.Changes {
		if last[string(u.Changes[i].Field)] != i {
			continue
		}
		n, code := w.change(&u.Changes[i])
		if code != contract.CodeOK {
			return Result{}, code
		}
		number += n
	}
	if len(w.writes) == 0 {
		return w.result(number), contract.CodeOK
	}
	w.linkLives(s.Expires != 0)
	r := w.result(number)
	if w.life != 0 && w.content.Find(w.life) == nil {
		r.Hidden = w.content.CountHidden(w.content.At)
	}
	return r, contract.CodeOK
}

// Repeated returns the number for an update that was applied before, with versions of this ID in the set. It is the
// present number of a counter, and otherwise the number of changed fields.
func (u *Update) Repeated(set version.Siblings, written version.WriteID, at int64) (number int64) {
	if u.Counts() {
		name := u.Changes[0].Field
		c := read(set, at, u.Type, func(field []byte) bool { return string(field) == string(name) })
		if f := c.fields[string(name)]; f != nil {
			text, _ := f.value(set.Clock)
			number, _ = strconv.ParseInt(string(text), 10, 64)
		}
		return number
	}
	if u.IsExpire() {
		return 1
	}
	for i := range set.Versions {
		if v := &set.Versions[i]; v.WriteID == written && v.Kind != version.Expiry {
			number++
		}
	}
	return number
}

// writer collects the versions that an update creates and replaces.
type writer struct {
	set      version.Siblings
	stamp    Stamp
	content  content
	life     version.Life   // of the writes; 0: they continue version.Unnamed
	born     int64          // of that life; 0: the writes have none
	shrunk   []version.Life // from which members or fields are replaced
	replaced []version.Dot
	writes   []version.Write
	growth   int // fields that were created, less those that were removed
}

// change applies one change, and returns what it adds to the result's number.
func (w *writer) change(c *Change) (number int64, code contract.Code) {
	f := w.content.fields[string(c.Field)]
	if f == nil {
		f = new(field)
	}
	sum, counted := f.tally.sum(w.set.Clock)
	exists := counted || f.newest != nil
	switch {
	case c.Action == Remove && exists:
		w.growth--
	case c.Action != Remove && !exists:
		w.growth++
	}
	p := part{typ: w.content.typ, field: c.Field}
	switch c.Action {
	case Add:
		return w.count(f, &p, sum, c.Number)
	case Put:
		p.hasText = true
		p.text = c.Value
		w.replace(f, &p)
		if !exists {
			number = 1
		}
	case Remove:
		// A field that has expired here is removed too. Another node may have extended the TTL, and the field would
		// come back when that extension arrives.
		isHidden := len(f.hidden) > 0
		if exists || isHidden {
			w.replace(f, &p)
		}
		if exists {
			number = 1
		}
	case Expire: // is the only change of an update; see expire
	}
	return number, contract.CodeOK
}

// replace adds the version that replaces all of a field. A part without text is a delete. A member that is added again also stays in
// its hidden lives, which may outlast the new one.
func (w *writer) replace(f *field, p *part) {
	if w.stamp.IsRetry && p.typ == Set && p.hasText {
		// A replica drops this addition if another write has replaced its first attempt. The member would be lost if this
		// addition had replaced that write.
		w.write(p)
		return
	}
	if p.typ != Set || !p.hasText {
		f.versions = append(f.versions, f.hidden...)
		f.tally.live = append(f.tally.live, f.hiddenShares()...)
	}
	p.seen = f.tally.replaced(w.set.Clock)
	for _, v := range f.versions {
		w.replaced = append(w.replaced, v.Dot)
		staysInLife := p.hasText && v.Life == w.life
		if expiry.HasBirth(v) && !staysInLife && !slices.Contains(w.shrunk, v.Life) {
			w.shrunk = append(w.shrunk, v.Life)
		}
	}
	w.write(p)
}

func (w *writer) write(p *part) {
	out := version.Write{ID: w.stamp.ID, Timestamp: w.stamp.Wall, Expires: w.stamp.Expires, Kind: version.Part, Life: w.life, Born: w.born}
	if p.counts || len(p.seen) > 0 {
		out.Kind = version.Count
	}
	out.Tombstone = !p.hasText && !p.counts
	switch {
	case out.Tombstone && out.Kind == version.Part:
		out.Kind = version.Value
	case p.typ == Value && out.Kind == version.Part:
		out.Kind, out.Data = version.Value, p.text
	default:
		out.Data = p.encode()
	}
	w.writes = append(w.writes, out)
}

// count adds to a counter whose shares have this sum. The new version replaces the earlier shares of this node, and takes over what deletes
// have seen. Numbers that were put stay.
func (w *writer) count(f *field, p *part, sum, delta int64) (total int64, code contract.Code) {
	number, ok := f.number()
	if !ok {
		return 0, contract.CodeNotNumber
	}
	total = number + sum
	if delta > 0 && total > math.MaxInt64-delta || delta < 0 && total < math.MinInt64-delta {
		return 0, contract.CodeNotNumber
	}
	p.counts, p.share = true, w.add(f, delta)
	var seen []amount
	for _, v := range f.versions {
		h := headOf(v)
		gone := w.content.isGone(v, h)
		if !gone && (h.hasText || !w.replacesShare(v.Dot.Actor, v.Life)) || w.spares(v) {
			continue
		}
		old := partOf(v)
		w.replaced = append(w.replaced, v.Dot)
		seen = append(seen, old.seen...)
		if gone && old.counts {
			seen = append(seen, amounts([]share{old.share})...)
		}
	}
	if len(seen) > 0 {
		p.seen = latestAmounts(seen, slices.Concat(f.tally.live, f.hiddenShares(), []share{p.share}), w.set.Clock)
	}
	w.write(p)
	return total + delta, contract.CodeOK
}

func (w *writer) result(number int64) Result {
	if len(w.writes) == 0 {
		return Result{Set: w.set, Number: number}
	}
	for _, v := range w.content.rest {
		if !w.spares(v) {
			w.replaced = append(w.replaced, v.Dot)
		}
	}
	context := version.ClockOfDots(w.replaced).Join(version.DotsOf(w.content.SurplusExpiries(w.set)))
	set, _ := w.set.PutAll(context, w.stamp.Actor, w.writes)
	return Result{Set: set, Number: number, Grows: w.growth > 0}
}
