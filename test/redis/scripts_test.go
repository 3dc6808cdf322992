package redis

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

var (
	firstSeed   = flag.Uint64("scripts.seed", 1, "seed of the first generated script")
	scriptCount = flag.Uint64("scripts.count", 5000, "number of generated scripts")
)

const (
	scriptsPerTrip = 20
	maxShown       = 5 // scripts that differ
)

// TestGeneratedScripts sends random scripts to a node and to Redis. Their replies must have the same bytes, also those of errors,
// and they must store the same. Scripts with even seeds use RESP2, and the others RESP3.
func TestGeneratedScripts(t *testing.T) {
	g := readGrammar(t, "testdata/lua.grammar")
	node, redis := startCluster(t), startRedis(t)
	end, differing, raising := *firstSeed+*scriptCount, 0, 0
	ours, theirs := dial(t, "tcp", node), dial(t, "unix", redis)
	for first := *firstSeed; first < end; first += scriptsPerTrip {
		var sources []string
		for seed := first; seed < min(first+scriptsPerTrip, end); seed++ {
			var source strings.Builder
			g.generate(&source, rand.New(rand.NewPCG(seed, 0)), "script", 0)
			sources = append(sources, source.String())
		}
		theirs.do([]string{"SCRIPT", "FLUSH"}) // Redis would keep all
		got, want := ours.evaluate(first, sources), theirs.evaluate(first, sources)
		for i, source := range sources {
			if strings.HasPrefix(want[i].reply, "-") && strings.Contains(want[i].reply, " script: ") {
				raising++
			}
			if got[i] == want[i] {
				continue
			}
			if differing++; differing <= maxShown {
				t.Errorf("make redis-scripts SEED=%d SCRIPTS=1\n%s\ngot  %q\nwant %q", first+uint64(i), source, got[i], want[i])
			}
		}
	}
	t.Logf("%d of %d scripts differ; %d end with an error in Redis", differing, *scriptCount, raising)
	if raising > 10+int(*scriptCount/10) {
		t.Error("too many scripts end early: look for a mistake in the grammar")
	}
}

// startRedis starts a Redis, which ends with the test, and returns the path of its socket.
func startRedis(t *testing.T, args ...string) string {
	t.Helper()
	server := os.Getenv("REDIS_SERVER") // what the script install-server has printed
	if server == "" {
		t.Fatal("REDIS_SERVER is not set: run make redis-scripts")
	}
	socket := filepath.Join(t.TempDir(), "s")
	args = append(args, "--port", "0", "--unixsocket", socket, "--save", "", "--locale-collate", "C")
	redis, err := procs.Start("Redis", exec.CommandContext(t.Context(), server, args...), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { redis.Close() })
	if _, err = redis.Await(t.Context(), "Ready to accept connections"); err != nil {
		t.Fatal(err)
	}
	return socket
}

// connection shows replies as they arrive. Clients would hide some differences between them.
type connection struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func dial(t *testing.T, network, addr string) *connection {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), network, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &connection{t, conn, bufio.NewReader(conn)}
}

// outcome has the reply of a script, and the replies that show its key afterwards.
type outcome struct{ reply, stored string }

// steps returns the commands that run a script on a missing key, and then read the key.
func steps(seed uint64, source string) [][]string {
	return [][]string{
		{"HELLO", fmt.Sprint(2 + seed%2)},
		{"DEL", "k"},
		{"EVAL", source, "1", "k", "010", "3", "\xff\x00 x"},
		{"GET", "k"},
		{"HGETALL", "k"},
		{"EVAL", "local all = redis.pcall('smembers', KEYS[1]) table.sort(all) return all", "1", "k"},
	}
}

// evaluate runs the scripts of consecutive seeds.
func (c *connection) evaluate(first uint64, sources []string) (outcomes []outcome) {
	var commands [][]string
	for i, source := range sources {
		commands = append(commands, steps(first+uint64(i), source)...)
	}
	for replies := range slices.Chunk(c.do(commands...), len(steps(0, ""))) {
		outcomes = append(outcomes, outcome{printable(replies[2]), strings.Join(replies[3:], "")})
	}
	return outcomes
}

// printable replaces the control characters in a syntax error, which quotes the source, as a node does in every error.
func printable(reply string) string {
	if !strings.HasPrefix(reply, "-ERR Error compiling script") {
		return reply
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, reply)
}

// do sends commands together, and returns their replies.
func (c *connection) do(commands ...[]string) (replies []string) {
	var out []byte
	for _, args := range commands {
		out = fmt.Appendf(out, "*%d\r\n", len(args))
		for _, arg := range args {
			out = fmt.Appendf(out, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	c.check(c.conn.SetDeadline(time.Now().Add(time.Minute)))
	_, err := c.conn.Write(out)
	c.check(err)
	for range commands {
		var reply strings.Builder
		c.read(&reply)
		replies = append(replies, reply.String())
	}
	return replies
}

func (c *connection) read(reply *strings.Builder) {
	line, err := c.in.ReadString('\n')
	c.check(err)
	reply.WriteString(line)
	n, _ := strconv.Atoi(strings.TrimSpace(line[1:])) // only lengths are used
	switch line[0] {
	case '$', '=':
		if n >= 0 {
			_, err = io.CopyN(reply, c.in, int64(n)+2)
			c.check(err)
		}
	case '%':
		n *= 2
		fallthrough
	case '*', '~':
		for range n {
			c.read(reply)
		}
	}
}

func (c *connection) check(err error) {
	if err != nil {
		c.t.Fatalf("%v: %v", c.conn.RemoteAddr(), err)
	}
}
