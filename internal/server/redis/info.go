package redis

import (
	"fmt"
	"os"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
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

func timeReply() exec.Reply {
	at := time.Now()
	return exec.Array(exec.Bulk(fmt.Append(nil, at.Unix())), exec.Bulk(fmt.Append(nil, at.Nanosecond()/1000)))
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

// info replies with sections, as Redis does. Each line is true of this node, and the keyspace of the cluster.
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
		{"Clients", fmt.Sprintf("connected_clients:%d\nmaxclients:%d\nblocked_clients:%d\n", len(s.open.List()), s.MaxClients, s.Runner.Blocked().Clients)},
		{"Memory", s.describeMemory(evictionPolicy(st.Caches, c.database)) + c.session.describeCaches(st.Caches)},
		{"Persistence", fmt.Sprintf("loading:%d\n", loading)},
		{"Stats", fmt.Sprintf("total_commands_processed:%d\nevicted_keys:%d\nkeyspace_hits:%d\nkeyspace_misses:%d\n",
			s.commands.Load(), countEvictions(st.Caches), s.lookups.hits.Load(), s.lookups.misses.Load())},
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

// usedMemory returns the bytes that MaxMemory limits, because alerts divide one by the other. Without a limit, it returns the heap.
func (s *Server) usedMemory() int64 {
	if s.MaxMemory > 0 {
		return s.StoredBytes()
	}
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	return int64(heap[0].Value.Uint64())
}

// describeMemory returns the lines about memory.
func (s *Server) describeMemory(policy string) string {
	used := s.usedMemory()
	peak := s.peakMemory.Load()
	for peak < used && !s.peakMemory.CompareAndSwap(peak, used) {
		peak = s.peakMemory.Load()
	}
	peak = max(peak, used)
	return fmt.Sprintf("used_memory:%d\nused_memory_human:%.2fM\nused_memory_peak:%d\nused_memory_peak_human:%.2fM\nmaxmemory:%d\nmaxmemory_policy:%s\n",
		used, float64(used)/(1<<20), peak, float64(peak)/(1<<20), s.MaxMemory, policy)
}

// describeKeys returns a line for each database with its keys and their TTLs, which are estimated from this node's share. Like Redis
// it has no line for an empty database.
func (t *session) describeKeys(st *telemetry.ClusterStatus) string {
	s := t.server
	layout := st.Layouts.Reading()
	if s.StoredKeys == nil || layout == nil || layout.Load(st.Self) == 0 {
		return ""
	}
	inCluster := func(stored uint64) uint64 { return stored * uint64(layout.Partitions()) / uint64(layout.Load(st.Self)) }
	var lines [kvstore.RedisOrdinary + 1]string
	for database, stored := range s.StoredKeys() {
		if number, visible := t.numberOf(kvstore.Database(database)); visible && stored.Keys > 0 {
			lines[number] = fmt.Sprintf("db%d:keys=%d,expires=%d,avg_ttl=%d\n",
				number, inCluster(stored.Keys), inCluster(stored.Expiring), stored.AverageTTL.Milliseconds())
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
		c.fail(syntax.UnknownSubcommand("config", args[1]))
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
