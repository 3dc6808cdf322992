//go:build !js

package sim

import (
	"fmt"
	"strconv"
	"strings"
)

// executeWith executes a command that has a second key.
func (m *redisModel) executeWith(other *redisModel, words []string) string {
	exists, otherExists := m.kind != redisMissing, other.kind != redisMissing
	switch words[0] {
	case "rename":
		if !exists {
			return "ERR"
		}
		other.replace(m.redisValue)
		m.remove()
		return "OK"
	case "copy":
		copies := exists && (!otherExists || len(words) > 1)
		if copies {
			other.replace(m.redisValue)
		}
		return truth(copies)
	case "msetnx":
		if exists || otherExists {
			return "0"
		}
		other.set(words[1], nil, 0)
		m.set(words[1], nil, 0)
		return "1"
	case "unless":
		if !otherExists {
			m.set(words[1], nil, 0)
		}
		return truth(!otherExists)
	case "rpoplpush":
		return m.moveElement(other)
	case "smove":
		return m.move(other, words[1:])
	case "zrangestore":
		if other.isNot(redisSorted) {
			return redisWrongType
		}
		return m.store(redisValue{kind: redisSorted, fields: other.fields})
	case "zmpop":
		if exists {
			return m.popLowest()
		}
		return other.popLowest()
	}
	return m.combine(other, words[0])
}

// replace gives the key a value that another key has.
func (m *redisModel) replace(v redisValue) {
	m.redisValue, m.unchanged = v, 0
	m.reported = 0 // PTTL has said nothing about this key
}

// store gives the key a set or sorted set, and returns the number of its members.
func (m *redisModel) store(v redisValue) string {
	if v.countFields() == 0 {
		m.remove()
	} else {
		m.replace(v)
	}
	return strconv.Itoa(v.countFields())
}

func (v *redisValue) countFields() (n int) {
	for _, value := range v.fields {
		if value != "" {
			n++
		}
	}
	return n
}

// move executes SMOVE.
func (m *redisModel) move(to *redisModel, member []string) string {
	if m.kind != redisMissing && to.isNot(redisSet) {
		return redisWrongType
	}
	removed := m.onFields(redisSet, "srem", member)
	if removed == "1" {
		to.onFields(redisSet, "sadd", member)
	}
	return removed
}

// popLowest executes ZMPOP for one key. The reply lacks the name of the key; see redisCall.simplifyReplies.
func (m *redisModel) popLowest() string {
	switch {
	case m.kind == redisMissing:
		return redisNull
	case m.kind != redisSorted:
		return redisWrongType
	}
	lowest := strings.Fields(strings.Trim(m.list(), "[]"))[:2]
	m.onFields(redisSorted, "zrem", lowest[:1])
	return fmt.Sprint(lowest)
}

// combine executes a union, intersection or difference of sets or sorted sets. The STORE forms replace the first key.
func (m *redisModel) combine(other *redisModel, name string) string {
	result := redisModel{kind: redisSet}
	if name[0] == 'z' {
		result.kind = redisSorted
	}
	if m.isNot(redisSet) && m.isNot(result.kind) || other.isNot(redisSet) && other.isNot(result.kind) {
		return redisWrongType
	}
	operation, stores := strings.CutSuffix(name[1:], "store")
	operation, counts := strings.CutSuffix(operation, "card")
	for i := range redisFields {
		first, second := m.fields[i] != "", other.fields[i] != ""
		switch kept := map[string]bool{"union": first || second, "inter": first && second, "diff": first && !second}[operation]; {
		case kept && result.kind == redisSet:
			result.fields[i] = "member"
		case kept:
			result.fields[i] = strconv.Itoa(m.score(i) + other.score(i))
		}
	}
	switch {
	case stores:
		return m.store(result.redisValue)
	case counts:
		return strconv.Itoa(result.countFields())
	}
	return result.list()
}

// score returns the score of a member, which is 1 in a set, and 0 if it is missing.
func (m *redisModel) score(i int) int {
	if m.fields[i] == "member" {
		return 1
	}
	score, _ := strconv.Atoi(m.fields[i])
	return score
}
