//go:build !js

package sim

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// redisFields is the number of fields that a hash or set can have. Their names are "0", "1" and so on.
const redisFields = 2

// redisMembers is the highest number of members of a redisKey.
const redisMembers = 4

type redisKind uint8

const (
	redisMissing redisKind = iota
	redisString
	redisHash
	redisSet
	redisSorted
	redisList
)

// Replies as showReplies writes them.
const (
	redisNull      = "nil"
	redisWrongType = "WRONGTYPE"
)

// redisStore is a Redis that executes one call at a time. It shares no code with the product.
type redisStore struct {
	keys      [redisMembers]redisModel
	notBefore time.Duration // no further call takes effect earlier, because a value has expired; 0: no limit
}

// redisModel is a key of a redisStore.
type redisModel struct {
	redisValue
	// These have a bit for each WATCH whose transaction has not come yet.
	unchanged uint64 // the key was not written since
	missing   uint64 // it has found no value

	evictable time.Duration // from when an eviction may delete the value; 0: never
}

type redisValue struct {
	kind     redisKind
	text     string
	elements string              // of a list, with spaces between them
	fields   [redisFields]string // empty: missing
	reversed bool                // the hash has both fields, and "1" comes first
	lasts    time.Duration       // until then at least, and perhaps longer; 0: the value has no TTL
	reported time.Duration       // it also lasts until then, because PTTL has said so
}

// judge checks that the model can give the replies of a key, if each call takes effect at one moment while its client
// waits. A call with an unknown outcome takes effect at any later moment, which can be after all others. For
// several members, that is strict serializability.
func (k *redisKey) judge() error {
	return k.findOrder(func(*redisCall) time.Duration { return 0 })
}

// findOrder is judge, but a call with an unknown outcome takes effect before its limit or never, unless that limit is 0.
func (k *redisKey) findOrder(limit func(*redisCall) time.Duration) error {
	var history []porcupine.Operation
	for _, c := range k.calls {
		call := *c
		if k.retiredAt != 0 && call.ended >= k.retiredAt || call.outcome == redisUnknown {
			call.outcome, call.ended = redisUnknown, cmp.Or(limit(c), math.MaxInt64)
		}
		if call.outcome != redisFailed && (k.retiredAt == 0 || call.began < k.retiredAt) {
			history = append(history, porcupine.Operation{Input: &call, Call: int64(call.began), Return: int64(call.ended)})
		}
	}
	steps, furthest := 0, &redisCall{}
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{redisStore{}} },
		Step: func(state, input, _ any) []any {
			call := input.(*redisCall)
			if steps++; steps > maxJudgeSteps {
				return nil
			}
			if call.began > furthest.began {
				furthest = call
			}
			states := state.(redisStore).next(call)
			if call.outcome == redisUnknown && call.ended != math.MaxInt64 {
				states = append(states, state) // it never takes effect
			}
			return states
		},
	}
	if !porcupine.CheckOperations(model.ToModel(), history) {
		return fmt.Errorf("the replies for %s have no valid order (%d steps); the search got as far as %v", k.name, steps, furthest)
	}
	return nil
}

// String describes a command, without the address of its choice, which would differ between two runs of a seed.
func (c redisCommand) String() string {
	return fmt.Sprintf("{%v %d %d %d}", c.words, c.on, c.other, c.among)
}

// String describes a call and its replies.
func (c *redisCall) String() string {
	return fmt.Sprintf("%v with the watch %#x at %.6f s, and the replies %q", c.commands, c.watch, c.began.Seconds(), c.replies)
}

// uses reports whether a call depends on a member.
func (c *redisCall) uses(member int) bool {
	return c.watch != 0 && c.watchOn == member ||
		slices.ContainsFunc(c.commands, func(command redisCommand) bool {
			return command.on == member || command.other == member || member < command.among
		})
}

// next returns the states that a call can leave: each of its values may have expired or been evicted before it, or not.
func (s redisStore) next(call *redisCall) (states []any) {
	before := []redisStore{s}
	for i, m := range s.keys {
		gone := m.goneFrom()
		if gone > call.ended || gone == core.Never || !call.uses(i) {
			continue
		}
		for _, expired := range before {
			expired.notBefore = max(expired.notBefore, gone)
			expired.keys[i].remove()
			before = append(before, expired)
		}
	}
	for _, s := range before {
		if s.notBefore <= call.began {
			s.notBefore = 0
		}
		if s.notBefore > call.ended {
			continue
		}
		old := s.keys
		if replies := s.call(call); call.outcome == redisUnknown || slices.Equal(replies, call.replies) {
			s.noteNewValues(&old, call)
			states = append(states, s)
		}
	}
	return states
}

