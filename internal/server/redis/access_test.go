package redis_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

const secret = "the-secret"

// usersFile returns a file with the users default, who may do everything, ann, who may use cart/ and read more, and
// bob, who may only write.
func usersFile(t *testing.T) string {
	t.Helper()
	return usersFileWith(t, "bob", "write")
}

// usersFileWith returns a file with the users default and ann, and a third one.
func usersFileWith(t *testing.T, name, rights string) string {
	t.Helper()
	hash, err := users.Hash(secret)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "users.txt")
	lines := "default " + hash + " read write admin\nann " + hash + " read=cart/,stock/ write=cart/\n" + name + " " + hash + " " + rights + "\n"
	if err := os.WriteFile(path, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestUsers(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, ordinaryKeys, func(c *dynamo.Config) { c.Users = usersFile(t) })
		c := connect(t, n.Addr())
		const noAuth = "-NOAUTH Authentication required."
		for _, command := range []string{"PING", "GET cart/1", "SET cart/1 x", "KEYS *", "INFO", "LPUSH a b", "SELECT 0"} {
			c.want(noAuth, strings.Fields(command)...)
		}
		if got := c.do("HELLO", "3"); !strings.HasPrefix(got, "-NOAUTH HELLO must be called with the client already authenticated") {
			t.Error(got)
		}
		const wrong = "-WRONGPASS invalid username-password pair or user is disabled."
		c.want(wrong, "AUTH", "ann", "guess")
		c.want(wrong, "AUTH", "ann:x", secret)
		c.want("+OK", "AUTH", "ann", secret)
		c.want(`"ann"`, "ACL", "WHOAMI")
		c.want(wrong, "AUTH", "ann", "guess") // and she stays who she was

		noWrite := "-NOPERM the user ann needs the right write for stock/1, and has read=cart/,stock/ write=cart/"
		noRead := "-NOPERM the user ann needs the right read for user/1, and has read=cart/,stock/ write=cart/"
		for _, s := range []step{
			{"SET cart/1 x", "+OK"},
			{"SET cart/1 x GET", `"x"`},
			{"MGET cart/1 stock/1", `["x" nil]`},
			{"MGET cart/1 user/1", noRead},
			{"SET stock/1 x", noWrite},
			{"MSET cart/1 x stock/1 x", noWrite},
			{"DEL stock/1", noWrite},
			{"EXPIRE stock/1 1", noWrite},
			{"GETEX stock/1", noWrite},
			{"RENAME cart/1 stock/1", noWrite},
			{"RENAME stock/1 cart/1", noWrite},
			{"RENAME user/1 cart/1", noRead},
			{"RENAME cart/1 cart/1", "+OK"},
			{"KEYS cart/*", `["cart/1"]`},
			{"SCAN 0 MATCH cart/*", `["0" ["cart/1"]]`},
			{"KEYS *", "-NOPERM …"},
			{"SCAN 0", "-NOPERM …"},
			{"DBSIZE", "-NOPERM …"},
			{"RANDOMKEY", "-NOPERM …"},
			{"CLIENT LIST", "-NOPERM …"},
			{"SELECT 1", "+OK"},
			{"SETNX cart/1 x", ":1"},
			{"SETNX stock/1 x", noWrite},
			{"MGET cart/1 user/1", noRead},
			{"GUARD.VERSION user/1", noRead},
			{"WATCH user/1", noRead},
			{"EVAL return(1) 1 cart/1", ":1"},
			{"EVAL return(1) 1 stock/1", noWrite},
			{"EVAL return(1) 2 cart/1 stock/1", noWrite},
			{"RENAME user/1 cart/1", noRead},
			{"RENAME cart/1 stock/1", noWrite},
			{"MSETNX cart/2 x stock/1 x", noWrite},
			{"WATCH cart/1 user/1", noRead},
			{"EVAL_RO return(1) 1 stock/1", ":1"},
			{"EVAL_RO return(1) 1 user/1", noRead},
			{"SCRIPT FLUSH", "-NOPERM …"},
			{"KEYS cart/*", `["cart/1"]`},
			{"KEYS *", "-NOPERM …"},
			{"MULTI", "+OK"},
			{"INCR stock/1", noWrite},
			{"EXEC", "-EXECABORT …"},
			{"AUTH bob " + secret, "+OK"},
			{"SET cart/1 y XX", "+OK"},
			{"SET cart/1 y NX GET", "-NOPERM …"},
			{"EVAL return(1) 1 cart/1", "-NOPERM …"},
			{"RESET", "+RESET"},
			{"GET cart/1", noAuth},
			{"AUTH " + secret, "+OK"},
			{"HELLO 3 AUTH ann " + secret + " NOSUCH", "-ERR Syntax error…"},
			{"HELLO 3 AUTH ann " + secret + " SETNAME é", "-ERR Client names…"},
			{"HELLO 3 SETNAME cart AUTH ann guess", wrong},
			{"CLIENT GETNAME", "nil"},
			{"DBSIZE", ":1"},
			{"HELLO 3 AUTH ann " + secret + " SETNAME cart", "{…}"},
			{"DBSIZE", "-NOPERM …"},
		} {
			if got := c.do(strings.Fields(s.command)...); !matches(s.reply, got) {
				t.Errorf("%s\ngot  %s\nwant %s", s.command, got, s.reply)
			}
		}
	})
}

