package redis

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// redisVersion is the version of Redis whose commands and replies this package follows. Clients derive from it which
// commands they may send.
const redisVersion = "7.2.4"

// defaultUser is the user of clients that only send a secret.
const defaultUser = users.Default

// ping answers only while the node serves keys, because load balancers and probes ask with it. The Sentinel port
// always answers, because such a node can still name others.
func ping(c *call, args [][]byte) {
	switch {
	case len(args) > 2:
		c.refuse(syntax.WrongArity("ping"))
	case !c.session.atSentinelPort && !c.session.server.Backend.Status().Serving:
		c.refuse(failureOf(clientop.OpGet, clientop.NotExecuted(contract.CodeNotReady)))
	case c.session.onlyListens():
		c.pingOfSubscriber(args)
	case len(args) == 2:
		echo(c, args)
	case c.session.transaction != nil:
		c.queue(args, func() exec.Reply { return exec.Status("PONG") })
	default:
		c.text = "PONG"
	}
}

func echo(c *call, args [][]byte) {
	text := bytes.Clone(args[1])
	if c.session.transaction != nil {
		c.queue(args, func() exec.Reply { return exec.Bulk(text) })
	} else if c.reserve(clientop.OpGet, int64(len(text))) {
		c.reply = func(_ *call, w *writer) { w.bulk(text) }
	}
}

func selectDB(c *call, args [][]byte) {
	n, err := strconv.Atoi(string(args[1]))
	switch {
	case err != nil:
		c.refuse("ERR invalid DB index")
	case !isDatabase(n):
		c.refuse("ERR DB index is out of range")
	case c.session.transaction != nil:
		c.session.transaction.selected = kvstore.DatabaseNumber(n)
		c.queue(args, replyOK)
	default:
		c.session.use(kvstore.DatabaseNumber(n))
	}
}

// use selects a database.
func (t *session) use(number kvstore.DatabaseNumber) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.selected = number
}

func quit(c *call, _ [][]byte) { c.session.ends = errQuit }

func reset(c *call, _ [][]byte) {
	t := c.session
	t.silence = speaks
	t.endTransaction()
	if t.subscribed {
		t.endSubscriptions()
		c.awaitPeers()
		c.replyAfterMessages(func(w *writer) { w.status("RESET") })
	}
	t.access = t.newAccess("")
	t.in.stranger = t.isStranger()
	t.mu.Lock()
	t.name, t.user, t.selected, t.resp = "", "", 0, 2
	t.mu.Unlock()
	c.resp, c.text = 2, "RESET"
}

// newAccess returns a session with these credentials in the form of an HTTP header.
func (t *session) newAccess(authorization string) *users.Session {
	return t.server.Users.Session(users.Client{
		Authorization: authorization, Certificate: users.NameOf(t.conn.Conn), Addr: t.conn.RemoteAddr().String(),
	})
}

