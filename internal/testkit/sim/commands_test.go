package sim

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/redis"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// shapeOf returns what matters of a request: its operation, and what else decides how a node executes it.
func shapeOf(op clientop.Op, u *types.Update, hasContext bool, o *clientop.Options) string {
	s := op.String()
	for _, part := range []struct {
		name string
		is   bool
	}{
		{"typed", o.Typed},
		{"context", hasContext && op != clientop.OpGet},
		{"overwrite", o.Overwrite},
		{"previous", o.Previous},
		{"ends", o.Expires != 0},
		{"if it exists", o.IfExists},
	} {
		if part.is {
			s += " " + part.name
		}
	}
	switch {
	case u.IsTransaction():
		s += " transaction"
	case op == clientop.OpUpdate:
		s += fmt.Sprintf(" %v %d", u.Type, u.Changes[0].Action)
	}
	return s
}

// drawnOperations returns the operations of some runs in which clients use mixed keys.
func drawnOperations() (all []*operation) {
	for seed := range uint64(3) {
		p := newPlan(seed, 20*time.Minute, seed == 0)
		p.MixedShare, p.VaryQuorums, p.SeenShare, p.BlockingShare = 0.5, true, 0.5, 0.1
		p.addMixedKeys()
		if seed == 2 {
			p.WithTransactions()
		}
		w := newWorld(p, nil)
		w.run()
		for _, a := range w.attempts {
			all = append(all, a.operation)
		}
	}
	return all
}

func (o *operation) shape() string {
	if o.write == nil {
		return shapeOf(o.op, nil, false, &o.options)
	}
	return shapeOf(o.op, o.write.update, o.write.context != nil, &o.options)
}

// TestAllCommands fails if the server for Redis or kv.proto has an operation that the clients of the simulator do not use.
func TestAllCommands(t *testing.T) {
	long.Only(t)
	drawn := drawnOperations()
	shapes := make(map[string]bool)
	for _, o := range drawn {
		if o.key.mixed != nil {
			shapes[o.shape()] = true
		}
	}
	for shape, name := range redisShapes(t) {
		if !shapes[shape] {
			t.Errorf("%s of Redis asks a node for %q, which no client of the simulator does; add it to commands()", name, shape)
		}
	}
	checkProto(t, drawn)
	if t.Failed() {
		t.Logf("the clients use %q", slices.Sorted(maps.Keys(shapes)))
	}
}

