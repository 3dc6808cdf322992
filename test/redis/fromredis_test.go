package redis

import (
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// recipe is the folder that these tests check.
const recipe = "../../examples/fromredis/"

func connect(t *testing.T, network, addr string, db int) *redis.Client {
	c := redis.NewClient(&redis.Options{Network: network, Addr: addr, DB: db, ReadTimeout: time.Minute})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// send sends a command whose arguments have spaces between them.
func send(t *testing.T, c *redis.Client, command string) {
	t.Helper()
	if err := c.Do(t.Context(), asArguments(strings.Split(command, " "))...).Err(); err != nil {
		t.Fatalf("%s: %v", command, err)
	}
}

func asArguments(words []string) (args []any) {
	for _, w := range words {
		args = append(args, w)
	}
	return args
}

// checkCopy checks that a copy has the keys of a database, and that the same ones expire.
func checkCopy(t *testing.T, original, copied *redis.Client) {
	t.Helper()
	content := func(c *redis.Client) map[string]string {
		ctx, all := t.Context(), map[string]string{}
		for _, key := range c.Keys(ctx, "*").Val() {
			hours := c.TTL(ctx, key).Val().Round(time.Hour)
			switch c.Type(ctx, key).Val() {
			case "string":
				all[key] = fmt.Sprint(hours, c.Get(ctx, key).Val())
			case "set":
				all[key] = fmt.Sprint(hours, slices.Sorted(slices.Values(c.SMembers(ctx, key).Val())))
			case "zset":
				all[key] = fmt.Sprint(hours, c.ZRangeWithScores(ctx, key, 0, -1).Val())
			case "hash":
				all[key] = fmt.Sprint(hours, c.HGetAll(ctx, key).Val())
			case "list":
				all[key] = fmt.Sprint(hours, c.LRange(ctx, key, 0, -1).Val())
			case "stream":
				all[key] = fmt.Sprint(hours, c.XRange(ctx, key, "-", "+").Val(), c.XPending(ctx, key, "g").Val())
			}
		}
		return all
	}
	if want, got := content(original), content(copied); len(want) == 0 || !maps.Equal(want, got) {
		t.Errorf("Redis has %q\nthe cluster has %q", want, got)
	}
}

// TestCopyOnce copies the databases of a running Redis, and those of its RDB file.
func TestCopyOnce(t *testing.T) {
	dir := t.TempDir()
	running := startRedis(t, "--dir", dir)
	for db := range 2 {
		c := connect(t, "unix", running, db)
		for _, command := range []string{"SET text é EX 7200", "SET \xff \xfe", "SET empty ", "INCR n", "SADD s a \xff", "HSET h a 1", "EXPIRE h 3600", "RPUSH l a"} {
			send(t, c, command)
		}
		for i := range 600 { // more than a page
			send(t, c, fmt.Sprint("SET key", i, " ", db))
		}
		send(t, c, "ZADD z 0.1 a -inf \xff")
		for _, command := range []string{"XADD x 1 a 1", "XADD x 2 a \xff", "XGROUP CREATE x g 0", "XREADGROUP GROUP g w COUNT 1 STREAMS x >", "SAVE"} {
			send(t, c, command)
		}
	}
	for _, source := range []string{running, startRedis(t, "--dir", dir)} {
		node := startCluster(t)
		for db := range 2 {
			pipe := fmt.Sprintf("python3 %sexport.py 'unix://%s?db=%d' | %s import --addr %s", recipe, source, db, program, node)
			out := run(t, exec.CommandContext(t.Context(), "sh", "-c", pipe), "PYTHONPATH="+filepath.Join(os.Getenv("REDIS_CLIENTS"), "python"))
			if want := "609 keys written\n"; out != want {
				t.Errorf("%s prints %q; want %q", pipe, out, want)
			}
			checkCopy(t, connect(t, "unix", source, db), connect(t, "tcp", node, db))
		}
	}
}

// What becomes of a command that a client has sent to Redis.
const (
	works   = "works"
	leftOut = "is left out"
	ends    = "ends the copy"
)

// TestFilterOfRedisShake shows the table of the recipe. It does not run RedisShake: it follows a Redis as a replica, and
// lets another one run the filter.
func TestFilterOfRedisShake(t *testing.T) {
	node, lua := startCluster(t), connect(t, "unix", startRedis(t), 0)
	for db := range 2 {
		socket := startRedis(t, "--repl-diskless-sync", "no", "--dir", t.TempDir())
		source, target, stream := connect(t, "unix", socket, db), connect(t, "tcp", node, db), follow(t, socket)
		check := func(want string, commands ...string) {
			for _, command := range commands {
				send(t, source, command)
				if got := replay(t, stream.next(source), lua, target); got != want {
					t.Errorf("in database %d, %s %s; want: %s", db, command, got, want)
				}
			}
		}
		check(works, "SET a nx", "SETEX b 7200 1", "SET c 1 NX EX 3600", "MSET d 1 e 2", "INCR d", "GETSET e 3", "GETDEL e", "EXPIRE a 3600 NX",
			"PERSIST b", "INCRBYFLOAT d 0.5", "HINCRBYFLOAT h f 0.5", "HINCRBY h n 2", "SADD s 1 2 3 4 5", "SADD popped 1 2 3", "SPOP popped", "SPOP popped 2",
			"EVAL redis.call('incr','i');return(redis.call('incr','j')) 0", "UNLINK j")
		check(works, "SET f 1 NX", "SET f 2 xx", "SETNX g 1", "HSETNX h g 1", "MSETNX k 1 m 2", "SMOVE s t 1", "RENAME k n", "RENAMENX m o",
			"APPEND a x", "SETRANGE a 0 y", "SUNIONSTORE u s t", "COPY a q", "ZADD z 1 a 2 b", "ZUNIONSTORE y 2 z s", "ZMPOP 1 z MIN",
			"GEOADD p 1 1 a")
		check(works, "RPUSH l a b c", "BLPOP l 0", "BLMOVE l active LEFT LEFT 0", "XADD x * a 1", "XADD x MAXLEN ~ 5 * a 2", "XGROUP CREATE x g 0",
			"XREADGROUP GROUP g w COUNT 1 STREAMS x >", "SETBIT bits 1 1")
		check(leftOut, "PUBLISH news a")
		checkCopy(t, source, target)
		check(ends, "MOVE a 2", "COPY q r DB 2", "PFADD log a")
		check(works, "FLUSHDB")
	}
}

// replay filters replicated commands, sends them to the cluster, and returns what became of them.
func replay(t *testing.T, commands [][]string, lua, target *redis.Client) string {
	fate := works
	for _, command := range commands {
		filtered := filter(t, lua, target.Options().DB, command)
		t.Logf("Redis sends %q, and the filter %q", command, filtered)
		if len(filtered) == 0 {
			fate = leftOut
		}
		for _, c := range filtered {
			if err := target.Do(t.Context(), asArguments(c)...).Err(); err != nil {
				return ends
			}
		}
	}
	return fate
}

// filter runs the function of shake.toml with the variables that RedisShake gives it, and returns the commands that it sends.
func filter(t *testing.T, lua *redis.Client, db int, command []string) (out [][]string) {
	settings, err := os.ReadFile(recipe + "shake.toml")
	if err != nil {
		t.Fatal(err)
	}
	script := `local CMD, DB, sent = string.upper(ARGV[1]), ` + fmt.Sprint(db) + `, {}
		local docs = redis.call("COMMAND", "DOCS", CMD)[2]
		local GROUP
		for i = 1, #docs, 2 do
			if docs[i] == "group" then GROUP = string.upper(docs[i + 1]):gsub("-", "_") end
		end
		local shake = { log = function() end, call = function(_, command) table.insert(sent, command) end }
		` + strings.Split(string(settings), "'''")[1] + "return sent"
	sent, err := lua.Eval(t.Context(), script, nil, asArguments(command)...).Slice()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range sent {
		var words []string
		for _, word := range c.([]any) {
			words = append(words, word.(string))
		}
		out = append(out, words)
	}
	return out
}

// replica gets the writes of a Redis.
type replica struct{ *connection }

// follow connects to a Redis as a replica, and skips its RDB file.
func follow(t *testing.T, socket string) replica {
	c := dial(t, "unix", socket)
	_, err := io.WriteString(c.conn, "SYNC\r\n")
	c.check(err)
	var size int
	for size == 0 { // Redis sends empty lines until the file is ready
		line, err := c.in.ReadString('\n')
		c.check(err)
		size, _ = strconv.Atoi(strings.Trim(line, "$\r\n"))
	}
	_, err = c.in.Discard(size)
	c.check(err)
	return replica{c}
}

// next returns the commands that Redis has replicated since the last call, without those that RedisShake does not send on.
func (r replica) next(source *redis.Client) (commands [][]string) {
	send(r.t, source, "PUBLISH end here")
	for {
		var text strings.Builder
		r.read(&text)
		var command []string
		for pair := range slices.Chunk(strings.Split(strings.TrimSpace(text.String()), "\r\n")[1:], 2) {
			command = append(command, pair[1])
		}
		switch {
		case slices.Equal(command, []string{"PUBLISH", "end", "here"}) && len(commands) == 0:
			r.t.Fatal("Redis has replicated nothing")
		case slices.Equal(command, []string{"PUBLISH", "end", "here"}):
			return commands
		case !slices.Contains([]string{"SELECT", "PING", "MULTI", "EXEC"}, strings.ToUpper(command[0])):
			commands = append(commands, command)
		}
	}
}
