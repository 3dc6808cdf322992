package debugapi

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport/httpjson"
)

// Backend is the runtime of this node. It accesses only the node's own replicas and state,
// without a quorum.
type Backend interface {
	// Do executes a request on this node only. The operation is OpInspect.
	Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result
	// Ask processes a message in the same way as one from a peer. It returns the reply when
	// its effects are durable. key is empty for Gossip. If there is no reply, the code says
	// why.
	Ask(ctx context.Context, from id.Node, key kvstore.Key, m core.Message, timeout time.Duration) (core.Message, contract.Code)
	// Sum returns the hash of what the node stores at the positions first to last. If most
	// is above 0, it also lists about as many keys, in the order of their positions.
	Sum(ctx context.Context, first, last ring.Position, most int, timeout time.Duration) (clientop.RangeSum, contract.Code)
	// Status returns the node's view of its cluster. The result must not be changed.
	Status() telemetry.ClusterStatus
}

// Handler answers requests of people, scripts and tests to a single node. It is safe for
// concurrent use.
type Handler struct {
	backend Backend
	bodies  httpjson.Bodies
	logger  *slog.Logger
}

// NewHandler returns a handler for the paths in its Routes.
func NewHandler(b Backend, logger *slog.Logger) *Handler {
	return &Handler{backend: b, bodies: httpjson.NewBodies(httpjson.TimeFor(maxSetBody)), logger: logger}
}

// Routes returns the handlers by path.
func (h *Handler) Routes() map[string]http.Handler {
	return map[string]http.Handler{
		GetPath: route(h, maxKeyBody, parseGet, h.get, func(message string) any {
			return GetReply{Values: []Version{}, Clock: clockOf(version.Clock{}), Error: message}
		}),
		PutPath:    route(h, maxSetBody, parsePut, h.put, func(message string) any { return PutReply{Error: message} }),
		HintPath:   route(h, maxSetBody, parseHint, h.hint, func(message string) any { return PutReply{Error: message} }),
		GossipPath: route(h, maxGossipBody, parseGossip, h.gossip, func(message string) any { return GossipReply{Members: []Member{}, Error: message} }),
		SyncPath:   route(h, maxKeyBody, parseSync, h.sync, func(message string) any { return SyncReply{Differences: []string{}, Error: message} }),
	}
}

// answer is the result of a request.
type answer struct {
	status  int
	message string // for a failure
	body    any    // for a success
}

// done returns the answer with a result.
func done(body any) answer { return answer{status: http.StatusOK, body: body} }

// route returns the handler of one path. It reads a body of at most limit bytes, parses it,
// runs do, and sends the answer. failing converts the message of a failure to the path's
// JSON.
func route[Q any](
	h *Handler, limit int64, parse func([]byte) (Q, error), do func(context.Context, Q) answer, failing func(string) any,
) http.Handler {
	fail := httpjson.FailAs(failing, h.logger)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !httpjson.CheckMethod(w, r, http.MethodPost, fail) {
			return
		}
		raw, release, ok := h.bodies.Read(w, r, limit, fail)
		if !ok {
			return
		}
		defer release()
		q, err := parse(raw)
		if err != nil {
			fail(w, http.StatusBadRequest, err.Error())
			return
		}
		a := do(r.Context(), q)
		switch a.status {
		case http.StatusOK:
			httpjson.Write(w, a.status, a.body, h.logger)
			return
		case http.StatusServiceUnavailable:
			w.Header().Set("Retry-After", "1")
		}
		fail(w, a.status, a.message)
	})
}

// decode decodes a body into q. example is a valid request for the error.
func decode(raw []byte, q any, example string) error {
	if !utf8.Valid(raw) {
		return errors.New("the body is not UTF-8; use key_base64 for a key that is not UTF-8")
	}
	if n := bytes.Count(raw, []byte("{")) + bytes.Count(raw, []byte("[")); n > maxObjects {
		return fmt.Errorf("the body has %d objects and lists; the limit is %d", n, maxObjects)
	}
	if n := bytes.Count(raw, []byte(",")); n > maxValues {
		return fmt.Errorf("the body has %d values; the limit is %d", n, maxValues)
	}
	if err := json.Unmarshal(raw, q); err != nil {
		return fmt.Errorf(`the body is not a valid request: %w; example: %s`, describe(err), example)
	}
	return nil
}

// parseGet returns the key of the request.
func parseGet(raw []byte) (kvstore.Key, error) {
	var q GetRequest
	if err := decode(raw, &q, `{"key": "cart"}`); err != nil {
		return kvstore.Key{}, err
	}
	return q.parse()
}

// get answers with the node's own replica of a key.
func (h *Handler) get(ctx context.Context, key kvstore.Key) answer {
	result := h.backend.Do(ctx, &clientop.Request{Op: clientop.OpInspect, Key: key}, localTimeout)
	if result.Code != contract.CodeOK && result.Code != contract.CodeNotFound {
		return failed(result.Code)
	}
	return done(GetReply{Values: versionsOf(result.Set), Clock: clockOf(result.Set.Clock)})
}

