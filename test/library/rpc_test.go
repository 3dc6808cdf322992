//go:build long || race || simbugs

package library

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/server/debugapi"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// rpcClient sends requests to single nodes, as people can.
type rpcClient struct {
	t      *testing.T
	client *http.Client
}

func newRPC(t *testing.T) *rpcClient {
	t.Helper()
	r := &rpcClient{t: t, client: testnode.HTTP(t)}
	return r
}

// statusError is the status of a response that is no success.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("status %d", int(e)) }

// callRPC sends q and returns the reply, even that of a failure.
func callRPC[Reply any](r *rpcClient, n *dynamo.Node, path string, q any) (reply Reply, err error) {
	body, err := json.Marshal(q)
	if err != nil {
		return reply, err
	}
	req, err := http.NewRequestWithContext(r.t.Context(), http.MethodPost, "http://"+n.Addr()+path, bytes.NewReader(body))
	if err != nil {
		return reply, err
	}
	res, err := r.client.Do(req)
	if err != nil {
		return reply, err
	}
	err = errors.Join(json.NewDecoder(res.Body).Decode(&reply), res.Body.Close())
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%w: %+v", statusError(res.StatusCode), reply)
	}
	return reply, err
}

func (r *rpcClient) get(n *dynamo.Node, key string) debugapi.GetReply {
	r.t.Helper()
	got, err := callRPC[debugapi.GetReply](r, n, debugapi.GetPath, &debugapi.GetRequest{Key: debugapi.KeyOf([]byte(key))})
	if err != nil {
		r.t.Fatal(err)
	}
	return got
}

func (r *rpcClient) put(n *dynamo.Node, key string, v debugapi.Version) error {
	r.t.Helper()
	got, err := callRPC[debugapi.PutReply](r, n, debugapi.PutPath, &debugapi.PutRequest{
		Key: debugapi.KeyOf([]byte(key)), Value: &v,
	})
	if got.Success != (err == nil) || (got.Error == "") != (err == nil) {
		r.t.Errorf("the put of %q is answered with %+v, %v", key, got, err)
	}
	return err
}

func (r *rpcClient) hint(n *dynamo.Node, original, key string, v debugapi.Version) {
	r.t.Helper()
	got, err := callRPC[debugapi.PutReply](r, n, debugapi.HintPath, &debugapi.HintRequest{
		OriginalNode: original, Key: debugapi.KeyOf([]byte(key)), Value: &v,
	})
	if err != nil || !got.Success {
		r.t.Fatalf("the hint of %q for %s is answered with %+v, %v", key, original, got, err)
	}
}

func (r *rpcClient) sync(n *dynamo.Node, start, end, root string) debugapi.SyncReply {
	r.t.Helper()
	got, err := callRPC[debugapi.SyncReply](r, n, debugapi.SyncPath, &debugapi.SyncRequest{
		KeyRange: debugapi.KeyRange{Start: start, End: end}, TreeRoot: root,
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return got
}

// byHand returns a version as a person would write it, without a dot.
func byHand(data string, seen map[string]uint64) debugapi.Version {
	return debugapi.Version{Data: []byte(data), VectorClock: seen, Timestamp: debugapi.Time{Time: time.Date(2026, 11, 26, 10, 0, 0, 1, time.UTC)}}
}

// A delete has failed after one node had stored it. A list that confirms deletes brings it to the others.
func TestListConfirmsDeletes(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(3)
		c.AntiEntropyInterval = time.Hour
		nodes, r := testnode.StartCluster(t, 3, c), newRPC(t)
		put(t, nodes[0], "k", "v", nil, dynamo.WithW(3))
		tombstone := byHand("", r.get(nodes[0], "k").Values[0].VectorClock)
		tombstone.IsTombstone = true
		if err := r.put(nodes[0], "k", tombstone); err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			header string
			status int
		}{{"all", http.StatusBadRequest}, {"4", http.StatusBadRequest}, {"3", http.StatusOK}, {"default", http.StatusOK}} {
			req := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+nodes[0].Addr()+"/v1/keys", http.NoBody))(t)
			req.Header.Set("Dynamo-Confirm-Deletes", step.header)
			res, err := r.client.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			if err := res.Body.Close(); err != nil || res.StatusCode != step.status {
				t.Errorf("with the header %q, the list has the status %d, %v", step.header, res.StatusCode, err)
			}
		}
		for _, n := range nodes {
			if got := r.get(n, "k").Values; len(got) != 1 || !got[0].IsTombstone {
				t.Errorf("%s stores %+v; want the tombstone", n.Addr(), got)
			}
		}
	})
}