func auth(c *call, args [][]byte) {
	switch len(args) {
	case 2:
		if c.session.server.Users == nil {
			c.fail("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
			return
		}
		c.fail(c.session.authenticate(defaultUser, string(args[1])))
	case 3:
		c.fail(c.session.authenticate(string(args[1]), string(args[2])))
	default:
		c.fail(syntax.ErrSyntax)
	}
}

// authenticate makes the client a user. It returns an error line if that has failed. Then the client stays who it was.
func (t *session) authenticate(name, secret string) string {
	switch {
	case t.server.Users == nil && name == defaultUser: // as in Redis, any secret is right for a user without one
		return ""
	case t.server.Users == nil, name == "", secret == "", strings.Contains(name, ":"):
		return errWrongPass
	}
	access := t.newAccess(credentials.Credentials{Name: name, Secret: secret}.Authorization())
	if err := rules.CheckAccess(t.ctx, access, t.server.needs.user, ""); err != nil {
		if line := refusalOf(err); line != errNoAuth {
			return line
		}
		return errWrongPass
	}
	t.access, t.in.stranger = access, false
	t.rights.Store(&subscriberRights{access: access.Clone()})
	t.mu.Lock()
	t.user = name
	t.mu.Unlock()
	return ""
}

// greeting has the arguments of HELLO.
type greeting struct {
	resp        int
	credentials [][]byte // the user and the secret; nil: none were sent
	name        *string  // nil: none was sent
}

// parseHello returns the arguments of HELLO on a connection with the protocol version resp, or an error line.
func parseHello(args [][]byte, resp int) (g greeting, line string) {
	if g.resp = resp; len(args) > 1 {
		var err error
		switch g.resp, err = strconv.Atoi(string(args[1])); {
		case err != nil:
			return g, "ERR Protocol version is not an integer or out of range"
		case g.resp != 2 && g.resp != 3:
			return g, errNoProto
		}
	}
	for i := 2; i < len(args); {
		switch {
		case syntax.Is(args[i], "auth") && i+2 < len(args):
			g.credentials = args[i+1 : i+3]
			i += 3
		case syntax.Is(args[i], "setname") && i+1 < len(args):
			if g.name = new(string(args[i+1])); !isName(*g.name) {
				return g, errClientName
			}
			i += 2
		default:
			return g, "ERR Syntax error in HELLO option '" + string(syntax.Shorten(args[i])) + "'"
		}
	}
	return g, ""
}

// hello changes the user, the name and the version of the protocol only if all options are right.
func hello(c *call, args [][]byte) {
	t := c.session
	g, line := parseHello(args, c.resp)
	switch {
	case line != "":
	case g.credentials != nil:
		line = t.authenticate(string(g.credentials[0]), string(g.credentials[1]))
	case t.isStranger():
		line = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> " +
			"option can be used to authenticate the client and select the RESP protocol version at the same time"
	}
	if line != "" {
		c.fail(line)
		return
	}
	if g.name != nil {
		c.fail(t.setName(*g.name))
	}
	t.mu.Lock()
	t.resp, c.resp = g.resp, g.resp
	t.mu.Unlock()
	role := "master"
	if t.atSentinelPort {
		role = "sentinel"
	}
	c.reply = func(_ *call, w *writer) {
		w.mapping(7)
		for _, pair := range [][2]string{{"server", "dynamo"}, {"version", redisVersion}} {
			w.text(pair[0])
			w.text(pair[1])
		}
		w.text("proto")
		w.integer(int64(g.resp))
		w.text("id")
		w.integer(t.id)
		for _, pair := range [][2]string{{"mode", t.mode()}, {"role", role}} {
			w.text(pair[0])
			w.text(pair[1])
		}
		w.text("modules")
		w.array(0)
	}
}

// setName sets the name of the connection. It returns an error line if that is not valid.
func (t *session) setName(name string) string {
	if !isName(name) {
		return errClientName
	}
	t.mu.Lock()
	t.name = name
	t.mu.Unlock()
	return ""
}

// isName reports whether a text can be a word in CLIENT LIST.
func isName(text string) bool {
	return len(text) <= syntax.MaxShownBytes && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

func acl(c *call, args [][]byte) {
	if !syntax.Is(args[1], "whoami") {
		c.fail("ERR only ACL WHOAMI is supported: the users file defines the users and their rights")
		return
	}
	c.session.mu.Lock()
	user := c.session.user
	c.session.mu.Unlock()
	if user == "" {
		user = users.NameOf(c.session.conn.Conn)
	}
	if user == "" {
		user = defaultUser
	}
	c.reply = func(_ *call, w *writer) { w.text(user) }
}

func client(c *call, args [][]byte) {
	t := c.session
	var memory [32]byte
	sub := string(syntax.Lower(args[1], &memory))
	arity := map[string]int{"id": 2, "getname": 2, "setname": 3, "setinfo": 4, "info": 2, "reply": 3, "no-evict": 3, "no-touch": 3}
	if n, ok := arity[sub]; ok && len(args) != n {
		c.fail(syntax.WrongArity("client|" + sub))
		return
	}
	switch sub {
	case "id":
		c.reply = func(_ *call, w *writer) { w.integer(t.id) }
	case "getname":
		t.mu.Lock()
		name := t.name
		t.mu.Unlock()
		c.reply = func(_ *call, w *writer) {
			if name == "" {
				w.null()
			} else {
				w.text(name)
			}
		}
	case "setname":
		c.fail(t.setName(string(args[2])))
	case "setinfo":
		t.setInfo(c, args[2], string(args[3]))
	case "info":
		line := t.describe()
		c.reply = func(_ *call, w *writer) { w.verbatim(line) }
	case "list":
		c.clients(args[2:])
	case "reply":
		t.setReply(c, args[2])
	case "no-evict", "no-touch": // connections are never evicted, and the owners of a key cannot tell who reads it
		if !syntax.Is(args[2], "on") && !syntax.Is(args[2], "off") {
			c.fail(syntax.ErrSyntax)
		}
	case "kill", "pause", "unpause", "unblock", "tracking", "trackinginfo", "caching", "getredir", "help":
		c.fail("ERR CLIENT " + strings.ToUpper(sub) + " is not supported")
	default:
		c.fail(syntax.UnknownSubcommand("client", args[1]))
	}
}

func (t *session) setInfo(c *call, attribute []byte, value string) {
	i := 0
	switch {
	case syntax.Is(attribute, "lib-name"):
	case syntax.Is(attribute, "lib-ver"):
		i = 1
	default:
		c.fail("ERR Unrecognized option '" + string(syntax.Shorten(attribute)) + "'")
		return
	}
	if !isName(value) {
		c.fail("ERR " + strings.ToLower(string(attribute)) + " cannot contain spaces, newlines or special characters.")
		return
	}
	t.mu.Lock()
	t.library[i] = value
	t.mu.Unlock()
}

// setReply changes which replies the client gets.
func (t *session) setReply(c *call, mode []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case syntax.Is(mode, "on"):
		t.silence, c.silent = speaks, false
	case syntax.Is(mode, "off"):
		t.silence, c.silent = isOff, true
	case syntax.Is(mode, "skip"):
		if t.silence == speaks {
			t.silence = skipsNext
		}
		c.silent = true
	default:
		c.failure = syntax.ErrSyntax
	}
}
