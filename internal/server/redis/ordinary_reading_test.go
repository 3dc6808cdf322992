package redis_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// fillForReading writes keys of all types and states into the selected database, and returns their names.
func fillForReading(c *client) (keys []string) {
	c.t.Helper()
	for _, line := range []string{
		"SET string value", "SET empty ", "INCRBY counter 12", "SADD set a b ", "HSET hash a 1 b  c three", "HINCRBY sums a 5",
		"SET expiring value EXAT 4102444800", "SADD expiring-set a", "EXPIREAT expiring-set 4102444800",
		"SET expired value PXAT 1000", "SET deleted value", "DEL deleted", "INCR deleted-counter", "DEL deleted-counter",
		"SADD emptied-set a", "SREM emptied-set a", "HSET emptied-hash a 1", "HDEL emptied-hash a",
		"HINCRBY emptied-sums a 1", "HDEL emptied-sums a", "HINCRBY deleted-sums a 1", "DEL deleted-sums", "DEL missing",
	} {
		args := strings.Split(line, " ")
		if reply := c.do(args...); strings.HasPrefix(reply, "-") {
			c.t.Fatalf("%s: %s", line, reply)
		}
		keys = append(keys, args[1])
	}
	return slices.Compact(keys)
}

// readingCommands returns each reading command and GETEX with each key, and with valid and invalid arguments. None of
// them changes a key.
func readingCommands(keys []string) (commands [][]string) {
	names := []string{"getex"}
	for _, r := range exec.Readers() {
		names = append(names, r.Name)
	}
	for _, name := range names {
		commands = append(commands, []string{name})
		for _, key := range keys {
			commands = append(commands, []string{name, key}, []string{name, key, key})
			for _, rest := range []string{
				"", "a", "b", "x", "a x a", strings.Repeat("a x ", 10) + "b", "string hash missing",
				"0", "0 -1", "1 2", "-3 100", "5 1", "-1 -5", "0 x", "1.5 2",
				"0 MATCH [ab]", "0 MATCH ", "0 MATCH", "0 COUNT 10", "0 COUNT 0", "0 COUNT x", "x MATCH",
				"EX", "EX 0", "PX -1", "EXAT x", "EX 9223372036854775807", "EX 0 PERSIST",
			} {
				commands = append(commands, append([]string{name, key}, strings.Split(rest, " ")...))
			}
		}
	}
	return commands
}

func TestReadsAreTheSameInAllDatabases(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, ordinaryKeys)
		ordinary, guarded := connect(t, n.Addr()), connectGuarded(t, n)
		fillForReading(guarded)
		commands := readingCommands(fillForReading(ordinary))
		for _, protocol := range []string{"2", "3"} {
			ordinary.do("HELLO", protocol)
			guarded.do("HELLO", protocol)
			for _, args := range commands {
				a, b := ordinary.do(args...), guarded.do(args...)
				if strings.HasSuffix(args[0], "ttl") && isPositive(a) && isPositive(b) {
					continue // time passes between the two; EXPIRETIME compares the same keys exactly
				}
				if a != b {
					t.Errorf("RESP%s %q: database 0 replies %s, and database 1 %s", protocol, args, a, b)
				}
			}
		}
	})
}

func isPositive(reply string) bool { return reply[0] == ':' && reply[1] > '0' }

// Redis 7.2 gives these replies to commands that have more than one fault.
func TestReadsCheckInTheOrderOfRedis(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, ordinaryKeys)
		const wrongType = "-WRONGTYPE Operation against a key holding the wrong kind of value"
		for _, c := range []*client{connect(t, n.Addr()), connectGuarded(t, n)} {
			fillForReading(c)
			c.want("nil", "GETEX", "missing", "EX", "0")
			c.want(wrongType, "GETEX", "set", "EX", "0")
			c.want("-ERR syntax error", "GETEX", "missing", "EX")
			c.want("-ERR invalid cursor", "HSCAN", "string", "x")
			c.want(wrongType, "SSCAN", "string", "0", "MATCH")
			c.want("-ERR value is not an integer or out of range", "GETRANGE", "set", "0", "x")
		}
	})
}
