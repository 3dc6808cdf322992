package lua

import (
	"math"
	"strings"
)

// Go's collector frees memory, but cannot tell how much of it belongs to one run. So a run adds up what it allocates, and from
// time to time takes a census of what the script can still reach.

// What values count towards Limits.Bytes. Raising these sizes would break scripts that are close to the limit. They are the same on
// all platforms; Go needs up to three times as much for small values.
const (
	valueBytes    = 16 // in an array or on the stack
	nodeBytes     = 32
	stringBytes   = 16 // without its text
	tableBytes    = 32
	functionBytes = 24
	upvalueBytes  = 4
	cellBytes     = 16
)

// leastCensusBytes is what a run allocates before its first census, so that most runs need none.
const leastCensusBytes = 1 << 20

func (t *Table) bytes() int    { return tableBytes + valueBytes*len(t.array) + nodeBytes*len(t.nodes) }
func (f *Function) bytes() int { return functionBytes + upvalueBytes*len(f.upvalues) }

// mark is the number of the latest census that has reached an object.
type mark uint32

// shared is the mark of the immutable objects that all runs use. No census counts or changes them.
const shared mark = math.MaxUint32

func (m *mark) latest() *mark { return m }

// object is a value that has memory of its own.
type object interface{ latest() *mark }

type memory struct {
	untilCensus int  // bytes
	reserved    int  // bytes that running native functions hold outside of values
	census      mark // the latest one
}

// CheckBytes ends the run if n bytes are more than it may have. Call it before building a text that can be far larger than its parts.
func (s *State) CheckBytes(n int64) {
	if n > int64(s.limits.Bytes) {
		s.Stop("the script allocates more than %d MiB", s.limits.Bytes>>20)
	}
}

// Reserve counts memory as used until the running Native returns.
func (s *State) Reserve(bytes int) {
	s.memory.reserved += bytes
	s.allocate(bytes)
}

// allocate notes new memory. A value that the script cannot reach yet counts from the next census on.
func (s *State) allocate(bytes int) {
	s.memory.untilCensus -= bytes
	if s.memory.untilCensus < 0 {
		s.checkMemory()
	}
}

func (s *State) checkMemory() {
	used := s.takeCensus(nil)
	if used > s.limits.Bytes {
		used = s.takeCensus(map[string]string{})
	}
	s.CheckBytes(int64(used))
	s.planCensus(used)
}

// planCensus lets the memory double before the next census. Near the limit it allows an eighth of the limit, so that a run does
// not spend its time counting.
func (s *State) planCensus(used int) {
	allowed := max(s.limits.Bytes-used, s.limits.Bytes/8)
	s.memory.untilCensus = min(max(used, leastCensusBytes), allowed)
}

// census visits all objects that a script can reach. It does not recurse.
type census struct {
	mark      mark
	bytes     int
	pending   []Value           // reached, but not counted yet
	tables    []*Table          // those that may refer to objects which the census does not reach
	texts     map[string]string // see takeCensus
	checkTime func()
}

// takeCensus returns the memory in use, and clears weak tables. With a map for texts it is slower, and makes equal strings share
// their memory, as they do in Redis.
func (s *State) takeCensus(texts map[string]string) int {
	s.memory.census++
	c := &census{mark: s.memory.census, bytes: s.memory.reserved + valueBytes*s.top, texts: texts, checkTime: s.CheckTime}
	clear(s.stack[s.top:])
	s.frame.spare = nil // it refers to the upvalues of calls that have returned
	c.reach(s.Globals)
	c.reach(s.stringMetatable)
	for _, v := range s.stack[:s.top] {
		c.reach(v)
	}
	for len(c.pending) > 0 {
		s.CheckTime()
		v := c.pending[len(c.pending)-1]
		c.pending = c.pending[:len(c.pending)-1]
		c.count(v)
	}
	for _, t := range c.tables {
		c.sweep(t)
	}
	return c.bytes
}

func (c *census) isUnreached(v Value) bool {
	o, ok := v.(object)
	return ok && *o.latest() < c.mark
}

func (c *census) reach(v Value) {
	if !c.isUnreached(v) {
		return
	}
	*v.(object).latest() = c.mark
	if text, ok := v.(*String); ok {
		c.countString(text)
	} else {
		c.pending = append(c.pending, v)
	}
}

func (c *census) count(v Value) {
	switch v := v.(type) {
	case *Table:
		c.countTable(v)
	case *Function:
		c.bytes += v.bytes()
		for _, upvalue := range v.upvalues {
			c.reach(upvalue)
		}
	case *cell:
		c.bytes += cellBytes
		c.reach(v.value)
	}
}

func (c *census) countString(s *String) {
	if c.texts != nil {
		c.checkTime()
		if equal, ok := c.texts[s.text]; ok {
			s.text = equal
			return
		}
		c.texts[s.text] = s.text
	}
	c.bytes += stringBytes + len(s.text)
}

func (c *census) countTable(t *Table) {
	c.bytes += t.bytes()
	if t.metatable != nil {
		c.reach(t.metatable)
	}
	mode, _ := ToText(t.metatable.Field("__mode"))
	weakKeys, weakValues := strings.Contains(mode, "k"), strings.Contains(mode, "v")
	follow := func(v Value, weak bool) {
		if !weak || is[*String](v) {
			c.reach(v)
		}
	}
	for _, v := range t.array {
		follow(v, weakValues)
	}
	hasRemoved := false
	for _, n := range t.nodes {
		if n.value != nil {
			follow(n.key, weakKeys)
			follow(n.value, weakValues)
		} else if n.key != nil {
			hasRemoved = true
		}
	}
	if weakKeys || weakValues || hasRemoved {
		c.tables = append(c.tables, t)
	}
}

// sweep removes the references to objects that were not reached: entries of a weak table, and keys of removed entries.
// A short string stays as a key, because the script may give next an equal one.
func (c *census) sweep(t *Table) {
	for i, v := range t.array {
		if c.isUnreached(v) {
			t.array[i] = nil
		}
	}
	for i := range t.nodes {
		n := &t.nodes[i]
		if c.isUnreached(n.key) || c.isUnreached(n.value) {
			n.value = nil
		}
		key, isString := n.key.(*String)
		if isShort := isString && len(key.text) <= maxShortBytes; c.isUnreached(n.key) && !isShort {
			n.key = Number(math.NaN()) // equals no key, and keeps the node in its chain
		}
	}
}