// checkProto fails if kv.proto has a method, a field or an enum value that no operation uses.
func checkProto(t *testing.T, drawn []*operation) {
	t.Helper()
	op := func(op clientop.Op) func(*operation) bool { return func(o *operation) bool { return o.op == op } }
	change := func(typ types.Type, a types.Action) func(*operation) bool {
		return func(o *operation) bool {
			changes := o.write != nil && o.write.update != nil && len(o.write.update.Changes) > 0
			return changes && (typ == types.None || o.write.update.Type == typ) && (a == 0 || o.write.update.Changes[0].Action == a)
		}
	}
	quorum := func(q clientop.Quorum) func(*operation) bool {
		return func(o *operation) bool { return o.options.Quorum == q }
	}
	hit := func(o *operation) bool { return o.write.isHit() && o.options.FirstOwner }
	used := map[string]func(*operation) bool{
		"Increments.Hit": hit, "hit": hit, "window": hit, "number": hit,
		"KV.Get": op(clientop.OpGet), "KV.Put": op(clientop.OpPut), "KV.Delete": op(clientop.OpDelete), "Lists.Keys": op(clientop.OpList),
		"Types.Fields": func(o *operation) bool { return o.op == clientop.OpGet && o.options.Typed }, "Types.Update": op(clientop.OpUpdate),
		"r": func(o *operation) bool { return o.options.R > 0 }, "w": func(o *operation) bool { return o.options.W > 0 },
		"blocking_repair": func(o *operation) bool { return o.options.Repair == clientop.RepairBlocking },
		"seen":            func(o *operation) bool { return o.seen != nil },
		"context":         func(o *operation) bool { return o.write != nil && o.write.context != nil },
		"latest":          func(o *operation) bool { return o.options.Latest },
		"values":          op(clientop.OpList),
		"confirm_deletes": func(o *operation) bool { return o.op == clientop.OpList && o.options.ForWrite },
		"Expiry.Get":      func(o *operation) bool { return o.op == clientop.OpGet && o.options.Typed },
		"overwrite":       func(o *operation) bool { return o.options.Overwrite },
		"write_id":        func(o *operation) bool { return !o.options.WriteID.IsZero() },
		"ttl":             func(o *operation) bool { return o.options.Expires != 0 },
		"expires":         func(o *operation) bool { return o.options.Expires != 0 },
		"changes": func(o *operation) bool {
			return o.write != nil && o.write.update != nil && len(o.write.update.Changes) > 1
		},
		"KEY_TYPE_VALUE": change(types.Value, 0), "KEY_TYPE_SET": change(types.Set, 0), "KEY_TYPE_MAP": change(types.Map, 0),
		"ACTION_ADD": change(0, types.Add), "ACTION_PUT": change(0, types.Put), "ACTION_REMOVE": change(0, types.Remove),
		"QUORUM_KIND_UNSPECIFIED": quorum(clientop.QuorumDefault), "QUORUM_KIND_SLOPPY": quorum(clientop.QuorumSloppy),
		"QUORUM_KIND_STRICT": quorum(clientop.QuorumStrict), "QUORUM_KIND_EACH": quorum(clientop.QuorumEach),
	}
	// These say nothing that a node would execute in another way.
	others := []string{
		"KV.Stream", "KV.Topology", "KV.Watch", // they carry the requests above, or are about no key
		"key", "value", "quorum", "type", "prefix", "limit", "cursor", "names",
		"KEY_TYPE_UNSPECIFIED", "ACTION_UNSPECIFIED", "QUORUM_KIND_LOCAL", // the node's setting
	}
	others = slices.Concat(others, guardedNames(2), guardedNames(3), guardedNames(4))
	others = append(others, // TestRows has these; a wait repeats a get
		"Rows.Do", "Rows.Range", "Rows.Watch", "collection", "from", "to", "reverse", "wait",
		"Collections.List", "Collections.Count", "Collections.Delete", // a count reads ranges
		"get", "put", "delete", "fields", "update", "get_expiry", "set_expiry")
	check := func(name string) {
		uses := used[name]
		switch {
		case slices.Contains(others, name):
		case uses == nil:
			t.Errorf("kv.proto has %s, which this test does not know; let the clients of the simulator use it", name)
		case !slices.ContainsFunc(drawn, uses):
			t.Errorf("no client of the simulator uses %s of kv.proto", name)
		}
	}
	file := dynamov1.File_dynamo_v1_kv_proto
	for i := range file.Services().Len() {
		service := file.Services().Get(i)
		for k := range service.Methods().Len() {
			method := service.Methods().Get(k)
			check(string(service.Name() + "." + method.Name()))
			if method.IsStreamingClient() || method.IsStreamingServer() {
				continue
			}
			for n := range method.Input().Fields().Len() {
				check(string(method.Input().Fields().Get(n).Name()))
			}
		}
	}
	for _, name := range []protoreflect.Name{"KeyType", "Action", "QuorumKind", "ConditionKind"} {
		values := file.Enums().ByName(name).Values()
		for i := range values.Len() {
			check(string(values.Get(i).Name()))
		}
	}
}

// guardedNames returns the names in kv.proto of what the clients of guarded keys use in a run.
func guardedNames(seed uint64) (names []string) {
	p := NewPlan(seed, 10*time.Minute).WithGuarded()
	p.Guarded.Keys = 16 // so that some have a TTL, whatever the seed draws
	w := newWorld(p, nil)
	w.run()
	for _, c := range w.guarded.calls {
		switch {
		case c.key == nil: // for a client of Redis
			continue
		case c.op == clientop.OpGuardedGet:
			names = append(names, "Guarded.Get")
		case c.op == clientop.OpGuardedList:
			names = append(names, "Guarded.Keys")
		case c.onlyExpiry:
			names = append(names, "Expiry.Set")
		case c.write.Value.Exists():
			names = append(names, "Guarded.Put", "condition", dynamov1.ConditionKind(c.write.If).String())
		default:
			names = append(names, "Guarded.Delete")
		}
		if c.key.database != kvstore.DefaultDatabase {
			names = append(names, "database")
		}
	}
	for _, k := range w.guarded.redis.all {
		for _, call := range k.calls {
			if len(call.commands) == 1 && call.commands[0].words[0] == "add" {
				names = append(names, "Increments.AddGuarded")
			}
		}
	}
	return names
}

