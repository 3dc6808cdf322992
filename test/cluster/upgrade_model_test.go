//go:build upgrade

package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// command is a change of a key, written as a command of Redis: SET key value [PX ms], DEL key,
// INCRBY key n, SADD key member, SREM key member, HSET key field value, HDEL key field or
// HINCRBY key field n.
type command []string

// keyType is the type of a key in the paths of the HTTP API.
type keyType string

const (
	isValue   keyType = "kv"
	isCounter keyType = "counters"
	isSet     keyType = "sets"
	isMap     keyType = "maps"
)

// content is the content of a key: the members of a set, the fields of a map with their values, or
// the value of any other key under "". A key that does not exist has no content.
type content map[string]string

// model knows what clients have written to values, counters, sets and maps, and what a read may find.
// internal/testkit/audit does the same for siblings. All times are passed in.
type model struct {
	numbers []*number
	items   []*item
}

// number is a counter, or a counter in a map, to which all clients add.
type number struct {
	typ          keyType
	key, field   string
	acknowledged int64
	unknown      []int64 // what may have been added or not
	history      []event
}

// item is something that only one client changes: a value, a member of a set, a field of a map, or a
// whole key of any type.
type item struct {
	typ           keyType
	key, field    string
	write, remove string // names of the commands
	states        []state
	changeable    time.Time // when the next change may begin
	retired       bool      // after a change with an unknown outcome there are no others
	history       []event
}

// state is a state in which a read may find an item.
type state struct {
	exists bool
	value  string
	ttl    time.Duration // 0: the value never expires
	// The value expires between these times.
	earliestExpiry, latestExpiry time.Time
}

// event is a line of a history.
type event struct {
	at   time.Time
	text string
}

// changePause is the time between two changes of an item. A node may execute a write up to 10 s after
// it was first forwarded, also if another node has already answered for it. It would undo a change that
// was made meanwhile (contributing/design.md, "Late and repeated writes").
const changePause = 11 * time.Second

// clockError allows for the difference between the clocks of the nodes, which expire values, and the one
// that the test uses.
const clockError = 100 * time.Millisecond

// maxUnknown limits the time to check a number, which doubles with each unknown outcome.
const maxUnknown = 14

// newItem returns the n-th item of a client.
func newItem(client string, n int) *item {
	own, shared := fmt.Sprintf("%s-%d", client, n), fmt.Sprint(n/6%4)
	it := [...]item{
		{typ: isValue, key: "value-" + own, write: "SET", remove: "DEL"},
		{typ: isCounter, key: "counter-" + own, write: "INCRBY", remove: "DEL"},
		{typ: isSet, key: "set-" + shared, field: own, write: "SADD", remove: "SREM"},
		{typ: isSet, key: "set-" + own, field: "member", write: "SADD", remove: "DEL"},
		{typ: isMap, key: "map-" + shared, field: own, write: "HSET", remove: "HDEL"},
		{typ: isMap, key: "map-" + own, field: "field", write: "HSET", remove: "DEL"},
	}[n%6]
	it.states = []state{{}}
	return &it
}

// next returns the next change of an item, and the state after it. value is new, and a number.
func (it *item) next(rng *rand.Rand, value string) (command, state) {
	replaces := it.write == "SET" || it.write == "HSET" // the others add to what exists
	if it.states[0].exists && (!replaces || rng.IntN(2) == 0) {
		if it.remove == "DEL" {
			return command{"DEL", it.key}, state{}
		}
		return command{it.remove, it.key, it.field}, state{}
	}
	switch it.write {
	case "SADD":
		return command{"SADD", it.key, it.field}, state{exists: true}
	case "HSET":
		return command{"HSET", it.key, it.field, value}, state{exists: true, value: value}
	}
	after := state{exists: true, value: value}
	if it.write == "SET" && rng.IntN(2) == 0 {
		after.ttl = time.Duration(2000+rng.IntN(20_000)) * time.Millisecond
		return command{"SET", it.key, value, "PX", fmt.Sprint(after.ttl.Milliseconds())}, after
	}
	return command{it.write, it.key, value}, after
}

