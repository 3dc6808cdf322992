package lua

import (
	"iter"
	"math"
	"math/bits"
	"slices"
)

// maxArrayBits limits the array of a table to 2^26 items.
const maxArrayBits = 26

// Table has an array for the keys from 1 on, and a chained scatter table with Brent's variation for all other keys.
//
// Scripts see the layout, in the order of pairs and in the length of a list with holes. So the rules for sizes and collisions
// must stay those of Redis.
type Table struct {
	mark             // a shared table is read-only
	id        uint32 // see State.newID
	array     []Value
	nodes     []node // none, or a power of two
	free      int    // all nodes from this index on have keys
	metatable *Table
}

// node is an entry of a table. Removing an entry leaves its key, so that a traversal can continue from there.
type node struct {
	key, value Value
	hash       uint32 // of the key
	next       int32  // the index of the next node of the chain, or noNode
}

const noNode = -1

// arrayIndex returns the index that a key has in an array of a size.
func arrayIndex(key Value, size int) (i int, ok bool) {
	n, ok := key.(Number)
	return int(n) - 1, ok && 1 <= n && n <= Number(size) && n == Number(int(n))
}

// home returns the index of the node at which the search for a key begins.
func (t *Table) home(key Value, hash uint32) int32 {
	mask := uint32(len(t.nodes) - 1)
	if is[*String](key) || is[Boolean](key) {
		return int32(hash & mask)
	}
	return int32(hash % (mask | 1))
}

// findNode returns the index of the node with a key, or noNode.
func (t *Table) findNode(key Value) int32 {
	if len(t.nodes) == 0 || key == nil {
		return noNode
	}
	hash := hashOf(key)
	for i := t.home(key, hash); i != noNode; i = t.nodes[i].next {
		if n := &t.nodes[i]; n.hash == hash && rawEqual(key, n.key) {
			return i
		}
	}
	return noNode
}

// find returns the place of a key's value, or nil.
func (t *Table) find(key Value) *Value {
	if i, ok := arrayIndex(key, len(t.array)); ok {
		return &t.array[i]
	}
	if i := t.findNode(key); i != noNode {
		return &t.nodes[i].value
	}
	return nil
}

func (t *Table) get(key Value) Value {
	if place := t.find(key); place != nil {
		return *place
	}
	return nil
}

// Item returns t[i], without metamethods.
func (t *Table) Item(i int) Value {
	if 1 <= i && i <= len(t.array) {
		return t.array[i-1]
	}
	return t.get(Number(i))
}

// Field returns t[name], without metamethods. A nil table has no fields.
func (t *Table) Field(name string) Value {
	if t == nil {
		return nil
	}
	return t.get(&String{text: name})
}

// set stores a value under a key that is neither nil nor NaN. Even a nil value takes a node. It returns false if no node is free.
func (t *Table) set(key, value Value) bool {
	if place := t.find(key); place != nil {
		*place = value
		return true
	}
	return t.insert(key, value)
}

// insert adds a node for a new key. It returns false if no node is free.
func (t *Table) insert(key, value Value) bool {
	if len(t.nodes) == 0 {
		return false
	}
	hash := hashOf(key)
	home := t.home(key, hash)
	occupant := t.nodes[home]
	if occupant.value == nil {
		t.nodes[home] = node{key, value, hash, occupant.next}
		return true
	}
	spare := t.takeFreeNode()
	if spare == noNode {
		return false
	}
	previous := t.home(occupant.key, occupant.hash)
	if previous == home {
		t.nodes[spare] = node{key, value, hash, occupant.next}
		t.nodes[home].next = spare
		return true
	}
	// The occupant belongs to another chain, so it moves to the spare node.
	for t.nodes[previous].next != home {
		previous = t.nodes[previous].next
	}
	t.nodes[previous].next = spare
	t.nodes[spare] = occupant
	t.nodes[home] = node{key, value, hash, noNode}
	return true
}

