package redis_test

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// Commands arrive in parts of any size, on many connections that share goroutines and buffers.
func TestCommandsInParts(t *testing.T) {
	testnode.UseSockets(t, "the poller reads only sockets")
	n := testnode.StartAlone(t)
	var all sync.WaitGroup
	for i := range 24 {
		c := connect(t, n.Addr())
		all.Go(func() {
			key := fmt.Sprint("k", i)
			for turn := range 20 {
				value := strings.Repeat(fmt.Sprint(i, "/", turn, " "), 1+i*i*turn)
				data := encode("SET", key, value) + encode("GET", key) + encode("HSET", "h"+key, "f", value) + encode("HGET", "h"+key, "f")
				cut := (7*turn + i) * len(data) / 160
				_, err := io.WriteString(c.conn, data[:cut])
				if _, rest := io.WriteString(c.conn, data[cut:]); errors.Join(err, rest) != nil {
					t.Error(err, rest)
					return
				}
				for _, want := range []string{"+OK", `"` + value + `"`, ":", `"` + value + `"`} {
					if got, err := c.read(); err != nil || !strings.HasPrefix(got, want) {
						t.Errorf("connection %d, turn %d: got %.50s, %v; want %.50s", i, turn, got, err, want)
						return
					}
				}
			}
		})
	}
	all.Wait()
}

// A client that has sent half of a command, or whose commands wait for each other, delays no other one.
func TestStalledClientsDelayNoOthers(t *testing.T) {
	testnode.UseSockets(t, "the poller reads only sockets")
	n := testnode.StartAlone(t)
	other := connect(t, n.Addr())
	other.want("+OK", "SET", "large", strings.Repeat("x", 1<<16))
	var halves []*client
	for range 2 * runtime.GOMAXPROCS(0) { // at least one for each poller
		half, ordered := connect(t, n.Addr()), connect(t, n.Addr())
		half.want("+PONG", "PING")
		ordered.want("+PONG", "PING")
		half.send("*2\r\n$4\r\nECHO\r\n$2\r\no")
		ordered.send(strings.Repeat(encode("STRLEN", "large")+encode("SET", "k", "v")+encode("GET", "k"), 20) + encode("GET", "large"))
		halves = append(halves, half)
		other.want(":65536", "STRLEN", "large")
	}
	for _, half := range halves {
		half.send("k\r\n")
		if got := half.reply(); got != `"ok"` {
			t.Error(got)
		}
	}
}

// The session of an idle connection ends when the node closes it for a new one.
func TestIdleConnectionMakesRoom(t *testing.T) {
	testnode.UseSockets(t, "the poller reads only sockets")
	n := testnode.StartAlone(t, func(c *dynamo.Config) { c.MaxConnections = 2 })
	first := connect(t, n.Addr())
	first.want("+OK", "CLIENT", "SETNAME", "first")
	connect(t, n.Addr()).want("+PONG", "PING")
	third := connect(t, n.Addr())
	third.want("+PONG", "PING")
	first.wantEnd()
	eventually.Succeeds(t, "the session ends", func() error {
		if list := third.do("CLIENT", "LIST"); strings.Contains(list, "name=first") {
			return fmt.Errorf("the closed connection is listed: %s", list)
		}
		return nil
	})
}