// changed records a change between two times.
func (it *item) changed(after state, outcome audit.Outcome, began, ended time.Time, what string) {
	it.history = append(it.history, event{ended, what})
	it.changeable = ended.Add(changePause)
	after.earliestExpiry, after.latestExpiry = began.Add(after.ttl-clockError), ended.Add(after.ttl+clockError)
	switch outcome {
	case audit.Done:
		it.states = []state{after}
	case audit.Unknown:
		after.latestExpiry = after.latestExpiry.Add(changePause) // it may be executed later
		it.states, it.retired = append(it.states, after), true
	case audit.NotWritten:
		it.changeable = began
	}
}

// changed records an addition that ended at a time.
func (n *number) changed(amount int64, outcome audit.Outcome, ended time.Time, what string) {
	n.history = append(n.history, event{ended, what})
	switch outcome {
	case audit.Done:
		n.acknowledged += amount
	case audit.Unknown:
		n.unknown = append(n.unknown, amount)
	case audit.NotWritten:
	}
}

// check returns what is wrong with the content that a read between two times has found, or "".
func (it *item) check(c content, began, ended time.Time) string {
	value, exists := c[it.field]
	var allowed []string
	for _, s := range it.states {
		if s.exists && (s.ttl == 0 || began.Before(s.latestExpiry)) {
			allowed = append(allowed, shown(s.value, true))
			if exists && value == s.value {
				return ""
			}
		}
		if !s.exists || s.ttl > 0 && ended.After(s.earliestExpiry) {
			allowed = append(allowed, shown("", false))
			if !exists {
				return ""
			}
		}
	}
	return fmt.Sprintf("%s: found %s, expected %s", nameOf(it.key, it.field), shown(value, exists), strings.Join(allowed, " or "))
}

// check returns what is wrong with the content, or "". Each acknowledged addition must count once, and each
// with an unknown outcome at most once. Amounts are random, so that no others have the same sum.
func (n *number) check(c content) string {
	value, exists := c[n.field]
	sums := []int64{n.acknowledged}
	for _, u := range n.unknown {
		for _, s := range sums {
			sums = append(sums, s+u)
		}
	}
	found, err := strconv.ParseInt(cmp.Or(value, "0"), 10, 64)
	if err == nil && slices.Contains(sums, found) {
		return ""
	}
	expected := fmt.Sprint(n.acknowledged)
	if len(n.unknown) > 0 {
		expected += fmt.Sprintf(" and any of %v more", n.unknown)
	}
	return fmt.Sprintf("%s: found %s, expected %s", nameOf(n.key, n.field), shown(value, exists), expected)
}

func nameOf(key, field string) string {
	if field == "" {
		return key
	}
	return field + " in " + key
}

func shown(value string, exists bool) string {
	switch {
	case !exists:
		return "nothing"
	case value == "":
		return "the member"
	}
	return value
}

// keys returns the types of all keys.
func (m *model) keys() map[string]keyType {
	all := make(map[string]keyType)
	for _, it := range m.items {
		all[it.key] = it.typ
	}
	for _, n := range m.numbers {
		all[n.key] = n.typ
	}
	return all
}

// fault is something that a read should not have found.
type fault struct {
	text    string
	history []event
}

// check returns all faults of a key, whose content was read between two times.
func (m *model) check(key string, c content, began, ended time.Time) (faults []fault) {
	add := func(text string, history []event) {
		if text != "" {
			faults = append(faults, fault{text, history})
		}
	}
	unwritten := maps.Clone(c)
	for _, it := range m.items {
		if it.key == key {
			add(it.check(c, began, ended), it.history)
			delete(unwritten, it.field)
		}
	}
	for _, n := range m.numbers {
		if n.key == key {
			add(n.check(c), n.history)
			delete(unwritten, n.field)
		}
	}
	for _, field := range slices.Sorted(maps.Keys(unwritten)) {
		add(fmt.Sprintf("%s: found %s, which nobody has written", nameOf(key, field), shown(unwritten[field], true)), nil)
	}
	return faults
}
