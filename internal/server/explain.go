package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/rules"
	"github.com/dynamo-kv/dynamo/internal/types"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// explainPrefix is the path before a key to explain.
const explainPrefix = "/v1/explain/"

const (
	// maxFallbacks limits the fallbacks that are asked for their hints. Writes go to the
	// first reachable ones, and it is rare that so many nodes are down.
	maxFallbacks = 16

	// maxExplains limits the keys that are explained at the same time, because each of them
	// needs requests to many nodes.
	maxExplains = 4

	// maxEntries limits the clock entries in the answer for one set. It is enough for 100
	// siblings with 1000 entries each, which is more than writes can create. Merges can
	// create more. Then the answer has only the first siblings.
	maxEntries = 100 * id.MaxClockEntries

	// maxParts limits the versions in the answer for a counter, set or map. Each member or field has at least one.
	maxParts = 100

	// maxCopy limits a node's answer about its own replica, in bytes. It is enough for two
	// sets with maxEntries, each of at most 120 bytes.
	maxCopy = 24 << 20
)

// explainJSON is the body of /v1/explain/{key}. It says which nodes own the key and what
// each of them stores.
type explainJSON struct {
	keyJSON
	Node      string `json:"node"`     // the node that was asked
	Position  string `json:"position"` // of the key's hash on the ring, as 16 hexadecimal digits
	Partition int    `json:"partition"`
	// Layouts has the live layouts, the oldest first. There are two during a layout change.
	Layouts []ownersJSON `json:"layouts"`
	Phase   string       `json:"phase"`
	// Equal is true if all owners in the layout for reads have answered and store the same,
	// apart from the data of values that end. It should not stay false for longer than the anti-entropy interval.
	Equal bool       `json:"equal"`
	Nodes []nodeJSON `json:"nodes"` // in the order of the preference list
}

// ownersJSON has the owners of the partition in one layout.
type ownersJSON struct {
	Version uint64    `json:"version"`
	Name    string    `json:"name"` // number and digest
	Owners  []id.Node `json:"owners"`
}

// nodeJSON says what one node stores for the key.
type nodeJSON struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	// Role is owner, fallback, or during a layout change incoming or outgoing.
	Role   string `json:"role"`
	Status string `json:"status"`          // in the opinion of the node that was asked
	Error  string `json:"error,omitempty"` // why there is no answer
	// Refilling means that it copies its partitions to an empty disk, so it may not have the key yet.
	Refilling bool `json:"refilling,omitzero"`
	// Missing is the number of versions that other nodes have and this one has not seen. It counts only those that are
	// listed.
	Missing int `json:"missing,omitempty"`
	// Held is the node's answer.
	Held *copyJSON `json:"held,omitempty"`
}

// copyJSON is a node's answer about its own replica. It has no values, except the number of a counter.
type copyJSON struct {
	Layout string  `json:"layout"` // the node's newest layout: number and digest
	Phase  string  `json:"phase"`
	Copy   setJSON `json:"copy"`
	// Hint is the node's hint for the key. It is absent if there is none.
	Hint *hintJSON `json:"hint,omitempty"`
}

// hintJSON is a hint, with the owners that it is for.
type hintJSON struct {
	Owners []hintOwnerJSON `json:"owners"`
	Kept   setJSON         `json:"kept"` // what the hint stores
}

// hintOwnerJSON is an owner that missed a write, or a datacentre.
// If Data is true, the hint has the data for it. Otherwise it is a marker, and the data is in the
// node's own replica.
type hintOwnerJSON struct {
	ID    string    `json:"id"`
	Data  bool      `json:"data"`
	Since time.Time `json:"since,omitzero"` // for a marker
}

// setJSON is a sibling set without its values.
type setJSON struct {
	// Content says what the versions mean together. It is absent if they are values.
	Content  *contentJSON      `json:"content,omitempty"`
	Siblings []siblingJSON     `json:"siblings"`          // includes tombstones; empty if nothing is stored
	Omitted  int               `json:"omitted,omitempty"` // number of siblings that are not listed because there are too many
	Clock    map[string]uint64 `json:"clock"`
	Dots     []dotJSON         `json:"dots,omitempty"` // single dots of the clock
	// Digest is a hash of the whole set, including the values that never end. Nodes drop the others at
	// different times.
	Digest string `json:"digest,omitempty"`
}

// contentJSON is a counter, a set or a map at one node.
type contentJSON struct {
	Type    string `json:"type"`              // counter, set or map
	Value   *int64 `json:"value,omitempty"`   // of a counter
	Members *int   `json:"members,omitempty"` // number of members of a set
	Fields  *int   `json:"fields,omitempty"`  // number of fields of a map
	Bytes   int64  `json:"bytes"`             // of all versions
}

