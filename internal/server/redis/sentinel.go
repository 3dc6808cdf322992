package redis

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/redis/pubsub"
	"github.com/dynamo-kv/dynamo/internal/server/redis/sentinel"
)

// sentinelClientName is the name with which a client says that a connection is only for Sentinel.
const sentinelClientName = "sentinel"

// idleAfterListing is how long a connection must be idle after SENTINEL MASTERS until it counts as that of a Sentinel client.
const idleAfterListing = time.Second

// nodeReplyBytes is about the most that the description of one node has.
const nodeReplyBytes = 512

const errNoSuchMaster = "ERR No such master with that name; use " + sentinel.DefaultName + ", a name of --sentinel-aliases, or the ID of a node in this datacentre"

func askSentinel(c *call, args [][]byte) {
	question := lowerName(args[1])
	arities := map[string]int{"masters": 2, "get-master-addr-by-name": 3, "master": 3, "sentinels": 3, "replicas": 3, "slaves": 3}
	switch arity, known := arities[question]; {
	case !known:
		c.fail("ERR SENTINEL " + strings.ToUpper(question) + " is not supported: the nodes choose by themselves, " +
			"and answer GET-MASTER-ADDR-BY-NAME, MASTER, MASTERS, SENTINELS, REPLICAS and SLAVES")
		return
	case len(args) != arity:
		c.fail(syntax.WrongArity("sentinel|" + question))
		return
	}
	if question == "masters" && !c.session.atSentinelPort {
		c.session.noteListing()
	} else {
		c.session.noteSentinelClient()
	}
	d := c.session.server.failover.refresh()
	if question == "masters" {
		c.replyWithNodes(len(d.Masters), func(w *writer, i int) { writeMaster(w, d, d.Masters[i]) })
		return
	}
	c.answerAboutName(d, question, string(args[2]))
}

func (c *call) answerAboutName(d *sentinel.Directory, question, name string) {
	switch master, found := d.Master(name); {
	case question == "get-master-addr-by-name" && found:
		c.reply = func(_ *call, w *writer) { writeKeys(w, [][]byte{[]byte(master.Host), []byte(master.Port)}) }
	case question == "get-master-addr-by-name" && len(d.Masters) == 0:
		// Only a closed connection makes all clients ask the next sentinel. Predis gives up after nil, and redis-rb 4 after an error.
		c.silent = true
		c.session.ends = errQuit
	case question == "get-master-addr-by-name":
		c.reply = func(_ *call, w *writer) { w.reply(exec.Reply{Kind: exec.KindNullArray}) }
	case len(d.Masters) == 0:
		c.fail("IDONTKNOW this node knows of no serving node; ask another one")
	case !found:
		c.fail(errNoSuchMaster)
	case question == "master":
		c.reply = func(_ *call, w *writer) { writeMaster(w, d, master) }
	case question == "sentinels":
		peers := d.Sentinels
		if c.session.atSentinelPort {
			peers = d.SentinelPorts // the client may check that these call themselves sentinels too
		}
		c.replyWithNodes(len(peers), func(w *writer, i int) { writeSentinel(w, d, peers[i]) })
	default: // every node takes writes, so none is a replica in the sense of Redis
		c.reply = func(_ *call, w *writer) { w.array(0) }
	}
}

// reserveNodes reserves the memory for descriptions of nodes. If it returns false, the call has failed.
func (c *call) reserveNodes(count int) bool {
	return c.reserve(clientop.OpGet, int64(count)*nodeReplyBytes)
}

// replyWithNodes replies with a list of descriptions.
func (c *call) replyWithNodes(count int, write func(w *writer, i int)) {
	if !c.reserveNodes(count) {
		return
	}
	c.reply = func(_ *call, w *writer) {
		w.array(count)
		for i := range count {
			write(w, i)
		}
	}
}

func writeMaster(w *writer, d *sentinel.Directory, m sentinel.Master) {
	writeNode(w, d, m.Name, m.Node, "master")
}

func writeSentinel(w *writer, d *sentinel.Directory, p sentinel.Peer) {
	flags := "sentinel"
	if p.Down {
		flags = "s_down,sentinel,disconnected"
	}
	writeNode(w, d, string(p.ID), p.Node, flags)
}

func writeNode(w *writer, d *sentinel.Directory, name string, n sentinel.Node, flags string) {
	fields := [][2]string{
		{"name", name},
		{"ip", n.Host},
		{"port", n.Port},
		{"runid", fmt.Sprintf("%040x", n.Start)},
		{"flags", flags},
		{"num-other-sentinels", strconv.Itoa(len(d.Sentinels))},
		{"num-slaves", "0"},
		{"quorum", "1"}, // each node decides alone
	}
	w.mapping(len(fields))
	for _, field := range fields {
		w.text(field[0])
		w.text(field[1])
	}
}

// noteSentinelClient records that the client uses this connection to learn of switches.
func (t *session) noteSentinelClient() {
	t.usesSentinel.Store(true)
	t.server.failover.noteClient()
}

// noteListing handles SENTINEL MASTERS. redis-py asks nothing else, and keeps the connection for its next question. Plain clients
// and tools ask to learn the kind of server, and then send other commands or disconnect.
func (t *session) noteListing() {
	if t.listed == nil {
		t.listed = time.AfterFunc(idleAfterListing, t.noteSentinelClient)
	}
}

// cancelListing undoes noteListing, unless the connection has already been idle for long enough.
func (t *session) cancelListing() {
	if t.listed != nil {
		t.listed.Stop()
		t.listed = nil
	}
}

// IsForEvents implements pubsub.Subscriber. Every user may have such a subscription.
func (t *session) IsForEvents(kind pubsub.Kind, name string) bool {
	switch {
	case kind == pubsub.Channel:
		return sentinel.IsChannel(name)
	case name == "*":
		// Lettuce subscribes to everything at each sentinel. Only its name tells that connection from one that wants all
		// messages of the application.
		return t.namedSentinel.Load()
	}
	return sentinel.IsPattern(name)
}
