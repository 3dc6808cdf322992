package redis_test

import (
	"strconv"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestFlushOutlastsItsClient(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, ordinaryKeys)
		c, other := connect(t, n.Addr()), connect(t, n.Addr())
		mset := []string{"MSET"}
		for i := range long.Or(5000, 200) {
			mset = append(mset, strconv.Itoa(i), "v")
		}
		c.send(encode("SELECT", "2") + encode(mset...) + encode("FLUSHDB") + encode("GET", "1") + encode(mset...))
		c.expect("+OK", "+OK", "+OK", "nil", "+OK")
		c.send(encode("FLUSHDB"))
		_ = c.conn.Close()
		other.want("+OK", "SELECT", "2")
		eventually.Reaches(t, "all keys are deleted", func() string { return other.do("DBSIZE") }, func(reply string) bool { return reply == ":0" })
	})
}
