package redis_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// ann may read stock/, and read and write cart/.
func TestSourcesNeedOnlyTheRightToRead(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t, ordinaryKeys, func(c *dynamo.Config) { c.Users = usersFile(t) }).Addr())
		c.want("+OK", "AUTH", "ann", secret)
		c.want("+OK", "SELECT", "1")
		for _, form := range []string{
			"SUNIONSTORE to from", "SINTERSTORE to to from", "SDIFFSTORE to from", "ZUNIONSTORE to 1 from", "ZINTERSTORE to 2 to from",
			"ZDIFFSTORE to 1 from", "ZRANGESTORE to from 0 -1", "COPY from to",
		} {
			command := func(to, from string) []string {
				return strings.Fields(strings.NewReplacer("to", to, "from", from).Replace(form))
			}
			c.want(":0", command("cart/1", "stock/1")...)
			c.want("+OK", "MULTI")
			c.want("+QUEUED", command("cart/1", "stock/1")...)
			c.want("[:0]", "EXEC")
			for _, refused := range [][]string{command("stock/1", "cart/1"), command("cart/1", "user/1")} {
				if got := c.do(refused...); !strings.HasPrefix(got, "-NOPERM") {
					t.Errorf("%q: %s", refused, got)
				}
			}
		}
	})
}

func TestHitsAndMisses(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		for _, database := range []string{"0", "100"} {
			c := connect(t, testnode.StartAlone(t, ordinaryKeys).Addr())
			for _, command := range []string{
				"SELECT " + database, "SET a 1", "INCR a", "HSET h f v", "DEL none", // these do not count
				"GET a", "GET none", "MGET a none", "EXISTS a none", "HGET h other", "TTL none", "GETEX a", "GETDEL none", "SET a 2 GET",
				"MULTI", "GET a", "INCR a", "STRLEN a", "EXEC",
			} {
				c.do(strings.Fields(command)...)
			}
			if got := c.do("INFO", "stats"); !strings.Contains(got, `keyspace_hits:8\r\nkeyspace_misses:5\r\n`) {
				t.Errorf("database %s: %s", database, got)
			}
		}
	})
}

func TestUsedMemoryIsWhatMaxMemoryLimits(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		const limit, valueBytes = 64 << 20, 1 << 20
		c := connect(t, testnode.StartAlone(t, ordinaryKeys, func(c *dynamo.Config) { c.MaxMemoryBytes = limit }).Addr())
		c.want("+OK", "SET", "a", strings.Repeat("x", valueBytes))
		_, text, _ := strings.Cut(c.do("INFO", "memory"), "used_memory:")
		var used int
		if _, err := fmt.Sscanf(text, "%d", &used); err != nil || used < valueBytes || used > valueBytes+64<<10 {
			t.Errorf("used_memory is %d for a value of %d bytes: %v", used, valueBytes, err)
		}
	})
}

// In this mode, Go panics if a program uses an algorithm that FIPS 140-3 does not approve. It can only be set for a new process.
func TestCommandsWorkWithOnlyFIPSAlgorithms(t *testing.T) {
	long.Only(t)
	tests := exec.CommandContext(t.Context(), os.Args[0], "-test.run=TestScripts/guarded_scripts|TestSourcesNeedOnlyTheRightToRead")
	tests.Env = append(os.Environ(), "GODEBUG=fips140=only")
	if out, err := tests.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
}