// goneFrom returns the earliest time at which the value may disappear without a command, or core.Never.
func (m *redisModel) goneFrom() time.Duration {
	at := cmp.Or(m.evictable, core.Never)
	if m.lasts != 0 {
		at = min(at, max(m.lasts, m.reported))
	}
	return at
}

// noteNewValues protects the values that a call has changed from the evictions that began before it.
func (s *redisStore) noteNewValues(old *[redisMembers]redisModel, call *redisCall) {
	for i := range s.keys {
		m := &s.keys[i]
		isNew := m.kind != old[i].kind || m.text != old[i].text || m.elements != old[i].elements || m.fields != old[i].fields || m.reversed != old[i].reversed
		if m.kind != redisMissing && (isNew || m.evictable == 0 && call.uses(i)) { // the call may have deleted and rewritten it
			m.evictable = call.evictable[i]
		}
	}
}

// call executes a call, and returns its replies.
func (s *redisStore) call(c *redisCall) (replies []string) {
	m := &s.keys[c.watchOn]
	if len(c.commands) == 0 {
		m.unchanged |= c.watch
		if m.kind == redisMissing {
			m.missing |= c.watch
		}
		return []string{"OK"}
	}
	if c.watch != 0 && m.endWatch(c) {
		return nil
	}
	for i, command := range c.commands {
		switch m, words := &s.keys[command.on], command.words; {
		case isForLists(words[0]) && !c.hasAgreed:
			replies = append(replies, "ERR")
		case command.among > 0:
			replies = append(replies, s.undeclared(command))
		case command.other != command.on:
			replies = append(replies, m.executeWith(&s.keys[command.other], words))
		case words[0] == "pttl" && m.lasts != 0 && c.outcome == redisReplied && i < len(c.replies):
			left := max(0, milliseconds(c.replies[i])) // any time is right, if the value then lasts so long
			m.reported = max(m.reported, c.began+left)
			replies = append(replies, fmt.Sprint(left.Milliseconds()))
		case words[0] == "hset", words[0] == "hincrby":
			onlySecond := m.kind == redisHash && m.fields[0] == ""
			replies = append(replies, m.execute(words[0], words[1:], c.began))
			m.reversed = m.reversed || onlySecond && m.fields[0] != "" && c.hasAgreed
		case words[0] == "hrandfield": // simplifyReplies has sorted its reply
			sorted := *m
			sorted.reversed = false
			replies = append(replies, sorted.onFields(redisHash, words[0], nil))
		default:
			replies = append(replies, m.execute(words[0], words[1:], c.began))
		}
	}
	return replies
}

// undeclared executes a script of redis_undeclared.go.
func (s *redisStore) undeclared(c redisCommand) string {
	m, target := &s.keys[c.on], 0
	switch c.words[0] {
	case "follow":
		return s.follow(c)
	case "draw":
		target = c.choice.member
	case "number":
		if reply := m.onString("incr", nil, 0); reply != m.text {
			return reply
		}
		target = int(m.text[len(m.text)-1] - '0')
	case "take":
		if m.kind == redisMissing {
			return redisNull
		}
		if m.kind != redisSorted {
			return redisWrongType
		}
		head := m.list()[1:2]
		m.onFields(redisSorted, "zrem", []string{head})
		target, _ = strconv.Atoi(head)
	}
	return s.keys[target%c.among].set(c.words[1], []string{"get"}, 0)
}

// follow executes followScript.
func (s *redisStore) follow(c redisCommand) string {
	member := func(text string) *redisModel {
		const digit = 4 // from the end; values begin as multiples of 1,000
		if len(text) < digit {
			return &s.keys[0]
		}
		return &s.keys[int(text[len(text)-digit]-'0')%c.among]
	}
	target := member(s.keys[c.on].text)
	old := target.text
	target.set(c.words[1], nil, 0)
	if old == "" {
		return redisNull
	}
	member(old).remove()
	return old
}

// execute executes a command that its client has sent at a time.
func (m *redisModel) execute(name string, args []string, sent time.Duration) string {
	exists := m.kind != redisMissing
	switch name {
	case "del":
		m.remove()
		return truth(exists)
	case "pexpire":
		if exists {
			m.lasts, m.reported, m.unchanged = sent+milliseconds(args[0]), 0, 0
		}
		return truth(exists)
	case "persist":
		had := m.lasts != 0
		if had {
			m.lasts, m.reported, m.unchanged = 0, 0, 0
		}
		return truth(had)
	case "pttl": // of a key without a TTL
		if exists {
			return "-1"
		}
		return "-2"
	case "set":
		return m.set(args[0], args[1:], sent)
	case "add":
		return m.add(args, sent)
	case "get", "incr", "append", "eval":
		return m.onString(name, args, sent)
	case "lpush", "rpush", "lpop", "rpop", "lrem", "lrange":
		return m.onList(name, args)
	case "sadd", "srem", "smembers":
		return m.onFields(redisSet, name, args)
	case "zadd", "zincrby":
		return m.onFields(redisSorted, name, []string{args[1], args[0]})
	case "zrem":
		return m.onFields(redisSorted, name, args)
	case "zrange":
		return m.onFields(redisSorted, name, nil)
	}
	return m.onFields(redisHash, name, args)
}

