package redis_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/redis"
	"github.com/dynamo-kv/dynamo/internal/server/redis/monitor"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// wantInPage waits until a page of a node has some texts, and returns it.
func wantInPage(t *testing.T, n *dynamo.Node, path string, texts ...string) (page string) {
	t.Helper()
	eventually.Succeeds(t, path+" has the texts", func() error {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr()+path, nil)
		if err != nil {
			return err
		}
		response, err := testnode.HTTP(t).Do(request)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		page = string(body)
		for _, text := range texts {
			if !strings.Contains(page, text) {
				return fmt.Errorf("%s is not in %.3000s", text, page)
			}
		}
		return err
	})
	return page
}

func TestOperatorSeesRefusals(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		var c *client
		for _, n := range nodes[1:] {
			c = connectGuarded(t, n)
			c.play([]step{{"FLUSHALL", "-UNSUPPORTED …"}, {"private", "-ERR …"}, {`EVAL "redis.pcall('dbsize', 'private') return 1" 1 k`, ":1"}})
		}
		pages := wantInPage(t, nodes[0], "/v1/status?all=true", `"command":"FLUSHALL","reason":"no_command","helps":"nothing"`, `"count":2`) +
			wantInPage(t, nodes[0], "/v1/overview", "the Redis command DBSIZE was refused 1 time", c.conn.LocalAddr().String()+" in database 1") +
			wantInPage(t, nodes[2], "/metrics", `dynamo_redis_refused_total{command="DBSIZE",helps="nothing",reason="in_script"} 1`)
		if strings.Contains(strings.ToLower(pages), "private") {
			t.Error("a text of the client is shown")
		}
	})
}

// refusalCases has commands, and what is counted for them in database 0, with local conditions, in database 1 and in database 2. The last
// entry also stands for the following ones. "lua" begins a command of the script before it.
func refusalCases() map[string][]string {
	const noScripts = "EVAL needs_conditions"
	half := strings.Repeat("v", clientop.SmallGuardedBytes/2+1)
	return map[string][]string{
		"GET a; MULTI; INCR a; PUBLISH a b; EXEC":                        {""},
		"CLIENT MAINT_NOTIFICATIONS on; CLUSTER INFO; SET a; INCRBY a x": {""},
		"SET a 1 NX":                  {"SET needs_conditions", ""},
		"ZADD z 1 a":                  {"ZADD needs_guarded_keys", "ZADD needs_guarded_keys", ""},
		"FLUSHDB":                     {"FLUSHDB flush", "FLUSHDB flush", ""},
		"MULTI; pfadd a b; EXEC":      {"PFADD no_command"},
		"JSON.SET a":                  {"JSON.* no_command"},
		"JSON.GET":                    {"JSON.* inspection"},
		"private":                     {"other no_command"},
		"READONLY; MEMORY USAGE a":    {""},
		"MEMORY DOCTOR":               {"MEMORY DOCTOR inspection"},
		"OBJECT FREQ a":               {"OBJECT inspection"},
		"ACL LIST":                    {"ACL LIST inspection"},
		"FUNCTION LIST":               {"FUNCTION inspection"},
		"FUNCTION LOAD a":             {"FUNCTION no_command"},
		"CLIENT TRACKING on":          {"CLIENT TRACKING no_command"},
		"PSUBSCRIBE __keyspace@0__:*": {"PSUBSCRIBE notifications"},
		"MULTI; KEYS *; EXEC":         {"KEYS in_transaction"},
		"MULTI; GET a; GET b; EXEC":   {"MULTI needs_guarded_keys", "MULTI needs_guarded_keys", ""},
		"MULTI; RENAME a b; EXEC":     {"RENAME needs_guarded_keys", "RENAME needs_guarded_keys", ""},

		"EVAL redis.pcall('get','b') 2 a b; lua get b":     {noScripts, ""},
		"EVAL redis.pcall('del','b') 2 a b; lua del b":     {noScripts, "EVAL needs_guarded_keys", ""},
		"EVAL redis.pcall('del','b') 1 a; lua del b":       {noScripts, "DEL undeclared_key", ""},
		"EVAL redis.pcall('sunion','a') 1 a; lua sunion a": {noScripts, "SUNION needs_guarded_keys", ""},
		"EVAL redis.pcall('spop','s') 1 s; lua spop s":     {noScripts, "SPOP needs_guarded_keys", ""},
		"EVAL redis.pcall('dbsize') 0; lua dbsize":         {noScripts, "DBSIZE in_script"},
		"EVAL coroutine.wrap(1) 0":                         {noScripts, "EVAL lua_library"},
		"EVAL redis.setresp(3) 0":                          {noScripts, "EVAL lua_library"},

		"EVAL return 20001" + strings.Repeat(" a", 20001): {noScripts, "EVAL limit"},
		"EVAL " + strings.Repeat("-", 65<<10) + " 0":      {noScripts, "EVAL limit"},
		"PUBLISH " + strings.Repeat("c", 2049) + " a":     {"PUBLISH limit"},

		"SUBSCRIBE " + strings.Repeat("c", 2049): {"SUBSCRIBE limit"},
		"GET " + strings.Repeat("k", 2049):       {"GET limit"},
		"EXPIREAT e 253402300799":                {"EXPIREAT limit"},
		"MULTI; SET e v EX 9999999999; EXEC":     {"SET limit"},

		"MULTI; " + strings.Repeat("INCR n; ", 1001) + "EXEC": {"INCR limit", "INCR limit", ""},
		"HSET queries " + strings.Repeat("q", 5000) + " v":    {"HSET too_large", "HSET too_large", ""},

		"SADD members" + numbers(10_001):  {"SADD too_large", "SADD too_large", ""},
		"SADD more" + numbers(100_001):    {"SADD too_large"},
		"ZADD scores" + numbers(200_002):  {"ZADD needs_guarded_keys", "ZADD needs_guarded_keys", "ZADD too_large"},
		"SET large " + half + half:        {""},
		"MSET x 1 large " + half + half:   {""},
		"HSET h a " + half + " b " + half: {""},

		"MULTI; HSET g a " + half + "; HSET g b " + half + "; EXEC":             {""},
		"EVAL redis.pcall('setrange','r',2e7,1) 1 r; lua setrange r 20000000 1": {noScripts, "SETRANGE needs_guarded_keys", "SETRANGE too_large"},

		"EVAL return 2100" + strings.ReplaceAll(numbers(2100), " ", " "+half[:2000]): {noScripts, "EVAL limit"},
		"MULTI; " + strings.Repeat("PUBLISH c "+half[:200<<10]+"; ", 21) + "EXEC":    {"PUBLISH limit"},
	}
}