// failed returns the answer to a request that was not completed.
func failed(c contract.Code) answer {
	switch c {
	case contract.CodeTimeout:
		return answer{status: http.StatusGatewayTimeout, message: fmt.Sprintf("the result was not durable within %v", localTimeout)}
	case contract.CodeNotReady:
		return unavailable("this node has no layout yet; /health says what it waits for")
	case contract.CodeOverloaded:
		return unavailable("this node is overloaded; try again later")
	case contract.CodeStopped:
		return unavailable("this node is stopping")
	default:
		return unavailable("this node cannot answer at the moment: " + c.String())
	}
}

func unavailable(message string) answer {
	return answer{status: http.StatusServiceUnavailable, message: message}
}

// change is a checked put or hint.
type change struct {
	original id.Node // owner that a hint is for
	key      kvstore.Key
	set      version.Siblings
}

const putExample = `{"key": "cart", "value": {"data": "bWlsaw==", "vector_clock": {}, "timestamp": "2026-11-26T10:00:00Z", "is_tombstone": false}}`

func parsePut(raw []byte) (change, error) {
	var q PutRequest
	if err := decode(raw, &q, putExample); err != nil {
		return change{}, err
	}
	return parseChange(&q.Key, &q.Versions)
}

func parseHint(raw []byte) (change, error) {
	var q HintRequest
	if err := decode(raw, &q, `{"original_node": "n2", `+putExample[1:]); err != nil {
		return change{}, err
	}
	original, err := id.ParseNode(q.OriginalNode)
	if err != nil {
		return change{}, fmt.Errorf("original_node: %w", err)
	}
	c, err := parseChange(&q.Key, &q.Versions)
	c.original = original
	return c, err
}

func parseChange(k *Key, v *Versions) (c change, err error) {
	if c.key, err = k.parse(); err == nil {
		c.set, err = v.set(c.key.Bytes())
	}
	return c, err
}

func (h *Handler) put(ctx context.Context, c change) answer {
	return h.store(ctx, c.key, &core.Apply{Key: c.key, Set: c.set})
}

// hint stores a hint for another node. If the owner is this node, it is a put.
func (h *Handler) hint(ctx context.Context, c change) answer {
	var m core.Message = &core.Hint{Key: c.key, Set: c.set, Owner: c.original}
	if c.original == h.backend.Status().Self {
		m = &core.Apply{Key: c.key, Set: c.set}
	}
	return h.store(ctx, c.key, m)
}

// store passes a message to the node and answers when its effects are durable.
func (h *Handler) store(ctx context.Context, key kvstore.Key, m core.Message) answer {
	reply, code := h.backend.Ask(ctx, h.backend.Status().Self, key, m, localTimeout)
	switch reply := reply.(type) {
	case *core.Applied, *core.Hinted:
		return done(PutReply{Success: true})
	case *core.Refused:
		return refused(reply.Why)
	}
	return failed(code)
}

// refused returns the answer to a request that was not executed.
func refused(why core.Refusal) answer {
	switch why {
	case core.RefusedInvalid:
		return answer{status: http.StatusConflict, message: "this node has a version with the same dot and other bytes; " +
			"nothing was stored; use another dot or none"}
	case core.RefusedHintsFull:
		return unavailable("the hint storage on this node is full (MaxHintBytes); nothing was stored")
	case core.RefusedStorageFull:
		return answer{status: http.StatusInsufficientStorage, message: "this node is full; nothing was stored"}
	case core.RefusedOverloaded:
		return failed(contract.CodeOverloaded)
	default:
		return unavailable("nothing was stored: " + why.String() + "; try again")
	}
}

// gossipUpdate is a checked GossipRequest.
type gossipUpdate struct {
	from    id.Node
	cluster uint64
	format  core.Format
	members []core.Member // empty if a record is missing, or that of the sender
}

func parseGossip(raw []byte) (out gossipUpdate, err error) {
	var q GossipRequest
	if err := decode(raw, &q, `{"from_node": "n2", "members": []}`); err != nil {
		return gossipUpdate{}, err
	}
	if out.from, err = id.ParseNode(q.FromNode); err != nil {
		return gossipUpdate{}, fmt.Errorf("from_node: %w", err)
	}
	if out.cluster, err = parseDigits("cluster", q.Cluster, 0); err != nil {
		return gossipUpdate{}, err
	}
	out.format = q.Format
	if len(q.Members) > id.MaxMembers {
		return gossipUpdate{}, fmt.Errorf("the request has %d members; the limit is %d", len(q.Members), id.MaxMembers)
	}
	whole, own := out.cluster != 0, false
	for i := range q.Members {
		m := &q.Members[i]
		if _, err := id.ParseNode(m.NodeID); err != nil {
			return gossipUpdate{}, fmt.Errorf("member %d of %d: node_id: %w", i+1, len(q.Members), err)
		}
		if m.Record == nil {
			whole = false
			continue
		}
		rec, err := m.record()
		if err != nil {
			return gossipUpdate{}, err
		}
		own = own || rec.ID == out.from
		out.members = append(out.members, rec)
	}
	if !whole || !own {
		out.members = nil
	}
	return out, nil
}