func TestRPCPut(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, r := testnode.StartAlone(t), newRPC(t)
		const key = "\xff not a text"
		if err := r.put(n, key, byHand("milk", nil)); err != nil {
			t.Fatal(err)
		}
		first := r.get(n, key)
		if len(first.Values) != 1 || string(first.Values[0].Data) != "milk" || first.Values[0].Dot == nil ||
			!first.Values[0].Timestamp.Equal(time.Date(2026, 11, 26, 10, 0, 0, 1, time.UTC)) {
			t.Fatalf("the node shows %+v", first)
		}
		wantValues(t, get(t, n, key), "milk")
		for range 3 {
			if err := r.put(n, key, byHand("milk", nil)); err != nil {
				t.Fatal(err)
			}
			if err := r.put(n, key, first.Values[0]); err != nil { // as the node returned it
				t.Fatal(err)
			}
		}
		if diff := cmp.Diff(first, r.get(n, key)); diff != "" {
			t.Errorf("a repeated put changes the key (-before +after):\n%s", diff)
		}
		if err := r.put(n, key, byHand("bread", nil)); err != nil {
			t.Fatal(err)
		}
		wantValues(t, get(t, n, key), "milk", "bread")
		other := first.Values[0]
		other.Data = []byte("other bytes")
		if err := r.put(n, key, other); !errors.Is(err, statusError(http.StatusConflict)) {
			t.Errorf("the same dot with other data: %v", err)
		}
		if err := r.put(n, key, byHand("both", maps.Collect(maps.All(r.get(n, key).Clock.Vector)))); err != nil {
			t.Fatal(err)
		}
		wantValues(t, get(t, n, key), "both")
		put(t, n, key, "by a client", get(t, n, key).Context)
		wantValues(t, get(t, n, key), "by a client")
	})
}

// The dots of siblings can be consecutive, as after writes without a context. A put of one of them
// to another node must not remove the others.
func TestRPCPutOfOneSibling(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(1)
		n, r := testnode.Start(t, "n1", c), newRPC(t)
		for i := range 4 {
			put(t, n, "k", fmt.Sprint(i), nil)
		}
		whole := r.get(n, "k")
		for _, v := range whole.Values {
			if err := r.put(n, "k", v); err != nil {
				t.Fatal(err)
			}
		}
		if diff := cmp.Diff(whole, r.get(n, "k")); diff != "" {
			t.Errorf("a put of the returned versions changes the key (-before +after):\n%s", diff)
		}
		empty := testnode.Start(t, "n2", c)
		for i, v := range whole.Values {
			if err := r.put(empty, "k", v); err != nil {
				t.Fatal(err)
			}
			if got := r.get(empty, "k"); len(got.Values) != i+1 {
				t.Errorf("after %d puts of siblings there are %d", i+1, len(got.Values))
			}
		}
		q := &debugapi.PutRequest{
			Key: debugapi.KeyOf([]byte("whole")), Versions: debugapi.Versions{Versions: whole.Values, Clock: &whole.Clock},
		}
		if _, err := callRPC[debugapi.PutReply](r, empty, debugapi.PutPath, q); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(whole, r.get(empty, "whole")); diff != "" {
			t.Errorf("a put of a whole set to another node (-first +second):\n%s", diff)
		}
	})
}

// A put to a node that does not own the key reaches the owners, and a hint reaches its target.
func TestRPCPutsAndHintsReachTheOwners(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(2)
		nodes, r := testnode.StartCluster(t, 4, c), newRPC(t)
		holders := func(key string) (ids []string) {
			for _, n := range nodes {
				if len(r.get(n, key).Values) > 0 {
					ids = append(ids, n.ID())
				}
			}
			return ids
		}
		for i := range 20 {
			key := fmt.Sprint("put-", i)
			if err := r.put(nodes[0], key, byHand("v", nil)); err != nil {
				t.Fatal(err)
			}
			if hinted := fmt.Sprint("hint-", i); i%4 > 0 {
				r.hint(nodes[0], nodes[i%4].ID(), hinted, byHand("v", nil))
			}
		}
		for i := range 20 {
			key := fmt.Sprint("put-", i)
			eventually.Reaches(t, "two replicas of "+key, func() []string { return holders(key) }, func(ids []string) bool {
				return len(ids) == 2 || len(ids) == 1 && ids[0] == "n1" // anti-entropy repairs its other owner
			})
		}
		eventually.Reaches(t, "all hints to be delivered", nodes[0].Status, func(s dynamo.Status) bool { return len(s.Hints.Pending) == 0 })
		for i := range 20 {
			if ids := holders(fmt.Sprint("hint-", i)); i%4 > 0 && len(ids) == 0 {
				t.Errorf("no node has hint-%d", i)
			}
		}
		r.hint(nodes[2], "n3", "own", byHand("v", nil))
		if got := r.get(nodes[2], "own"); len(got.Values) != 1 {
			t.Errorf("a hint for the node itself is not stored as a put: %+v", got)
		}
	})
}