// numbers returns n different arguments.
func numbers(n int) string {
	var all strings.Builder
	for i := range n {
		fmt.Fprint(&all, " ", i)
	}
	return all.String()
}

// counted returns the refusals that a node has counted during a call of f.
func counted(n *dynamo.Node, f func()) string {
	counts := map[string]uint64{}
	for _, r := range n.Status().RedisRefusals {
		counts[r.Command+" "+r.Reason] -= r.Count
	}
	f()
	for _, r := range n.Status().RedisRefusals {
		counts[r.Command+" "+r.Reason] += r.Count
	}
	var all []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, slices.Repeat([]string{kind}, int(counts[kind]))...)
	}
	return strings.Join(all, ", ")
}

// predict returns what dynamo check-redis says about commands, for each of its databases.
func predict(commands string) map[kvstore.DatabaseNumber]string {
	checker := redis.NewChecker()
	for command := range strings.SplitSeq(commands, "; ") {
		var m monitor.Command
		if rest, ok := strings.CutPrefix(command, "lua "); ok {
			m.Client, command = "lua", rest
		}
		for word := range strings.FieldsSeq(command) {
			m.Args = append(m.Args, []byte(word))
		}
		checker.Add(&m)
	}
	all := map[kvstore.DatabaseNumber]string{}
	for _, target := range checker.Usages()[0].Targets {
		var refused []string
		for _, f := range target.Refused {
			refused = append(refused, f.Command+" "+f.Reason)
		}
		all[target.Database] = strings.Join(refused, ", ")
	}
	return all
}

func TestNodeAndCheckerCountTheSame(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		asAdvised := func(c *dynamo.Config) { c.MaxValueBytes = 2 * clientop.SmallGuardedBytes }
		nodes := map[bool]*dynamo.Node{false: testnode.StartAlone(t, asAdvised), true: testnode.StartAlone(t, func(c *dynamo.Config) {
			asAdvised(c)
			c.RedisConditions = dynamo.RedisConditionsLocal
		})}
		clients := map[bool]*client{false: connect(t, nodes[false].Addr()), true: connect(t, nodes[true].Addr())}
		for commands, wanted := range refusalCases() {
			predictions := predict(commands)
			for i, at := range []redis.Target{{Database: 100}, {Database: 100, LocalConditions: true}, {Database: 1}, {Database: 0}} {
				want := wanted[min(i, len(wanted)-1)]
				sent, _, _ := strings.Cut(fmt.Sprint("SELECT ", at.Database, "; ", commands), "; lua ")
				got := counted(nodes[at.LocalConditions], func() {
					for command := range strings.SplitSeq(sent, "; ") {
						clients[at.LocalConditions].do(strings.Fields(command)...)
					}
				})
				if got != want {
					t.Errorf("%.80s at target %d: the node counts %q; want %q", commands, i, got, want)
				}
				if predicted := predictions[at.Database]; predicted != want && !at.LocalConditions {
					t.Errorf("%.80s at target %d: the checker counts %q; want %q", commands, i, predicted, want)
				}
			}
		}
	})
}

// These refusals depend on the node's setting, or on what the key has.
func TestTooLargeValuesAreCounted(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		const limit = 128 << 10
		n := testnode.StartAlone(t, ordinaryKeys, func(c *dynamo.Config) { c.MaxValueBytes = limit })
		c := connect(t, n.Addr())
		largest := strings.Repeat("v", limit)
		for commands, wanted := range map[string][2]string{ // in databases 0 and 1
			"SET k " + largest:                        {},
			"SET k v" + largest:                       {"SET too_large", "SET too_large"},
			"v" + largest:                             {"other too_large", "other too_large"},
			"HSET h f " + largest:                     {"HSET too_large"},
			"MULTI; HSET h f " + largest + "; EXEC":   {"HSET too_large"},
			"SADD s" + numbers(10_000) + "; SADD s x": {"SADD too_large"},
			"SADD t" + numbers(100_001):               {"SADD too_large", "SADD too_large"},
		} {
			for i, database := range []string{"0", "1"} {
				want := wanted[i]
				c.want("+OK", "SELECT", database)
				got := counted(n, func() {
					for command := range strings.SplitSeq(commands, "; ") {
						c.do(strings.Fields(command)...)
					}
				})
				if got != want {
					t.Errorf("%.30s in database %s counts as %q; want %q", commands, database, got, want)
				}
			}
		}
	})
}
