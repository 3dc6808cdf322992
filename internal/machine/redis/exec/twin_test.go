package exec

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// twin is a hash, set or sorted set as a plain map. Each of its steps draws a command, executes it, and returns it with its reply.
type twin struct {
	*rand.Rand
	entries map[string]int // the value or score of each name
}

// name returns one of a few names. Their lengths need one or two bytes, and some are the beginning of others.
func (w twin) name() string {
	return strings.Repeat("n", []int{0, 1, 2, 126, 127, 300}[w.IntN(6)]) + strconv.Itoa(w.IntN(12))
}

// names returns some names, which may repeat.
func (w twin) names() (all []string) {
	for range 1 + w.IntN(4) {
		all = append(all, w.name())
	}
	return all
}

func (w twin) remove(names []string) string {
	before := len(w.entries)
	for _, name := range names {
		delete(w.entries, name)
	}
	return strconv.Itoa(before - len(w.entries))
}

func (w twin) get(names []string) (replies []string) {
	for _, name := range names {
		if n, found := w.entries[name]; found {
			replies = append(replies, strconv.Itoa(n))
		} else {
			replies = append(replies, "nil")
		}
	}
	return replies
}

func (w twin) hashStep() (command, reply string) {
	names, before := w.names(), len(w.entries)
	switch w.IntN(6) {
	case 0, 1:
		command = "hset k"
		for _, name := range names {
			w.entries[name] = w.IntN(1000)
			command += fmt.Sprint(" ", name, " ", w.entries[name])
		}
		return command, strconv.Itoa(len(w.entries) - before)
	case 2:
		return "hdel k " + strings.Join(names, " "), w.remove(names)
	case 3:
		w.entries[names[0]] += 95
		return "hincrby k " + names[0] + " 95", strconv.Itoa(w.entries[names[0]])
	case 4:
		return "hlen k", strconv.Itoa(before)
	}
	return "hmget k " + strings.Join(names, " "), fmt.Sprint(w.get(names))
}

func (w twin) setStep() (command, reply string) {
	names, before := w.names(), len(w.entries)
	switch w.IntN(4) {
	case 0:
		for _, name := range names {
			w.entries[name] = 1
		}
		return "sadd k " + strings.Join(names, " "), strconv.Itoa(len(w.entries) - before)
	case 1:
		return "srem k " + strings.Join(names, " "), w.remove(names)
	case 2:
		return "smembers k", fmt.Sprint(slices.Sorted(maps.Keys(w.entries)))
	}
	return "smismember k " + strings.Join(names, " "), strings.ReplaceAll(fmt.Sprint(w.get(names)), "nil", "0")
}

// ranked returns the names in the order of a sorted set.
func (w twin) ranked() []string {
	return slices.SortedFunc(maps.Keys(w.entries), func(a, b string) int { return cmp.Or(w.entries[a]-w.entries[b], cmp.Compare(a, b)) })
}

func (w twin) sortedStep() (command, reply string) {
	names, before := w.names(), len(w.entries)
	low, high := w.IntN(10), w.IntN(10)
	inRange := slices.DeleteFunc(w.ranked(), func(name string) bool { return w.entries[name] <= low || w.entries[name] > high })
	reversed := w.ranked()
	slices.Reverse(reversed)
	switch w.IntN(16) {
	case 0:
		return "zrem k " + strings.Join(names, " "), w.remove(names)
	case 1:
		return fmt.Sprintf("zremrangebyscore k (%d %d", low, high), w.remove(inRange)
	case 2:
		return "zmscore k " + strings.Join(names, " "), fmt.Sprint(w.get(names))
	case 3:
		return "zrevrank k " + names[0], strings.Replace(strconv.Itoa(slices.Index(reversed, names[0])), "-1", "nil", 1)
	case 4:
		return fmt.Sprintf("zrevrange k %d %d", low, low+high), fmt.Sprint(part(reversed, low, high+1))
	case 5:
		slices.Reverse(inRange)
		return fmt.Sprintf("zrevrangebyscore k %d (%d limit 1 3", high, low), fmt.Sprint(part(inRange, 1, 3))
	case 6:
		return fmt.Sprintf("zrangebyscore k (%d %d limit 2 -1", low, high), fmt.Sprint(part(inRange, 2, before))
	case 7:
		var pairs []string
		for _, name := range part(reversed, 0, 2) {
			pairs = append(pairs, name, strconv.Itoa(w.entries[name]))
			delete(w.entries, name)
		}
		return "zpopmax k 2", fmt.Sprint(pairs)
	}
	command = "zadd k"
	for _, name := range names {
		w.entries[name] = w.IntN(10)
		command += fmt.Sprint(" ", w.entries[name], " ", name)
	}
	return command, strconv.Itoa(len(w.entries) - before)
}