// gossip answers with the members that this node knows. It merges the members of the
// request, like those from a peer, if all records are complete. An incomplete record would
// describe a member that does not exist.
func (h *Handler) gossip(ctx context.Context, q gossipUpdate) answer {
	if senders := httpjson.SendersOf(ctx); !senders.Include(q.from) {
		return answer{status: http.StatusForbidden, message: fmt.Sprintf("from_node is %s, but the certificate names %s", q.from, senders)}
	}
	st := h.backend.Status()
	if q.cluster != 0 && q.cluster != st.Cluster {
		return answer{status: http.StatusConflict, message: fmt.Sprintf("node %s belongs to cluster %q, not to %s", st.Self, clusterOf(&st), digits(q.cluster))}
	}
	if len(q.members) > 0 {
		m := &core.Gossip{State: core.GossipState{Cluster: q.cluster, Format: q.format, Members: q.members}}
		if _, code := h.backend.Ask(ctx, q.from, kvstore.Key{}, m, localTimeout); code != contract.CodeOK {
			return failed(code)
		}
		st = h.backend.Status()
	}
	return done(GossipReply{Cluster: clusterOf(&st), Members: membersOf(&st, time.Now()), Merged: len(q.members) > 0})
}

// clusterOf returns the ID of the cluster, or nothing if there is none yet.
func clusterOf(st *telemetry.ClusterStatus) string {
	if st.Cluster == 0 {
		return ""
	}
	return digits(st.Cluster)
}

// syncQuery is a checked SyncRequest.
type syncQuery struct {
	first, last ring.Position
	root        *merkle.Hash // nil if nothing is compared
}

func parseSync(raw []byte) (syncQuery, error) {
	var q SyncRequest
	if err := decode(raw, &q, `{"key_range": {"start": "0000000000000000", "end": "ffffffffffffffff"}, "tree_root": ""}`); err != nil {
		return syncQuery{}, err
	}
	first, err := parseDigits("start", q.KeyRange.Start, 0)
	if err != nil {
		return syncQuery{}, err
	}
	last, err := parseDigits("end", q.KeyRange.End, ^uint64(0))
	if err != nil {
		return syncQuery{}, err
	}
	if first > last {
		return syncQuery{}, fmt.Errorf("the range starts at %s, after its end at %s", digits(first), digits(last))
	}
	out := syncQuery{first: ring.Position(first), last: ring.Position(last)}
	if q.TreeRoot != "" {
		root, err := parseRoot(q.TreeRoot)
		if err != nil {
			return syncQuery{}, err
		}
		out.root = &root
	}
	return out, nil
}

// rootOf returns a hash as 32 hexadecimal digits, with the high half first.
func rootOf(h merkle.Hash) string { return digits(h[1]) + digits(h[0]) }

// parseRoot is the reverse of rootOf.
func parseRoot(s string) (h merkle.Hash, err error) {
	if len(s) != 32 {
		return h, fmt.Errorf("tree_root has %d characters; it must have 32 hexadecimal digits or be empty", len(s))
	}
	for i, half := range []string{s[16:], s[:16]} {
		if h[i], err = strconv.ParseUint(half, 16, 64); err != nil {
			return merkle.Hash{}, fmt.Errorf("tree_root is %q; it must have 32 hexadecimal digits or be empty", s)
		}
	}
	return h, nil
}

// sync answers with the hash of the node's data in a range. If it differs from the hash in
// the request, the answer also has the keys.
func (h *Handler) sync(ctx context.Context, q syncQuery) answer {
	reply := SyncReply{Differences: []string{}}
	sum, code := h.backend.Sum(ctx, q.first, q.last, 0, localTimeout)
	if code == contract.CodeOK && q.root != nil && sum.Sum != *q.root {
		var listed clientop.RangeSum
		listed, code = h.backend.Sum(ctx, q.first, q.last, maxSyncKeys, localTimeout)
		reply.list(&listed)
	}
	if code != contract.CodeOK {
		return failed(code)
	}
	reply.TreeRoot = rootOf(sum.Sum)
	return done(reply)
}

// list adds the keys to the reply. If there are more keys, it omits those at the last
// position, where the next request starts.
func (r *SyncReply) list(sum *clientop.RangeSum) {
	keys := sum.Keys
	if sum.More && len(keys) > 0 {
		next := keys[len(keys)-1].Position()
		for len(keys) > 0 && keys[len(keys)-1].Position() == next {
			keys = keys[:len(keys)-1]
		}
		r.Next = digits(uint64(next))
	}
	for _, key := range keys {
		if isText(key.Bytes()) {
			r.Differences = append(r.Differences, key.String())
		} else {
			r.DifferencesBase64 = append(r.DifferencesBase64, base64.StdEncoding.EncodeToString(key.Bytes()))
		}
	}
}
