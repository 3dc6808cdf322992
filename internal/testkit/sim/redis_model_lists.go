//go:build !js

package sim

import (
	"fmt"
	"slices"
	"strings"
)

// isForLists reports whether a command needs the format with lists.
func isForLists(name string) bool {
	return slices.Contains([]string{"lpush", "rpush", "lpop", "rpop", "lrem", "lrange", "rpoplpush"}, name)
}

// onList executes a command for one list.
func (m *redisModel) onList(name string, args []string) (reply string) {
	if m.isNot(redisList) {
		return redisWrongType
	}
	elements := strings.Fields(m.elements)
	switch n := len(elements); {
	case name == "lrange":
		return fmt.Sprint(elements)
	case name == "lpush":
		elements, reply = slices.Concat(args, elements), fmt.Sprint(n+1)
	case name == "rpush":
		elements, reply = slices.Concat(elements, args), fmt.Sprint(n+1)
	case name == "lrem":
		elements = slices.DeleteFunc(elements, func(element string) bool { return element == args[1] })
		reply = fmt.Sprint(n - len(elements))
	case n == 0:
		return redisNull
	case name == "lpop":
		elements, reply = elements[1:], elements[0]
	default:
		elements, reply = elements[:n-1], elements[n-1]
	}
	if joined := strings.Join(elements, " "); joined == "" {
		m.remove()
	} else if joined != m.elements {
		m.kind, m.elements, m.unchanged = redisList, joined, 0
	}
	return reply
}

// moveElement executes RPOPLPUSH.
func (m *redisModel) moveElement(to *redisModel) string {
	if m.kind == redisList && to.isNot(redisList) {
		return redisWrongType
	}
	element := m.onList("rpop", nil)
	if element != redisNull && element != redisWrongType {
		to.onList("lpush", []string{element})
	}
	return element
}