// redisShapes has the server for Redis execute each of its commands, with and without options. It returns the requests
// that these make, with the name of a command for each.
func redisShapes(t *testing.T) map[string]string {
	t.Helper()
	b := &recorder{shapes: make(map[string]string)}
	l, err := ring.Form(1, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	b.status.Layouts = core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
	s := redis.New(redis.Options{
		Backend: b, Runner: runner.New(runner.Options{Backend: b}), Peers: noPeers{}, Logger: slog.New(slog.DiscardHandler),
		Limits: rules.Limits{Replicas: func() int { return 3 }, MaxValueBytes: 1 << 20, Timeout: time.Minute},
	})
	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = s.Serve(ln) // it ends when the listener is closed
	}()
	t.Cleanup(func() {
		_ = ln.Close()
		s.Close()
		<-served
	})
	call := func(args ...string) string {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		if _, err := io.WriteString(conn, strings.Join(args, " ")+"\r\nQUIT\r\n"); err != nil {
			t.Fatal(err)
		}
		reply, err := io.ReadAll(bufio.NewReader(conn))
		if err != nil {
			t.Fatal(err)
		}
		return string(reply)
	}
	names := commandNames(call("COMMAND", "LIST"))
	if len(names) < 60 {
		t.Fatalf("the server for Redis has only the commands %q", names)
	}
	options := [][]string{nil, {"EX", "100"}, {"GET"}, {"GET", "EX", "100"}, {"KEEPTTL"}, {"PERSIST"}}
	for _, name := range names {
		for count := range 4 {
			for _, o := range options {
				b.call(name)
				call(append(append([]string{name}, []string{"10", "11", "12"}[:count]...), o...)...)
			}
		}
		call(name, "set", "11")
		call(name, "map", "11")
	}
	return b.shapes
}

// commandNames returns the words in an array of Redis.
func commandNames(reply string) (names []string) {
	for line := range strings.SplitSeq(reply, "\r\n") {
		if line != "" && !strings.ContainsAny(line[:1], "*$+") {
			names = append(names, line)
		}
	}
	return names
}

// recorder is a node that records what it is asked. The keys "set" and "map" have these types, and all others have a value.
// Each has an expiry.
type recorder struct {
	status telemetry.ClusterStatus

	mu     sync.Mutex // guards the fields below
	name   string     // of the present command
	shapes map[string]string
}

func (b *recorder) call(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.name = name
}

// Do implements rules.Backend.
func (b *recorder) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	b.mu.Lock()
	defer b.mu.Unlock()
	shape := shapeOf(q.Op, q.Update, q.HasContext, &q.Options)
	if b.shapes[shape] == "" {
		b.shapes[shape] = b.name
	}
	set := recordedKey(q.Key.String())
	return clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Set: set, Context: set.Clock, Page: &clientop.Page{Done: true}}
}

// recordedKey returns what a recorder has under a key.
func recordedKey(key string) version.Siblings {
	s := types.Stamp{
		ID: version.WriteID{1}, Actor: version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}},
		Wall: time.Now().UnixNano(), Expires: time.Now().Add(time.Hour).UnixNano(),
	}
	typ, found := map[string]types.Type{"set": types.Set, "map": types.Map}[key]
	if !found {
		set, _ := version.Siblings{}.Put(version.Clock{}, s.Actor, version.Write{ID: s.ID, Data: []byte("10"), Expires: s.Expires})
		return set
	}
	filled, _ := (&types.Update{Type: typ, Changes: []types.Change{{Action: types.Put, Field: []byte("a")}}}).Apply(version.Siblings{}, s)
	expiring, _ := (&types.Update{Changes: []types.Change{{Action: types.Expire}}}).Apply(filled.Set, s)
	return expiring.Set
}

// Begin implements redis.Backend.
func (b *recorder) Enqueue(q *clientop.Request, timeout time.Duration, to clientop.ResultReceiver) {
	if f := to.Take(&clientop.Reply{Request: q, Result: b.Do(context.Background(), q, timeout)}); f != nil {
		f.Flush()
	}
}

// Process implements redis.Backend.
func (b *recorder) Process() {}

// Refuses implements rules.Backend.
func (b *recorder) Refuses(clientop.Connection, clientop.Op, kvstore.Key, time.Duration) contract.Code {
	return contract.CodeOK
}

// Status implements rules.Backend.
func (b *recorder) Status() telemetry.ClusterStatus { return b.status }

// noPeers is the redis.Peers of a server that is alone.
type noPeers struct{}

func (noPeers) Broadcast(*core.Published) {}
func (noPeers) Mono() time.Duration       { return 0 }
func (noPeers) Agreed() core.Format       { return core.FormatNewest }

func (noPeers) NextPublished(ctx context.Context) *core.Envelope {
	<-ctx.Done()
	return nil
}