// siblingJSON is a sibling without its value.
type siblingJSON struct {
	Dot       dotJSON           `json:"dot"`
	Clock     map[string]uint64 `json:"clock"` // the largest clock that covers no other sibling
	Timestamp time.Time         `json:"timestamp"`
	Tombstone bool              `json:"tombstone"`
	Expires   time.Time         `json:"expires,omitzero"`   // when the value ends; absent if it never does
	SetsEnd   bool              `json:"sets_end,omitempty"` // a tombstone that only says when others end
	Ended     bool              `json:"ended,omitempty"`    // by the clock of the node
	Dropped   bool              `json:"dropped,omitempty"`  // the value has ended, and its data is removed
	Bytes     int               `json:"bytes"`
	WriteID   string            `json:"write_id,omitempty"`
}

type dotJSON struct {
	Actor   string `json:"actor"` // node~epoch
	Counter uint64 `json:"counter"`
}

// explain handles /v1/explain/{key}. With ?own=true it answers with this node's own replica
// only. Otherwise it also asks the other nodes that may store the key.
func (s *Server) explain(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("db") {
		s.explainGuarded(w, r)
		return
	}
	key, own, timeout, err := s.parseExplain(r)
	if err != nil {
		s.fail(w, r, refusal(core.OpGet, err))
		return
	}
	st := s.Backend.Status()
	l := st.Layouts.Reading()
	if l == nil {
		s.fail(w, r, failed(core.OpGet, core.Result{Code: core.CodeNotReady}))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	if own {
		c, code := s.ownCopy(ctx, &st, key, timeout)
		if code != core.CodeOK {
			s.fail(w, r, failed(core.OpGet, core.Result{Code: code}))
			return
		}
		s.writeJSON(w, http.StatusOK, c)
		return
	}
	if !s.explains.TryAcquire(1) {
		s.fail(w, r, failed(core.OpGet, core.Result{Code: core.CodeOverloaded}))
		return
	}
	defer s.explains.Release(1)
	out := newExplain(&st, l, key)
	s.askNodes(ctx, &st, out, nodeQuery{key: key, timeout: timeout, requestID: w.Header().Get(HeaderRequestID)})
	if out.Equal = equalOwners(out.Nodes); !out.Equal {
		countMissing(out.Nodes)
	}
	s.writeJSON(w, http.StatusOK, out)
}

// parseExplain parses the key and the query of an explain request.
func (s *Server) parseExplain(r *http.Request) (key core.Key, own bool, timeout time.Duration, err error) {
	var q askQuery
	if key, err = parseKey(r.URL.EscapedPath()); err == nil {
		q, err = parseAsk(r.URL.RawQuery, s.Limits.Timeout, "own", "timeout")
	}
	return key, q.own, q.timeout, err
}

// askQuery is the query of a request that other nodes are asked about.
type askQuery struct {
	own     bool // only this node answers
	all     bool // all nodes with partitions are asked
	timeout time.Duration
}

// parseAsk parses a query that may have the allowed parameters. usual is the default timeout.
func parseAsk(rawQuery string, usual time.Duration, allowed ...string) (q askQuery, err error) {
	q.timeout = usual
	err = eachParam(rawQuery, allowed, "", func(name, value string) (err error) {
		switch name {
		case "timeout":
			q.timeout, err = parseTimeout(value)
		case "own":
			q.own, err = parseBool(name, value)
		case "all":
			q.all, err = parseBool(name, value)
		}
		return err
	})
	return q, err
}

func parseBool(name, value string) (bool, error) {
	if value != "true" && value != "false" {
		return false, rules.Invalidf("%s is %q; it must be true or false", name, value)
	}
	return value == "true", nil
}

// newExplain returns an answer with the owners of the key and the nodes to ask.
func newExplain(st *core.ClusterStatus, read *ring.Layout, key core.Key) *explainJSON {
	live, newest := st.Layouts.Live, st.Layouts.Newest()
	p := newest.At(key.Position())
	out := &explainJSON{
		Node: string(st.Self), Position: fmt.Sprintf("%016x", uint64(key.Position())), Partition: int(p),
		keyJSON: keyOf(key.Bytes()), Phase: st.Layouts.Phase.String(),
	}
	for _, l := range live {
		out.Layouts = append(out.Layouts, ownersJSON{Version: l.Name().Number, Name: l.Name().String(), Owners: l.Owners(p)})
	}
	out.add(st, "owner", read.Owners(p))
	out.add(st, "outgoing", live[0].Owners(p))
	out.add(st, "incoming", newest.Owners(p))
	out.add(st, "fallback", newest.AppendPreference(nil, p, newest.OwnerCount()+maxFallbacks))
	return out
}

// add appends the nodes that are not in the answer yet.
func (e *explainJSON) add(st *core.ClusterStatus, role string, nodes []id.Node) {
	for _, n := range nodes {
		if slices.ContainsFunc(e.Nodes, func(h nodeJSON) bool { return h.ID == string(n) }) {
			continue
		}
		held := nodeJSON{ID: string(n), Role: role, Status: core.NoStatus.String()}
		for i := range st.Members {
			if m := &st.Members[i]; m.ID == n {
				held.Address, held.Status, held.Refilling = m.Addr, m.Status.String(), m.Fill.IsFilling()
			}
		}
		e.Nodes = append(e.Nodes, held)
	}
}

// nodeQuery is the request that all nodes get. It has a key if it is about one.
type nodeQuery struct {
	key       core.Key
	timeout   time.Duration
	requestID string
	last      time.Duration // how much history an overview has; 0 in other requests
}

// askNodes asks all nodes at once what they store and adds the answers. There are at most
// maxFallbacks and twice the number of owners. It also asks dead nodes, because the failure
// detector may be wrong.
func (s *Server) askNodes(ctx context.Context, st *core.ClusterStatus, out *explainJSON, q nodeQuery) {
	var asked sync.WaitGroup
	for i := range out.Nodes {
		asked.Go(func() {
			n := &out.Nodes[i]
			if n.ID == string(st.Self) {
				var code core.Code
				if n.Held, code = s.ownCopy(ctx, st, q.key, q.timeout); code != core.CodeOK {
					n.Error = rules.Explain(core.OpGet, core.Result{Code: code})
				}
				return
			}
			n.Held = new(copyJSON)
			if err := s.ask(ctx, n.Address, explainPrefix, q, maxCopy, n.Held); err != nil {
				n.Held, n.Error = nil, err.Error()
			}
		})
	}
	asked.Wait()
}

// ownCopy returns what this node stores. If the code is not CodeOK, it says why there is no
// result.
func (s *Server) ownCopy(ctx context.Context, st *core.ClusterStatus, key core.Key, timeout time.Duration) (*copyJSON, core.Code) {
	own := s.Backend.Do(ctx, &core.Request{Op: core.OpInspect, Key: key}, timeout)
	if own.Code != core.CodeOK && own.Code != core.CodeNotFound {
		return nil, own.Code
	}
	hint := s.Backend.Do(ctx, &core.Request{Op: core.OpInspectHint, Key: key}, timeout)
	if hint.Code != core.CodeOK && hint.Code != core.CodeNotFound {
		return nil, hint.Code
	}
	release, ok := s.bodies.reserve(rules.DataBytes(own.Set)) // the digest needs the same memory again
	if !ok {
		return nil, core.CodeOverloaded
	}
	defer release()
	now := time.Now().UnixNano()
	out := &copyJSON{
		Layout: st.Layouts.Stamp().Layout.String(), Phase: st.Layouts.Phase.String(),
		Copy: setOf(own.Set, now),
	}
	if hint.Hint != nil {
		out.Hint = hintOf(st, hint.Hint, now)
	}
	return out, core.CodeOK
}

// ask gets the JSON of a path, which a key may follow, from another node, which answers only for
// itself. The answer may have up to limit bytes.
func (s *Server) ask(ctx context.Context, addr, path string, q nodeQuery, limit int64, to any) error {
	if addr == "" {
		return errors.New("the address of the node is unknown")
	}
	query := url.Values{"own": {"true"}, "timeout": {q.timeout.String()}}
	if q.last > 0 {
		query.Set("last", q.last.String())
	}
	r := &nodehttp.Request{
		Addr: addr, Path: peerPrefix + path, Key: q.key.String(), Header: map[string]string{HeaderRequestID: q.requestID}, Query: query.Encode(),
	}
	a, err := s.Peers.Do(ctx, r, limit)
	if err == nil && a.Status == http.StatusNotFound { // a node of an older release has only the path for clients
		r.Path = path
		a, err = s.Peers.Do(ctx, r, limit)
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no answer within %v", q.timeout)
	case errors.Is(err, nodehttp.ErrTooLarge):
		return fmt.Errorf("the answer has more than %d bytes; for a key, it has too many siblings to explain", limit)
	case err != nil:
		return err
	case a.Status == http.StatusNotFound && path == overviewPath:
		return errors.New("its console is off, or its release has none")
	case a.Status != http.StatusOK:
		return errors.New(cmp.Or(a.Failure().Message, fmt.Sprintf("status %d", a.Status)))
	}
	if err := json.Unmarshal(a.Body, to); err != nil {
		return fmt.Errorf("the answer is malformed: %w", err)
	}
	return nil
}

// equalOwners reports whether all owners have answered with the same set.
func equalOwners(nodes []nodeJSON) bool {
	first := ""
	for i := range nodes {
		if nodes[i].Role != "owner" {
			continue
		}
		if nodes[i].Held == nil || i > 0 && nodes[i].Held.Copy.Digest != first {
			return false
		}
		first = nodes[i].Held.Copy.Digest
	}
	return true
}

// countMissing sets how many versions each owner has not seen.
func countMissing(nodes []nodeJSON) {
	all := make(map[dotJSON]bool)
	for i := range nodes {
		if nodes[i].Held == nil {
			continue
		}
		siblings := nodes[i].Held.Copy.Siblings
		if hint := nodes[i].Held.Hint; hint != nil {
			siblings = slices.Concat(siblings, hint.Kept.Siblings)
		}
		for j := range siblings {
			all[siblings[j].Dot] = true
		}
	}
	for i := range nodes {
		if nodes[i].Held == nil || nodes[i].Role != "owner" {
			continue
		}
		set := &nodes[i].Held.Copy
		for dot := range all {
			if set.Clock[dot.Actor] < dot.Counter && !slices.Contains(set.Dots, dot) {
				nodes[i].Missing++
			}
		}
	}
}

// setOf returns a set as it is at the time now, in Unix nanoseconds.
func setOf(set version.Siblings, now int64) setJSON {
	listed := listedOf(set)
	out := setJSON{
		Content: describe(set, now), Siblings: make([]siblingJSON, len(listed)), Omitted: len(set.Versions) - len(listed), Clock: vectorOf(set.Clock),
	}
	for _, d := range set.Clock.Dots() {
		out.Dots = append(out.Dots, dotOf(d))
	}
	if !set.IsEmpty() {
		out.Digest = fmt.Sprintf("%016x", xxhash.Sum64(set.Drop(math.MaxInt64).AppendBinary(nil)))
	}
	resolved := set.Resolved()
	for i, at := range listed {
		v := &resolved.Versions[at]
		out.Siblings[i] = siblingJSON{
			Dot: dotOf(v.Dot), Clock: vectorOf(set.ClockOf(at)), Timestamp: time.Unix(0, v.Timestamp).UTC(), Expires: optionalTime(v.Expires),
			Tombstone: v.Tombstone, SetsEnd: v.Kind == version.End, Ended: v.Ended(now), Dropped: v.Dropped, Bytes: len(v.Data),
		}
		if !v.WriteID.IsZero() {
			out.Siblings[i].WriteID = v.WriteID.String()
		}
	}
	return out
}

// listedOf returns the indexes of the versions that an answer has: all, or the latest ones of a large set or map.
func listedOf(set version.Siblings) []int {
	listed := make([]int, len(set.Versions))
	for i := range listed {
		listed[i] = i
	}
	if set.CountParts() > maxParts {
		slices.SortFunc(listed, func(a, b int) int { return cmp.Compare(set.Versions[b].Timestamp, set.Versions[a].Timestamp) })
		listed = listed[:maxParts]
		slices.Sort(listed)
	}
	return listed[:min(len(listed), maxEntries/max(1, set.Clock.Len()))]
}

// describe returns the counter, set or map that a set of versions is, or nil.
func describe(set version.Siblings, now int64) *contentJSON {
	if !slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Kind == version.Part || v.Kind == version.Count }) {
		return nil
	}
	typ, fields := types.Read(set, now)
	n := len(fields)
	out := &contentJSON{Bytes: rules.DataBytes(set)}
	switch typ {
	case types.None:
		return nil
	case types.Set:
		out.Type, out.Members = "set", &n
	case types.Map:
		out.Type, out.Fields = "map", &n
	case types.Value:
		number, ok := types.Number(fields[0].Value)
		if !ok {
			return nil
		}
		out.Type, out.Value = "counter", &number
	}
	return out
}

func hintOf(st *core.ClusterStatus, h *core.HintItem, now int64) *hintJSON {
	out := &hintJSON{Owners: make([]hintOwnerJSON, len(h.Owners)), Kept: setOf(h.Set, now)}
	for i, o := range h.Owners {
		out.Owners[i] = hintOwnerJSON{ID: st.HintTarget(o.Node), Data: o.Data, Since: optionalTime(o.Since)}
	}
	return out
}

// optionalTime converts Unix nanoseconds, of which 0 means none.
func optionalTime(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}

func vectorOf(c version.Clock) map[string]uint64 {
	out := make(map[string]uint64, len(c.Vector()))
	for _, d := range c.Vector() {
		out[d.Actor.String()] = d.Counter
	}
	return out
}

func dotOf(d version.Dot) dotJSON { return dotJSON{Actor: d.Actor.String(), Counter: d.Counter} }
