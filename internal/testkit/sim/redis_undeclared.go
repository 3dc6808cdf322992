//go:build !js

package sim

import (
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// These scripts use keys that they do not declare. ARGV[1] is a new value, and the further arguments are the members of a redisKey.

// followScript gives the new value to the member that the number in KEYS[1] chooses. Its
// old value is returned, and chooses a further member, which is deleted.
const followScript = `
local function member(reply)
  local number = type(reply) == 'string' and tonumber(string.sub(reply, -4, -4)) or 0
  return ARGV[2 + number % (#ARGV - 1)]
end
local target = member(redis.pcall('get', KEYS[1]))
local old = redis.pcall('get', target)
redis.call('set', target, ARGV[1])
if type(old) ~= 'string' then return false end
redis.call('del', member(old))
return old`

// numberScript increments KEYS[1]. The last digit chooses the member that gets the new value, and its old value is returned.
const numberScript = `
local number = redis.pcall('incr', KEYS[1])
if type(number) ~= 'number' then return number end
local digit = tonumber(string.sub(redis.call('get', KEYS[1]), -1))
return redis.pcall('set', ARGV[2 + digit % (#ARGV - 1)], ARGV[1], 'get')`

// takeScript is the same for the head of the sorted set in KEYS[1], which it removes.
const takeScript = `
local head = redis.pcall('zpopmin', KEYS[1])
if head.err then return head end
if #head == 0 then return false end
return redis.pcall('set', ARGV[2 + head[1] % (#ARGV - 1)], ARGV[1], 'get')`

// drawScript is the same for a random member. It publishes its choice, so that the model can demand the choice of the first run.
const drawScript = `
local choice = math.random(#ARGV - 1) - 1
redis.call('publish', 'choice', choice)
return redis.pcall('set', ARGV[2 + choice], ARGV[1], 'get')`

// drawUndeclared returns a command with one of these scripts.
func (r *redisRun) drawUndeclared(k *redisKey, on int, value string) redisCommand {
	name := pick(r.rng, "follow", "number", "draw")
	if k.kind == redisSorted {
		name = pick(r.rng, name, "take")
	}
	return redisCommand{words: []string{name, value}, on: on, other: on, among: k.members, choice: &firstChoice{}}
}

// parseUndeclared is parseCommand for these scripts.
func (r *redisRun) parseUndeclared(k *redisKey, c redisCommand) exec.Command {
	args := [][]byte{[]byte(c.words[1])}
	for i := range c.among {
		args = append(args, k.member(i))
	}
	source := map[string]string{"follow": followScript, "number": numberScript, "take": takeScript, "draw": drawScript}[c.words[0]]
	effects := &exec.Effects{Client: c.choice}
	return effects.Collect(r.script(k, source, [][]byte{k.member(c.on)}, args))
}

// firstChoice is the member that the first run of drawScript has chosen.
type firstChoice struct {
	member  int
	isKnown bool
}

// MayUse implements exec.Client.
func (*firstChoice) MayUse(kvstore.Database, []byte, bool) string { return "" }

// Admit implements exec.Client.
func (c *firstChoice) Admit(m core.Publication, _ int) exec.Reply {
	if !c.isKnown {
		c.member, _ = strconv.Atoi(string(m.Data))
		c.isKnown = true
	}
	return exec.Integer(0)
}

// crowdSlots is the number of keys that countScript uses in turn.
const crowdSlots = 24

// countScript increments KEYS[1], and stores the number in the slot that it chooses. The ARGV[3] slots are the members from ARGV[2] on, whose
// names begin with ARGV[1]. It returns the number, or 0 if the slot lacks the number of the previous turn.
const countScript = `
local number = redis.call('incr', KEYS[1])
local previous = redis.call('set', ARGV[1] .. (ARGV[2] + number % ARGV[3]), number, 'get')
if tonumber(previous or 0) ~= math.max(0, number - ARGV[3]) then return 0 end
return number`

// useSlots lets the clients of a crowd increment member 0 with countScript. So many waiting scripts name their keys after one counter.
func (c *redisCrowd) useSlots() {
	c.common = []string{"count", c.name + ".", strconv.Itoa(c.members), strconv.Itoa(crowdSlots)}
	c.members += crowdSlots
}