func (m *redisModel) set(value string, options []string, sent time.Duration) string {
	has := func(option string) bool { return slices.Contains(options, option) }
	if has("get") && m.isNot(redisString) {
		return redisWrongType
	}
	reply, before := redisNull, cmp.Or(m.text, redisNull)
	if exists := m.kind != redisMissing; exists && !has("nx") || !exists && !has("xx") {
		v := redisValue{kind: redisString, text: value}
		if has("keepttl") {
			v.lasts, v.reported = m.lasts, m.reported
		} else if has("px") {
			v.lasts = sent + milliseconds(options[slices.Index(options, "px")+1])
		}
		reply, m.redisValue, m.unchanged = "OK", v, 0
	}
	if has("get") {
		return before
	}
	return reply
}

func (m *redisModel) onString(name string, args []string, sent time.Duration) string {
	switch {
	case m.isNot(redisString):
		return redisWrongType
	case name == "get":
		return cmp.Or(m.text, redisNull)
	case name == "append":
		m.kind, m.text, m.unchanged = redisString, m.text+args[0], 0
		return strconv.Itoa(len(m.text))
	case name == "incr":
		n, err := strconv.ParseInt(cmp.Or(m.text, "0"), 10, 64)
		if err != nil {
			return "ERR"
		}
		m.kind, m.text, m.unchanged = redisString, fmt.Sprint(n+1), 0
		return m.text
	case m.kind == redisMissing || m.text != args[1]:
		return "0"
	case args[0] == releaseScript:
		return m.execute("del", nil, sent)
	}
	return m.execute("pexpire", args[2:], sent)
}

func (m *redisModel) onFields(kind redisKind, name string, args []string) string {
	if m.isNot(kind) {
		return redisWrongType
	}
	if len(args) == 0 {
		return m.list()
	}
	i, _ := strconv.Atoi(args[0])
	old, value := m.fields[i], ""
	reply := truth(old == "")
	switch name {
	case "hset", "zadd":
		value = args[1]
	case "sadd":
		value = "member"
	case "hincrby", "zincrby":
		n, _ := strconv.Atoi(old)
		value = strconv.Itoa(n + 1)
		reply = value
	default:
		reply = truth(old != "")
	}
	if value != old {
		m.kind, m.fields[i], m.unchanged = kind, value, 0
	}
	m.reversed = m.reversed && value != ""
	if m.fields == [redisFields]string{} {
		m.remove()
	}
	return reply
}

// list returns the reply of HGETALL, SMEMBERS or ZRANGE.
func (m *redisModel) list() string {
	var words []string
	order := [redisFields]int{0, 1}
	first, _ := strconv.Atoi(m.fields[0])
	if second, _ := strconv.Atoi(m.fields[1]); m.reversed || m.kind == redisSorted && second < first {
		slices.Reverse(order[:])
	}
	for _, i := range order {
		value := m.fields[i]
		if value != "" {
			words = append(words, strconv.Itoa(i))
		}
		if value != "" && m.kind != redisSet {
			words = append(words, value)
		}
	}
	return fmt.Sprint(words)
}

func (m *redisModel) remove() {
	if m.kind != redisMissing {
		*m = redisModel{missing: m.missing}
	}
}

func (m *redisModel) isNot(kind redisKind) bool { return m.kind != redisMissing && m.kind != kind }

func truth(yes bool) string {
	if yes {
		return "1"
	}
	return "0"
}

func milliseconds(number string) time.Duration {
	n, _ := strconv.Atoi(number)
	return time.Duration(n) * time.Millisecond
}

// showReplies returns the text of a reply, or of each reply of a transaction. Of an error it has only the code.
func showReplies(r exec.Reply, multi bool) (texts []string) {
	if multi {
		for _, item := range r.Items {
			texts = append(texts, showReplies(item, false)...)
		}
		return texts
	}
	text := string(r.Data)
	switch r.Kind {
	case exec.KindNull, exec.KindNullArray:
		text = redisNull
	case exec.KindInteger:
		text = fmt.Sprint(r.Number)
	case exec.KindError:
		text, _, _ = strings.Cut(text, " ")
	case exec.KindMap, exec.KindSet, exec.KindPairs, exec.KindArray, exec.KindByKey:
		text = fmt.Sprint(showReplies(r, true))
	default:
	}
	return []string{text}
}