// Nothing large is read from clients that have not said who they are.
func TestStrangersAreLimited(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, func(c *dynamo.Config) { c.Users = usersFile(t) })
		for data, want := range map[string]string{
			"*11\r\n":          "unauthenticated multibulk length",
			"*2\r\n$16385\r\n": "unauthenticated bulk length",
			"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\n": "unauthenticated bulk length",
		} {
			c := connect(t, n.Addr())
			c.send(data)
			if got := c.reply(); got != "-ERR Protocol error: "+want {
				t.Errorf("%q: %s", data, got)
			}
			c.wantEnd()
		}
		c := connect(t, n.Addr())
		c.want("+OK", "AUTH", secret)
		c.want("+OK", "SET", "k", strings.Repeat("x", 1<<20))
	})
}

// A connection whose user was missing from the file for a while can send large commands again.
func TestUserReturns(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		path := usersFile(t)
		c := connect(t, testnode.StartAlone(t, func(c *dynamo.Config) { c.Users = path }).Addr())
		c.want("+OK", "AUTH", "bob", secret)
		for _, s := range []struct{ from, to, reply string }{{"\nbob ", "\neve ", "-NOAUTH"}, {"\neve ", "\nbob ", "+PONG"}} {
			lines, err := os.ReadFile(path)
			if err == nil {
				err = os.WriteFile(path, []byte(strings.Replace(string(lines), s.from, s.to, 1)), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			eventually.Reaches(t, "the node reads the file", func() string { return c.do("PING") },
				func(reply string) bool { return strings.HasPrefix(reply, s.reply) })
		}
		c.want("+OK", "SET", "k", strings.Repeat("x", 1<<20))
	})
}

// EXEC needs the rights that the commands of its transaction have needed.
func TestRightLostInTransaction(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		path := usersFile(t)
		n := testnode.StartAlone(t, ordinaryKeys, func(c *dynamo.Config) { c.Users = path })
		c, probe := connect(t, n.Addr()), connect(t, n.Addr())
		probe.want("+OK", "AUTH", "ann", secret)
		c.want("+OK", "AUTH", "ann", secret)
		c.want("+OK", "SELECT", "1")
		c.want("+OK", "MULTI")
		c.want("+QUEUED", "GET", "stock/1")
		lines, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, []byte(strings.Replace(string(lines), ",stock/", "", 1)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		eventually.Reaches(t, "the node reads the file", func() string { return probe.do("GET", "stock/1") },
			func(reply string) bool { return strings.HasPrefix(reply, "-NOPERM") })
		if got := c.do("EXEC"); !strings.HasPrefix(got, "-EXECABORT Transaction discarded because of: NOPERM") {
			t.Error(got)
		}
	})
}

func TestTLS(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		config := tlstest.Config(t)
		c := connectTLS(t, testnode.StartAlone(t, func(c *dynamo.Config) { c.TLS = config }).Addr(), config)
		c.send(strings.Repeat(encode("SET", "k", "v")+encode("GET", "k"), 100))
		for range 100 {
			if got := c.reply() + c.reply(); got != `+OK"v"` {
				t.Fatal(got)
			}
		}
	})
}