// part returns up to n names after an offset.
func part(names []string, offset, n int) []string {
	names = names[min(offset, len(names)):]
	return names[:min(n, len(names))]
}

func (w twin) encodeFields(hasValues bool) []byte {
	b := []byte{1}
	for _, name := range slices.Sorted(maps.Keys(w.entries)) {
		value := ""
		if hasValues {
			value = strconv.Itoa(w.entries[name])
		}
		b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
		b = append(binary.AppendUvarint(b, uint64(len(value))), value...)
	}
	return b
}

func (w twin) encodeSorted() []byte {
	var members []kinds.Member
	for _, name := range w.ranked() {
		members = append(members, kinds.Member{Name: []byte(name), Score: float64(w.entries[name])})
	}
	return kinds.EncodeMembers(members)
}

// show returns a reply as the twin writes it.
func show(r Reply) string {
	switch r.Kind {
	case KindNull:
		return "nil"
	case KindInteger:
		return strconv.FormatInt(r.Number, 10)
	case KindArray, KindSet, KindPairs:
		var items []string
		for _, item := range r.Items {
			items = append(items, show(item))
		}
		return fmt.Sprint(items)
	default:
		return string(r.Data)
	}
}

func TestCollectionsAgreeWithTheirTwin(t *testing.T) {
	for name, kind := range map[string]struct {
		step   func(twin) (command, reply string)
		encode func(twin) []byte
	}{
		"hash":       {twin.hashStep, func(w twin) []byte { return w.encodeFields(true) }},
		"set":        {twin.setStep, func(w twin) []byte { return w.encodeFields(false) }},
		"sorted set": {twin.sortedStep, twin.encodeSorted},
	} {
		table := NewTable()
		for seed := range uint64(long.Or(50, 5)) {
			w := twin{rand.New(rand.NewPCG(seed, 0)), map[string]int{}}
			var v clientop.GuardedValue
			for range 200 {
				command, want := kind.step(w)
				before, saved := v.Data, bytes.Clone(v.Data)
				var reply Reply
				v, reply = parse(t, table, command).Apply(v, guardedEnv())
				switch {
				case show(reply) != want:
					t.Fatalf("%s, seed %d: %s returns %s; want %s", name, seed, command, show(reply), want)
				case v.Exists() != (len(w.entries) > 0), v.Exists() && !bytes.Equal(v.Data, kind.encode(w)):
					t.Fatalf("%s, seed %d: %s stores %q; want %q", name, seed, command, v.Data, kind.encode(w))
				case !bytes.Equal(before, saved):
					t.Fatalf("%s, seed %d: %s has changed its value in place", name, seed, command)
				}
			}
		}
	}
}

func TestRandomMembersAreDifferentAndEquallyLikely(t *testing.T) {
	const draws = 3000
	set, _ := apply(t, clientop.GuardedValue{}, "sadd k a b c")
	pop, env := parse(t, NewTable(), "spop k 2"), guardedEnv()
	seen := map[string]int{}
	for range draws {
		rest, taken := pop.Apply(set, env)
		seen[fmt.Sprintf("%s %q", show(taken), rest.Data)]++
	}
	for outcome, n := range seen {
		if len(seen) != 6 || n < draws/8 {
			t.Errorf("%s is one of %d outcomes, and occurs %d times", outcome, len(seen), n)
		}
	}
}
