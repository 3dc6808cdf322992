package debugapi

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// byHand is the node in the actors of generated dots. Their epochs differ from those of a
// real node with this name.
const byHand = "by-hand"

// parse decodes and checks the key.
func (k *Key) parse() (kvstore.Key, error) {
	switch {
	case (k.Key == nil) == (k.KeyBase64 == nil):
		return kvstore.Key{}, errors.New("the key must be in either key or key_base64")
	case k.Key != nil && strings.ContainsRune(*k.Key, utf8.RuneError):
		// JSON decoders replace half of a surrogate pair by U+FFFD.
		return kvstore.Key{}, errors.New("the key has U+FFFD or half of a surrogate pair; use key_base64")
	case k.Key != nil:
		return kvstore.ParseKey(*k.Key)
	}
	key, err := base64.StdEncoding.DecodeString(*k.KeyBase64)
	if err != nil {
		return kvstore.Key{}, fmt.Errorf("key_base64 is not base64 with padding: %w", err)
	}
	return kvstore.ParseKey(key)
}

// KeyOf returns a key for a request.
func KeyOf(key []byte) Key {
	if isText(key) {
		return Key{Key: new(string(key))}
	}
	return Key{KeyBase64: new(base64.StdEncoding.EncodeToString(key))}
}

// isText reports whether the key can be a JSON string without loss.
func isText(key []byte) bool {
	return utf8.Valid(key) && !strings.ContainsRune(string(key), utf8.RuneError)
}

// SetOf returns a sibling set for a request. Converting it back with set gives the same
// sibling set.
func SetOf(s version.Siblings) Versions {
	return Versions{Versions: versionsOf(s), Clock: new(clockOf(s.Clock))}
}

// set returns the sibling set of a request for key. It satisfies the invariants of package
// version.
func (v *Versions) set(key []byte) (version.Siblings, error) {
	switch {
	case (v.Value == nil) == (v.Clock == nil):
		return version.Siblings{}, errors.New("the request must have either value, which is one version, or versions and clock")
	case v.Value != nil && len(v.Versions) > 0:
		return version.Siblings{}, errors.New("value and versions are mutually exclusive")
	case v.Value != nil:
		return v.Value.single(key)
	}
	clock, err := v.Clock.clock()
	if err != nil {
		return version.Siblings{}, fmt.Errorf("clock: %w", err)
	}
	set := version.Siblings{Clock: clock}
	for i := range v.Versions {
		one, err := v.Versions[i].version()
		if err != nil {
			return version.Siblings{}, fmt.Errorf("version %d of %d: %w", i+1, len(v.Versions), err)
		}
		set.Versions = append(set.Versions, one)
	}
	slices.SortFunc(set.Versions, func(a, b version.Version) int { return a.Dot.Compare(b.Dot) })
	return set, set.Validate()
}

// single returns a set with this version only. Its clock covers the version's clock and dot.
// If the version has no dot, it gets a generated one.
func (v *Version) single(key []byte) (version.Siblings, error) {
	seen, err := (&Clock{Vector: v.VectorClock}).clock()
	if err != nil {
		return version.Siblings{}, fmt.Errorf("value.vector_clock: %w", err)
	}
	out, err := v.withoutDot()
	if err != nil {
		return version.Siblings{}, err
	}
	if v.Dot == nil && v.IsDropped {
		return version.Siblings{}, errors.New("value.dot is missing; a dropped version must have one")
	}
	if v.Dot == nil {
		out.Dot = generatedDot(key, seen, &out)
	} else if out.Dot, err = v.Dot.dot(); err != nil {
		return version.Siblings{}, fmt.Errorf("value.dot: %w", err)
	}
	set := version.Siblings{Clock: seen.With(out.Dot), Versions: []version.Version{out}}
	return set, set.Validate()
}

