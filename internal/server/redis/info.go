package redis

import (
	"cmp"
	"fmt"
	"os"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// ignore leaves the reply OK.
func ignore(*call, [][]byte) {}

// tell replies with the time in seconds and microseconds.
func tell(c *call, args [][]byte) {
	if c.session.transaction != nil {
		c.queue(args, timeReply)
		return
	}
	reply := timeReply()
	c.reply = func(_ *call, w *writer) { w.reply(reply) }
}

func timeReply() onekey.Reply {
	at := time.Now()
	return onekey.Array(onekey.Bulk(fmt.Append(nil, at.Unix())), onekey.Bulk(fmt.Append(nil, at.Nanosecond()/1000)))
}

// cluster has the text by which clients know a server that needs no slots.
func cluster(c *call, _ [][]byte) { c.fail("ERR This instance has cluster support disabled") }

func role(c *call, _ [][]byte) {
	c.reply = func(_ *call, w *writer) {
		w.array(3)
		w.text("master")
		w.integer(0)
		w.array(0)
	}
}

type infoSection struct{ name, lines string }

// info replies with sections, as Redis does. Each line is true of this node, and the number of keys of the cluster.
func info(c *call, args [][]byte) {
	s := c.session.server
	st := s.Backend.Status()
	loading := 0
	if !st.Serving {
		loading = 1
	}
	uptime := int(time.Since(s.began).Seconds())
	wanted := func(section string) bool {
		return len(args) == 1 || slices.ContainsFunc(args[1:], func(arg []byte) bool {
			return syntax.Is(arg, section) || syntax.Is(arg, "all") || syntax.Is(arg, "everything") || syntax.Is(arg, "default")
		})
	}
	keyspace := ""
	if wanted("Keyspace") {
		keyspace = c.session.describeKeys(&st)
	}
	sections := []infoSection{
		{"Server", fmt.Sprintf("redis_version:%s\nserver_name:dynamo\ndynamo_version:%s\nredis_mode:%s\nprocess_id:%d\nuptime_in_seconds:%d\nuptime_in_days:%d\n",
			redisVersion, s.Version, c.session.mode(), os.Getpid(), uptime, uptime/(24*3600))},
		{"Clients", fmt.Sprintf("connected_clients:%d\nmaxclients:%d\n", len(s.open.List()), s.MaxClients)},
		{"Memory", s.describeMemory(evictionPolicy(st.Caches, c.database)) + c.session.describeCaches(st.Caches)},
		{"Persistence", fmt.Sprintf("loading:%d\n", loading)},
		{"Stats", fmt.Sprintf("total_commands_processed:%d\nevicted_keys:%d\n", s.commands.Load(), countEvictions(st.Caches))},
		{"Replication", "role:master\nconnected_slaves:0\n"},
		{"Cluster", "cluster_enabled:0\n"},
		{"Keyspace", keyspace},
		{"Dynamo", fmt.Sprintf("node:%s\nmembers:%d\nreachable_members:%d\nreplicas:%d\n", st.Self, countMembers(&st), st.Reachable, st.Replicas)},
	}
	if c.session.atSentinelPort {
		sections = s.infoOfSentinel(sections)
	}
	var text strings.Builder
	for _, section := range sections {
		if wanted(section.name) {
			if text.Len() > 0 {
				text.WriteString("\r\n")
			}
			text.WriteString("# " + section.name + "\r\n" + strings.ReplaceAll(section.lines, "\n", "\r\n"))
		}
	}
	c.reply = func(_ *call, w *writer) { w.verbatim(text.String()) }
}

// describeMemory returns the lines about memory. used_memory is the heap of the process.
func (s *Server) describeMemory(policy string) string {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	used := heap[0].Value.Uint64()
	return fmt.Sprintf("used_memory:%d\nused_memory_human:%.2fM\nmaxmemory:%d\nmaxmemory_policy:%s\n", used, float64(used)/(1<<20), s.MaxMemory, policy)
}

// describeKeys returns a line for each database with its number of keys, which is estimated from this node's share. Like Redis
// it has no line for an empty database. Tools need the two other fields, which are not counted here.
func (t *session) describeKeys(st *telemetry.ClusterStatus) string {
	s := t.server
	layout := st.Layouts.Reading()
	if s.StoredKeys == nil || layout == nil || layout.Load(st.Self) == 0 {
		return ""
	}
	var lines [kvstore.RedisOrdinary + 1]string
	for database, stored := range s.StoredKeys() {
		if number, visible := t.numberOf(uint8(database)); visible && stored > 0 {
			keys := stored * uint64(layout.Partitions()) / uint64(layout.Load(st.Self))
			lines[number] = fmt.Sprintf("db%d:keys=%d,expires=0,avg_ttl=0\n", number, keys)
		}
	}
	return strings.Join(lines[:], "")
}

// countMembers returns the number of members, this node included.
func countMembers(st *telemetry.ClusterStatus) (n int) {
	for i := range st.Members {
		if st.Members[i].State != core.Left {
			n++
		}
	}
	return n
}

// config replies with the settings that tools ask for.
func config(c *call, args [][]byte) {
	switch {
	case syntax.Is(args[1], "get") && len(args) > 2:
	case syntax.Is(args[1], "get"):
		c.fail(syntax.WrongArity("config|get"))
		return
	case syntax.Is(args[1], "set"), syntax.Is(args[1], "rewrite"), syntax.Is(args[1], "resetstat"):
		c.fail("ERR CONFIG " + strings.ToUpper(string(args[1])) + " is not supported: a node reads its settings when it starts; see dynamo serve --help")
		return
	default:
		c.fail(unknownSubcommand("config", args[1]))
		return
	}
	durable := "yes" // a write is on the disk when it is answered, or soon after
	if c.session.server.InMemory {
		durable = "no"
	}
	var found [][2]string
	for _, setting := range [][2]string{
		{"appendonly", durable},
		{"databases", fmt.Sprint(redisDatabases)},
		{"maxclients", fmt.Sprint(c.session.server.MaxClients)},
		{"maxmemory", fmt.Sprint(c.session.server.MaxMemory)},
		{"maxmemory-policy", evictionPolicy(c.session.server.Backend.Status().Caches, c.database)},
		{"proto-max-bulk-len", fmt.Sprint(c.session.server.Limits.MaxValueBytes)},
		{"save", ""},
		{"slowlog-log-slower-than", fmt.Sprint(top.SlowTime.Microseconds())},
		{"slowlog-max-len", fmt.Sprint(top.MaxSlow)},
		{"timeout", "0"},
	} {
		if slices.ContainsFunc(args[2:], func(pattern []byte) bool {
			return syntax.Matches([]byte(strings.ToLower(string(pattern))), []byte(setting[0]))
		}) {
			found = append(found, setting)
		}
	}
	c.reply = func(_ *call, w *writer) {
		w.mapping(len(found))
		for _, setting := range found {
			w.text(setting[0])
			w.text(setting[1])
		}
	}
}

// describeCommands implements COMMAND.
func describeCommands(c *call, args [][]byte) {
	table := c.session.table()
	named := func(names [][]byte) (out []*command) {
		for _, name := range names {
			var memory [32]byte
			out = append(out, table[string(syntax.Lower(name, &memory))])
		}
		return out
	}
	switch {
	case len(args) == 1, len(args) == 2 && syntax.Is(args[1], "info"):
		c.replyInfos(supported(table))
	case syntax.Is(args[1], "info"):
		c.replyInfos(named(args[2:]))
	case syntax.Is(args[1], "count") && len(args) == 2:
		n := len(supported(table))
		c.reply = func(_ *call, w *writer) { w.integer(int64(n)) }
	case syntax.Is(args[1], "list") && len(args) == 2:
		all := supported(table)
		c.reply = func(_ *call, w *writer) {
			w.array(len(all))
			for _, cmd := range all {
				w.text(cmd.Name)
			}
		}
	case syntax.Is(args[1], "docs"):
		all := supported(table)
		if len(args) > 2 {
			all = slices.DeleteFunc(named(args[2:]), func(cmd *command) bool { return cmd == nil })
		}
		c.reply = func(_ *call, w *writer) { writeDocs(w, all) }
	case syntax.Is(args[1], "getkeys") && len(args) > 2:
		c.replyKeys(named(args[2:3])[0], args[2:])
	default:
		c.fail(unknownSubcommand("command", args[1]))
	}
}

// supported returns the commands that are not refused, sorted by name.
func supported(table map[string]*command) []*command {
	var all []*command
	for _, cmd := range table {
		if !cmd.refused {
			all = append(all, cmd)
		}
	}
	slices.SortFunc(all, func(a, b *command) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (c *call) replyInfos(all []*command) {
	c.reply = func(_ *call, w *writer) {
		w.array(len(all))
		for _, cmd := range all {
			if cmd == nil {
				w.null()
				continue
			}
			w.array(10)
			w.text(cmd.Name)
			w.integer(int64(cmd.Arity))
			w.set(1)
			if cmd.Has(commands.Writes) {
				w.status("write")
			} else {
				w.status("readonly")
			}
			first, last, step := cmd.Keys.Positions()
			w.integer(int64(first))
			w.integer(int64(last))
			w.integer(int64(step))
			for range 4 { // categories of rights, tips, further positions of keys, subcommands
				w.array(0)
			}
		}
	}
}

func writeDocs(w *writer, all []*command) {
	w.mapping(len(all))
	for _, cmd := range all {
		w.text(cmd.Name)
		w.mapping(1)
		w.text("summary")
		w.text(cmp.Or(cmd.About, cmd.WhyNot))
	}
}

// replyKeys replies with the keys in the arguments of another command.
func (c *call) replyKeys(cmd *command, args [][]byte) {
	switch {
	case cmd == nil:
		c.fail("ERR Invalid command specified")
		return
	case !syntax.HasArity(args, cmd.Arity):
		c.fail("ERR Invalid number of arguments specified for command")
		return
	case cmd.Keys == commands.NoKey:
		c.fail("ERR The command has no key arguments")
		return
	}
	keys := cloneAll(slices.Collect(cmd.keysIn(args)))
	if c.reserve(clientop.OpGet, bytesOf(keys)) {
		c.reply = func(_ *call, w *writer) { writeKeys(w, keys) }
	}
}
