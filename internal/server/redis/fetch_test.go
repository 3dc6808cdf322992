package redis_test

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

const noScript = "-NOSCRIPT No matching script. Please use EVAL."

// load sends SCRIPT LOAD, and returns the SHA.
func (c *client) load(source string) string {
	c.t.Helper()
	return strings.Trim(c.do("SCRIPT", "LOAD", source), `"`)
}

// awaitReply repeats a command until it gets a reply. A search can time out on a busy machine.
func (c *client) awaitReply(want string, args ...string) {
	c.t.Helper()
	eventually.Reaches(c.t, "the reply "+want, func() string { return c.do(args...) }, func(got string) bool { return got == want })
}

func TestScriptsOfOtherNodes(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3, ordinaryKeys))
		a, b, c := connectGuarded(t, nodes[0]), connectGuarded(t, nodes[1]), connectGuarded(t, nodes[2])
		unknown := strings.Repeat("0", 40)

		// Each command fetches.
		b.awaitReply(":1", "EVALSHA", strings.ToUpper(a.load("return redis.call('INCR', KEYS[1])")), "1", "k")
		b.awaitReply(`"1"`, "EVALSHA_RO", a.load("return redis.call('GET', KEYS[1])"), "1", "k")
		b.awaitReply("[:1 :0]", "SCRIPT", "EXISTS", a.load(""), unknown)
		b.awaitReply(":2", "EVALSHA", a.load("return 2"+strings.Repeat(" ", 64<<10-len("return 2"))), "0")
		b.want(noScript, "EVALSHA", unknown, "0")
		queued := a.load("return 3")
		eventually.True(t, "a transaction with the script", func() bool {
			b.do("MULTI")
			b.do("EVALSHA", queued, "0")
			return b.do("EXEC") == "[:3]"
		})

		// After a flush, neither the original nor a later copy is fetched, until a client sends the source again.
		sha := a.load("return 4")
		b.want("+OK", "SCRIPT", "FLUSH")
		c.awaitReply(":4", "EVALSHA", sha, "0")
		a.want(":4", "EVALSHA", sha, "0")
		b.want(noScript, "EVALSHA", sha, "0")
		b.want("[:0 :0]", "SCRIPT", "EXISTS", sha, queued)
		c.want(":4", "EVAL", "return 4", "0")
		b.awaitReply(":4", "EVALSHA", sha, "0")

		// A dead peer does not hide the scripts of the others, and its own scripts survive only as copies.
		copied, lost := a.load("return 5"), a.load("return 6")
		c.awaitReply(":5", "EVALSHA", copied, "0")
		if err := nodes[0].Stop(); err != nil {
			t.Fatal(err)
		}
		b.awaitReply(":5", "EVALSHA", copied, "0")
		b.want(noScript, "EVALSHA", lost, "0")
	})
}