// generatedDot returns a dot for a version without one. The dot contains a hash of the
// version, so that the same version always gets the same dot, and different versions get
// different ones. Each actor has only this dot.
func generatedDot(key []byte, seen version.Clock, v *version.Version) version.Dot {
	var b []byte
	for _, part := range [][]byte{key, seen.AppendBinary(nil), v.Data, v.WriteID[:]} {
		b = binary.LittleEndian.AppendUint64(b, uint64(len(part)))
		b = append(b, part...)
	}
	b = binary.LittleEndian.AppendUint64(b, uint64(v.Timestamp))
	if v.Tombstone {
		b = append(b, 1)
	}
	if v.Expires != 0 { // a tombstone never has it
		b = binary.LittleEndian.AppendUint64(b, uint64(v.Expires))
	}
	h := sha256.Sum256(b)
	epoch := version.Epoch{Start: binary.BigEndian.Uint64(h[:]), Seq: 1 + uint64(binary.BigEndian.Uint32(h[8:]))}
	return version.Dot{Actor: version.Actor{Node: byHand, Epoch: epoch}, Counter: 1}
}

// version returns a version of a whole set. It must have a dot.
func (v *Version) version() (version.Version, error) {
	out, err := v.withoutDot()
	if err != nil {
		return version.Version{}, err
	}
	if v.Dot == nil {
		return version.Version{}, errors.New("the dot is missing; each version of a set must have one")
	}
	if out.Dot, err = v.Dot.dot(); err != nil {
		return version.Version{}, fmt.Errorf("dot: %w", err)
	}
	return out, nil
}

// withoutDot returns the version without its dot.
func (v *Version) withoutDot() (out version.Version, err error) {
	out.Tombstone, out.Dropped = v.IsTombstone, v.IsDropped
	if len(v.Data) > 0 {
		out.Data = v.Data
	}
	if len(v.Data) > id.MaxValueBytes {
		return out, fmt.Errorf("the value has %d bytes; the limit is %d", len(v.Data), id.MaxValueBytes)
	}
	names := kindNames()
	kind := slices.Index(names[:], v.Kind)
	if kind < 0 {
		return out, fmt.Errorf("the kind is %q; it must be %s, %s or %s, or missing for a value", excerpt(v.Kind), kindPart, kindCount, kindExpiry)
	}
	out.Kind = version.Kind(kind)
	if v.Life != "" {
		life, err := strconv.ParseUint(v.Life, 16, 64)
		if err != nil || life == 0 {
			return out, fmt.Errorf("the life is %q; it must be a hexadecimal number above 0 with up to 16 digits", excerpt(v.Life))
		}
		out.Life = version.Life(life)
	}
	out.Born = v.Born
	if v.IsTombstone && len(v.Data) > 0 && out.Kind != version.Count {
		return out, fmt.Errorf("the tombstone has %d bytes of data; it must have none", len(v.Data))
	}
	if out.Timestamp, err = v.Timestamp.nanoseconds("timestamp"); err != nil {
		return out, err
	}
	if out.Expires, err = v.Expires.nanoseconds("expires"); err != nil {
		return out, err
	}
	if out.Expires == 0 && !v.Expires.IsZero() {
		return out, errors.New("expires is the start of 1970, which stands for never; leave it out")
	}
	if v.WriteID != "" {
		out.WriteID, err = version.ParseWriteID(v.WriteID)
	}
	return out, err
}

// nanoseconds returns the time in Unix nanoseconds, and 0 if there is none. name is the field that has it.
func (t *Time) nanoseconds(name string) (int64, error) {
	if t.IsZero() {
		return 0, nil
	}
	ns := t.UnixNano()
	if !time.Unix(0, ns).Equal(t.Time) {
		return 0, fmt.Errorf("%s is %s; it must be between 1678 and 2262", name, t.Format(time.RFC3339Nano))
	}
	return ns, nil
}

// The kinds of versions in JSON. A value has none.
const (
	kindPart   = "part"
	kindCount  = "count"
	kindExpiry = "end"
)

// kindNames returns these names by kind.
func kindNames() [version.Expiry + 1]string {
	return [...]string{version.Part: kindPart, version.Count: kindCount, version.Expiry: kindExpiry}
}