func (t *Table) takeFreeNode() int32 {
	for t.free > 0 {
		t.free--
		if t.nodes[t.free].key == nil {
			return int32(t.free)
		}
	}
	return noNode
}

// sizesWith returns the sizes for the present keys and a new one. The array gets the largest power of two that is more than half full.
func (t *Table) sizesWith(newKey Value) (items, others int) {
	var byBits [maxArrayBits + 1]int // the number of keys whose array index has so many bits
	total := 0
	count := func(key Value) {
		total++
		if i, ok := arrayIndex(key, 1<<maxArrayBits); ok {
			byBits[bits.Len(uint(i))]++
		}
	}
	count(newKey)
	for i, v := range t.array {
		if v != nil {
			count(Number(i + 1))
		}
	}
	for _, n := range t.nodes {
		if n.value != nil {
			count(n.key)
		}
	}
	others, fitting := total, 0
	for b, n := range byBits {
		fitting += n
		if size := 1 << b; fitting > size/2 {
			items, others = size, total-fitting
		}
	}
	return items, others
}

// makeNodes replaces the nodes by free ones for a number of keys.
func (t *Table) makeNodes(keys int) {
	t.nodes = nil
	if keys > 0 {
		t.nodes = slices.Repeat([]node{{next: noNode}}, 1<<bits.Len(uint(keys-1)))
	}
	t.free = len(t.nodes)
}

// resize rebuilds a table with space for a number of items and of other keys. With many collisions, that takes quadratic time.
func (s *State) resize(t *Table, items, others int) {
	old := *t
	if items != len(old.array) {
		t.array = make([]Value, items)
		copy(t.array, old.array)
	}
	t.makeNodes(others)
	for i := items; i < len(old.array); i++ {
		if old.array[i] != nil {
			s.CheckTime()
			t.set(Number(i+1), old.array[i])
		}
	}
	for _, n := range slices.Backward(old.nodes) {
		if n.value != nil {
			s.CheckTime()
			t.set(n.key, n.value)
		}
	}
	s.allocate(t.bytes() - old.bytes())
}

// length returns an n for which t[n+1] is nil, and t[n] is not, unless n is 0.
func (t *Table) length() int {
	present, absent := 0, len(t.array)
	if endsInArray := absent > 0 && t.array[absent-1] == nil; !endsInArray {
		for present, absent = absent, absent+1; t.Item(absent) != nil; present, absent = absent, 2*absent {
			if absent >= math.MaxInt32/2 {
				return t.lengthToFirstHole()
			}
		}
	}
	for absent-present > 1 {
		if middle := present + (absent-present)/2; t.Item(middle) == nil {
			absent = middle
		} else {
			present = middle
		}
	}
	return present
}

func (t *Table) lengthToFirstHole() (n int) {
	for t.Item(n+1) != nil {
		n++
	}
	return n
}

// next returns the entry that follows a key, or the first one for nil. At the end it returns nil. ok is false for an unknown key.
func (t *Table) next(after Value) (key, value Value, ok bool) {
	position := 0 // counts the array, and then the nodes
	if i, inArray := arrayIndex(after, len(t.array)); inArray {
		position = i + 1
	} else if i := t.findNode(after); i != noNode {
		position = len(t.array) + int(i) + 1
	} else if after != nil {
		return nil, nil, false
	}
	for ; position < len(t.array); position++ {
		if v := t.array[position]; v != nil {
			return Number(position + 1), v, true
		}
	}
	for _, n := range t.nodes[position-len(t.array):] {
		if n.value != nil {
			return n.key, n.value, true
		}
	}
	return nil, nil, true
}

// All returns the entries in the order of pairs. The caller must not add keys meanwhile.
func (t *Table) All() iter.Seq2[Value, Value] {
	return func(yield func(key, value Value) bool) {
		for i, v := range t.array {
			if v != nil && !yield(Number(i+1), v) {
				return
			}
		}
		for _, n := range t.nodes {
			if n.value != nil && !yield(n.key, n.value) {
				return
			}
		}
	}
}