func TestRPCSync(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(2)
		c.AntiEntropyInterval = 0
		nodes, r := testnode.StartCluster(t, 2, c), newRPC(t)
		a, b := nodes[0], nodes[1]
		const zeros = "00000000000000000000000000000000"
		if got := r.sync(a, "", "", zeros); got.TreeRoot != zeros || len(got.Differences) != 0 {
			t.Fatalf("an empty node: %+v", got)
		}
		for i := range 2500 {
			put(t, a, fmt.Sprint("key-", i), "v", nil, dynamo.WithW(2))
		}
		whole := r.sync(a, "", "", "")
		if got := r.sync(b, "0000000000000000", "ffffffffffffffff", whole.TreeRoot); got.TreeRoot != whole.TreeRoot || len(got.Differences) != 0 {
			t.Fatalf("equal nodes: %+v and %+v", whole, got)
		}
		if err := r.put(b, "odd", byHand("v", nil)); err != nil {
			t.Fatal(err)
		}
		seen := map[string]bool{}
		for start, parts := "", 1; ; parts++ {
			got := r.sync(b, start, "", whole.TreeRoot)
			for _, key := range got.Differences {
				seen[key] = true
			}
			if start = got.Next; start == "" {
				if len(seen) != 2501 || !seen["odd"] || parts < 3 {
					t.Errorf("%d keys in %d answers", len(seen), parts)
				}
				break
			}
		}
		if differ := narrow(r, a, b, 0, ^uint64(0)); !slices.Contains(differ, "odd") || len(differ) > 2 {
			t.Errorf("the search for the difference ends at %q", differ)
		}
	})
}

// narrow halves the range of positions in which two nodes differ until it is small, and returns its
// keys.
func narrow(r *rpcClient, a, b *dynamo.Node, first, last uint64) []string {
	digits := func(n uint64) string { return fmt.Sprintf("%016x", n) }
	for last-first > 1<<40 {
		middle := first + (last-first)/2
		root := r.sync(a, digits(first), digits(middle), "").TreeRoot
		if r.sync(b, digits(first), digits(middle), root).TreeRoot != root {
			last = middle
		} else {
			first = middle + 1
		}
	}
	return r.sync(b, digits(first), digits(last), strings.Repeat("f", 32)).Differences
}

func TestRPCGossip(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes, r := testnode.StartCluster(t, 2, testnode.Config(2)), newRPC(t)
		ask := func(q *debugapi.GossipRequest) debugapi.GossipReply {
			t.Helper()
			got, err := callRPC[debugapi.GossipReply](r, nodes[0], debugapi.GossipPath, q)
			if err != nil {
				t.Fatal(err)
			}
			return got
		}
		got := ask(&debugapi.GossipRequest{FromNode: "a-stranger"})
		if len(got.Members) != 2 || got.Members[1].Address != nodes[1].Addr() || len(got.Members[0].Tokens) != 16 || got.Merged {
			t.Fatalf("the reply to an unknown node is %+v", got)
		}
		third := got.Members[1]
		record := *third.Record
		third.NodeID, third.Address, third.Record = "n3", "127.0.0.1:1", &record
		record.State, record.Incarnation = "left", 1 // so that it gets no partitions
		if merged := ask(&debugapi.GossipRequest{FromNode: "n3", Cluster: got.Cluster, Members: []debugapi.Member{third}}); !merged.Merged {
			t.Errorf("a new record is ignored: %+v", merged)
		}
		eventually.Reaches(t, "the other node to know that n3 has left", nodes[1].Status, func(s dynamo.Status) bool { return len(s.Members) == 3 && memberOf(s, "n3").State == "left" })
		_, err := callRPC[debugapi.GossipReply](r, nodes[0], debugapi.GossipPath, &debugapi.GossipRequest{FromNode: "n3", Cluster: "0000000000000007"})
		if !errors.Is(err, statusError(http.StatusConflict)) {
			t.Errorf("gossip of another cluster: %v", err)
		}
	})
}