// dot returns the dot, checked.
func (d *Dot) dot() (version.Dot, error) {
	a, err := parseActor(d.Actor)
	if err != nil {
		return version.Dot{}, err
	}
	if d.Counter == 0 || d.Counter > version.MaxCounter {
		return version.Dot{}, fmt.Errorf("the counter of %q is %d; it must be between 1 and %d", d.Actor, d.Counter, uint64(version.MaxCounter))
	}
	return version.Dot{Actor: a, Counter: d.Counter}, nil
}

// parseActor parses node~epoch. A name without an epoch, as people write it, gets an epoch
// that no node uses.
func parseActor(s string) (version.Actor, error) {
	if len(s) > maxActorBytes {
		return version.Actor{}, fmt.Errorf("the actor %q is too long; node~epoch has at most %d characters", excerpt(s), maxActorBytes)
	}
	if strings.Contains(s, "~") {
		return version.ParseActor(s)
	}
	node, err := id.ParseNode(s)
	if err != nil {
		return version.Actor{}, fmt.Errorf("the actor %q: %w", s, err)
	}
	return version.Actor{Node: node, Epoch: version.Epoch{Seq: 1}}, nil
}

// clock returns the clock in its canonical form.
func (c *Clock) clock() (version.Clock, error) {
	var vector, dots []version.Dot
	for name, counter := range c.Vector { // the order does not matter, because NewClock sorts them
		d, err := (&Dot{Actor: name, Counter: counter}).dot()
		if err != nil {
			return version.Clock{}, err
		}
		vector = append(vector, d)
	}
	for i := range c.Dots {
		d, err := c.Dots[i].dot()
		if err != nil {
			return version.Clock{}, err
		}
		dots = append(dots, d)
	}
	return version.NewClock(vector, dots)
}

// versionsOf returns the versions of a set, including tombstones, in the order of their
// dots.
func versionsOf(set version.Siblings) []Version {
	out := make([]Version, len(set.Versions))
	// An old set can have a clock entry for each member, so a clock for each version would need gigabytes.
	omitsClocks := set.Clock.Len() > id.MaxClockEntries && set.CountParts() > id.MaxSiblings
	for i := range set.Versions {
		v := &set.Versions[i]
		var seen version.Clock
		if !omitsClocks {
			seen = set.ClockOf(i)
		}
		out[i] = Version{
			Data:        orEmpty(v.Data),
			VectorClock: clockOf(seen).Vector,
			Timestamp:   Time{time.Unix(0, v.Timestamp).UTC()},
			IsTombstone: v.Tombstone,
			IsDropped:   v.Dropped,
			Born:        v.Born,
			Kind:        kindNames()[v.Kind],
			Dot:         new(dotOf(v.Dot)),
		}
		if v.Life != 0 {
			out[i].Life = digits(uint64(v.Life))
		}
		if v.Expires != 0 {
			out[i].Expires = Time{time.Unix(0, v.Expires).UTC()}
		}
		if !v.WriteID.IsZero() {
			out[i].WriteID = v.WriteID.String()
		}
	}
	return out
}

// orEmpty returns b, or an empty slice if b is nil, which would be null in JSON.
func orEmpty(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

func dotOf(d version.Dot) Dot { return Dot{Actor: d.Actor.String(), Counter: d.Counter} }

func clockOf(c version.Clock) Clock {
	out := Clock{Vector: make(map[string]uint64, len(c.Vector()))}
	for _, d := range c.Vector() {
		out.Vector[d.Actor.String()] = d.Counter
	}
	for _, d := range c.Dots() {
		out.Dots = append(out.Dots, dotOf(d))
	}
	return out
}

// digits returns a number as 16 hexadecimal digits.
func digits(n uint64) string { return fmt.Sprintf("%016x", n) }

// parseDigits parses 16 hexadecimal digits. It returns none for an empty string.
func parseDigits(what, s string, none uint64) (uint64, error) {
	if s == "" {
		return none, nil
	}
	n, err := strconv.ParseUint(s, 16, 64)
	if err != nil || len(s) != 16 {
		return 0, fmt.Errorf("%s is %q; it must have 16 hexadecimal digits", what, excerpt(s))
	}
	return n, nil
}
