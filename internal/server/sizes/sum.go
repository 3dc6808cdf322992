package sizes

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// maxGroups limits the prefixes that a Sum counts. Keys such as "4711/name" have one for each user.
const maxGroups = 8192

// amount is a Usage before it is rounded.
type amount struct {
	keys, bytes                     float64
	keysWithoutTTL, bytesWithoutTTL float64
	keysRead                        uint64
}

// add adds other keys, each of which stands for weight keys.
func (a *amount) add(other amount, weight float64) {
	a.keys += weight * other.keys
	a.bytes += weight * other.bytes
	a.keysWithoutTTL += weight * other.keysWithoutTTL
	a.bytesWithoutTTL += weight * other.bytesWithoutTTL
	a.keysRead += other.keysRead
}

func (a *amount) rounded() Usage {
	round := func(x float64) uint64 { return uint64(math.Round(x)) }
	return Usage{round(a.keys), round(a.bytes), round(a.keysWithoutTTL), round(a.bytesWithoutTTL), a.keysRead}
}

func amountOf(u Usage) amount {
	return amount{float64(u.Keys), float64(u.Bytes), float64(u.KeysWithoutTTL), float64(u.BytesWithoutTTL), u.KeysRead}
}

// groupID says which keys are counted together.
type groupID struct {
	prefix   string
	kind     string
	database kvstore.Database
}

type group struct {
	groupID
	amount
	missed float64 // the most bytes that the prefix can have had when the Sum began to count it
}

// Sum adds up sizes in a fixed amount of memory. It is not safe for concurrent use.
type Sum struct {
	limit    int // of the lists in the report
	groups   map[groupID]*group
	other    amount  // keys that exist, but are in no group
	evicted  float64 // the most bytes that a prefix without a group can have
	deleted  amount
	largest  []Key // the largest first
	warnings []string
}

// NewSum returns an empty sum whose report has up to limit prefixes and keys.
func NewSum(limit int) *Sum {
	return &Sum{limit: limit, groups: map[groupID]*group{}, largest: []Key{}}
}

// Add adds a result of Page.
func (s *Sum) Add(page *Report) {
	for _, p := range page.Prefixes {
		s.group(groupID{p.Name(), p.Kind, p.Database}).add(amountOf(p.Usage), 1)
	}
	s.other.add(amountOf(page.Other), 1)
	s.deleted.add(amountOf(page.Deleted), 1)
	s.keepLargest(page.Largest...)
	s.warn(page.Warnings...)
}

// addSample adds another sum, each key of which stands for weight keys.
func (s *Sum) addSample(sample *Sum, weight float64) {
	for id, g := range sample.groups {
		s.group(id).add(g.amount, weight)
	}
	s.other.add(sample.other, weight)
	s.deleted.add(sample.deleted, weight)
	s.keepLargest(sample.largest...)
	s.warn(sample.warnings...)
}

// count adds a record to the figures, if it has the prefix.
func (s *Sum) count(r *record, prefix []byte) {
	if !bytes.HasPrefix(r.name, prefix) {
		return
	}
	one := amount{keys: 1, bytes: float64(r.bytes), keysRead: 1}
	if r.isDeleted {
		s.deleted.add(one, 1)
		return
	}
	if !r.hasTTL {
		one.keysWithoutTTL = one.keys
		one.bytesWithoutTTL = one.bytes
	}
	s.group(groupID{string(prefixOf(r, len(prefix))), r.kind, r.database}).add(one, 1)
}

// rank adds a record to the largest keys, if it has the prefix and is large enough.
func (s *Sum) rank(r *record, prefix []byte) {
	isTooSmall := len(s.largest) == s.limit && uint64(r.bytes) <= s.largest[s.limit-1].Bytes
	if isTooSmall || r.isDeleted || !bytes.HasPrefix(r.name, prefix) {
		return
	}
	key := Key{Kind: r.kind, Database: r.database, Type: r.typeName, Bytes: uint64(r.bytes), HasTTL: r.hasTTL}
	// Without the copies, a name would keep the memory of a whole page in use.
	key.Key, key.KeyBase64 = backup.TextOrBytes(bytes.Clone(r.name))
	key.Row, key.RowBase64 = backup.TextOrBytes(bytes.Clone(r.sortKey))
	s.keepLargest(key)
}

func (s *Sum) keepLargest(keys ...Key) {
	for _, key := range keys {
		i, _ := slices.BinarySearchFunc(s.largest, key, func(a, b Key) int {
			return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Row, b.Row))
		})
		s.largest = slices.Insert(s.largest, i, key)
		s.largest = s.largest[:min(len(s.largest), s.limit)]
	}
}

func (s *Sum) warn(texts ...string) {
	for _, text := range texts {
		if !slices.Contains(s.warnings, text) {
			s.warnings = append(s.warnings, text)
		}
	}
}

// group returns a group, which it creates if necessary.
func (s *Sum) group(id groupID) *group {
	if g := s.groups[id]; g != nil {
		return g
	}
	if len(s.groups) == maxGroups {
		s.evictHalf()
	}
	g := &group{groupID: id, missed: s.evicted}
	s.groups[id] = g
	return g
}

// evictHalf moves the smaller half of the groups to s.other.
func (s *Sum) evictHalf() {
	// As in the Space-Saving algorithm, a group is judged by the most bytes that it can have. Otherwise a prefix with
	// many small keys would be evicted each time, before it has outgrown the prefixes with one large key.
	atMost := func(g *group) float64 { return g.missed + g.bytes }
	ascending := slices.SortedFunc(maps.Values(s.groups), func(a, b *group) int { return cmp.Compare(atMost(a), atMost(b)) })
	for _, g := range ascending[:maxGroups/2] {
		s.evicted = atMost(g)
		s.other.add(g.amount, 1)
		delete(s.groups, g.groupID)
	}
}

// Report returns the result so far.
func (s *Sum) Report() Report {
	descending := slices.SortedFunc(maps.Values(s.groups), func(a, b *group) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.prefix, b.prefix), cmp.Compare(a.kind, b.kind), cmp.Compare(a.database, b.database))
	})
	prefixes := []Prefix{}
	total := s.other
	other := s.other
	for _, g := range descending {
		total.add(g.amount, 1)
		if len(prefixes) == s.limit {
			other.add(g.amount, 1)
			continue
		}
		p := Prefix{Kind: g.kind, Database: g.database, Usage: g.rounded()}
		p.Prefix, p.PrefixBase64 = backup.TextOrBytes([]byte(g.prefix))
		prefixes = append(prefixes, p)
	}
	return Report{
		Exact: len(s.warnings) == 0, ShareRead: 1, Total: total.rounded(), Prefixes: prefixes, Other: other.rounded(),
		Deleted: s.deleted.rounded(), Largest: slices.Clone(s.largest), Warnings: s.warnings,
	}
}
