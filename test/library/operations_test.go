//go:build long || race || simbugs

package library

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// keys is the number of keys that must survive a change.
const keys = 50

// fill writes the keys.
func fill(t *testing.T, n *dynamo.Node) {
	t.Helper()
	for i := range keys {
		put(t, n, fmt.Sprint("key-", i), fmt.Sprint(i), nil, dynamo.Overwrite())
	}
}

// wantKeys checks that the owners have all keys.
func wantKeys(t *testing.T, nodes ...*dynamo.Node) {
	t.Helper()
	for _, n := range nodes {
		for i := range keys {
			r, err := n.Get(t.Context(), fmt.Sprint("key-", i), dynamo.Strict())
			if err != nil {
				t.Fatalf("key %d through %s: %v", i, n.ID(), err)
			}
			wantValues(t, r, fmt.Sprint(i))
		}
	}
}

// memberOf returns a member as a node sees it. Its ID is empty if there is none.
func memberOf(s dynamo.Status, name string) dynamo.Member {
	for _, m := range s.Members {
		if m.ID == name {
			return m
		}
	}
	return dynamo.Member{}
}

// awaitLayout waits until no change is under way.
func awaitLayout(t *testing.T, n *dynamo.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := n.AwaitLayout(ctx, func(p dynamo.LayoutProgress) { t.Logf("%s: %+v", n.ID(), p) }); err != nil {
		t.Fatal(err)
	}
}

// stopAndWait stops a node, and waits until another one sees it as dead.
func stopAndWait(t *testing.T, stops, sees *dynamo.Node) {
	t.Helper()
	if err := stops.Stop(); err != nil {
		t.Fatal(err)
	}
	until(t, sees, "dead node", func(s dynamo.Status) bool { return memberOf(s, stops.ID()).Status == "dead" })
}

// gains returns how many partitions each node gets, less those that it gives.
func gains(r *dynamo.ChangeResult) map[string]int {
	out := map[string]int{}
	for _, m := range r.Moves {
		out[m.Node] = m.Gets - m.Gives
	}
	return out
}

// ask sends an HTTP request without a body, and returns the status and the body of the answer.
func ask(t *testing.T, n *dynamo.Node, method, target string) (status int, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.Addr()+target, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := checkedHTTP(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	all, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(all)
}

// A node leaves: the others get its data, and it is forgotten when it has stopped.
func TestLeave(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 4, testnode.Config(3))
		fill(t, nodes[0])
		planned, err := nodes[0].Leave(t.Context(), "n4", dynamo.DryRun())
		if err != nil {
			t.Fatal(err)
		}
		if got := gains(planned); len(got) != 4 || got["n4"] != -12 || got["n1"] != 4 || planned.LeastBytes == 0 {
			t.Errorf("the plan is %+v", planned)
		}
		if got := memberOf(nodes[0].Status(), "n4").State; got == "leaving" {
			t.Error("n4 leaves after a dry run")
		}
		made, err := nodes[0].Leave(t.Context(), "n4")
		if err != nil {
			t.Fatal(err)
		}
		if !maps.Equal(gains(made), gains(planned)) {
			t.Errorf("the moves are %+v; those of the dry run were %+v", made.Moves, planned.Moves)
		}
		awaitLayout(t, nodes[0])
		if got := memberOf(nodes[0].Status(), "n4").State; got != "left" {
			t.Errorf("n4 is %s", got)
		}
		again, err := nodes[0].Leave(t.Context(), "n4")
		if err != nil || again.Moves != nil || len(again.Notes) != 1 {
			t.Errorf("repeating it: %+v, %v", again, err)
		}
		if err := nodes[3].Stop(); err != nil {
			t.Fatal(err)
		}
		until(t, nodes[0], "three members", func(s dynamo.Status) bool { return len(s.Members) == 3 })
		wantKeys(t, nodes[:3]...)
	})
}

// A spare node takes over all partitions of another one, and nothing else moves.
func TestReplace(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(3)
		nodes := testnode.StartCluster(t, 4, c)
		fill(t, nodes[0])
		spare := clone(c)
		spare.Spare, spare.Seeds = true, []string{nodes[0].Addr()}
		n5 := testnode.Start(t, "n5", spare)
		until(t, nodes[0], "spare node", func(s dynamo.Status) bool { return memberOf(s, "n5").State == "spare" })
		r, err := nodes[0].Replace(t.Context(), "n2", "n5")
		if err != nil {
			t.Fatal(err)
		}
		if got := gains(r); len(got) != 2 || got["n2"] != -12 || got["n5"] != 12 {
			t.Errorf("the moves are %+v", r.Moves)
		}
		awaitLayout(t, nodes[0])
		if got := memberOf(nodes[0].Status(), "n2").State; got != "left" {
			t.Errorf("n2 is %s", got)
		}
		if err := nodes[1].Stop(); err != nil {
			t.Fatal(err)
		}
		// The layout does not wait until n5 has gossiped its new state.
		until(t, nodes[0], "see n5 as active", func(s dynamo.Status) bool { return memberOf(s, "n5").State == "active" })
		wantKeys(t, nodes[0], nodes[2], n5)
	})
}

// The others make new copies of what a lost node had.
func TestRemove(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 4, testnode.Config(3))
		fill(t, nodes[0])
		if _, err := nodes[0].Remove(t.Context(), []string{"n4"}); !errors.Is(err, dynamo.ErrChangeRefused) || !strings.Contains(err.Error(), "n4 is alive") {
			t.Errorf("removing a node that is alive: %v", err)
		}
		stopAndWait(t, nodes[3], nodes[0])
		if _, err := nodes[0].Remove(t.Context(), []string{"n4"}); err != nil {
			t.Fatal(err)
		}
		awaitLayout(t, nodes[0])
		if s := nodes[0].Status(); len(s.Members) != 3 || s.UnderReplicated {
			t.Errorf("the status is %+v", s)
		}
		stopAndWait(t, nodes[2], nodes[0]) // so each read needs the new copies
		wantKeys(t, nodes[0], nodes[1])
	})
}

// The number of copies changes, and with it the numbers that requests may choose, over each
// protocol.
func TestSetReplicas(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(2))
		fill(t, nodes[0])
		c, err := client.New(t.Context(), []string{nodes[0].Addr()}, clientConfig(t))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for _, test := range []struct {
			replicas, r, w int
			options        []dynamo.ChangeOption
		}{{3, 2, 2, nil}, {2, 2, 2, nil}, {3, 1, 3, []dynamo.ChangeOption{dynamo.Quorums(1, 3)}}} {
			if _, err := nodes[0].SetReplicas(t.Context(), test.replicas, test.options...); err != nil {
				t.Fatal(err)
			}
			awaitLayout(t, nodes[0])
			for _, n := range nodes {
				until(t, n, "number of replicas", func(s dynamo.Status) bool { return s.Layout.Replicas == test.replicas && s.Layout.Stable })
				if l := n.Status().Layout; l.R != test.r || l.W != test.w {
					t.Errorf("%s has R=%d and W=%d; want %d and %d", n.ID(), l.R, l.W, test.r, test.w)
				}
			}
			for r, valid := range map[int]bool{test.replicas: true, test.replicas + 1: false} {
				_, own := nodes[0].Get(t.Context(), "key-1", dynamo.WithR(r))
				_, framed := c.Get(t.Context(), "key-1", client.WithR(r))
				status, _ := ask(t, nodes[0], http.MethodGet, fmt.Sprint("/v1/kv/key-1?r=", r))
				if errors.Is(own, dynamo.ErrInvalidRequest) == valid || errors.Is(framed, dynamo.ErrInvalidRequest) == valid || (status == http.StatusOK) != valid {
					t.Errorf("with %d replicas, reads with r=%d: %v; %v; %d", test.replicas, r, own, framed, status)
				}
			}
			wantKeys(t, nodes...)
		}
	})
}

// AwaitLayout returns when the other datacentre has its copies too.
func TestSetDatacentreReplicas(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		start := func(datacentre string, seeds ...string) *dynamo.Node {
			cfg := testnode.Config(1)
			cfg.Datacentre, cfg.Seeds = datacentre, seeds
			return testnode.Start(t, datacentre, cfg)
		}
		eu := start("eu")
		us := start("us", eu.Addr())
		testnode.AwaitReady(t, us)
		awaitLayout(t, eu)
		fill(t, eu)
		if _, err := eu.SetDatacentreReplicas(t.Context(), map[string]int{"eu": 1, "us": 1}); err != nil {
			t.Fatal(err)
		}
		awaitLayout(t, eu)
		if err := eu.Stop(); err != nil {
			t.Fatal(err)
		}
		wantKeys(t, us)
	})
}

func TestSetFallbacks(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 5, testnode.Config(3))
		n := nodes[0]
		fill(t, n)
		awaitLayout(t, n)
		for _, limit := range []int{1, dynamo.AllFallbacks} {
			if r, err := n.SetFallbacks(t.Context(), limit); err != nil || r.Moves != nil {
				t.Fatalf("the limit %d: %+v, %v", limit, r, err)
			}
			awaitLayout(t, n)
			if got := n.Status().Layout.Fallbacks; got != limit {
				t.Errorf("the layout has the limit %d; want %d", got, limit)
			}
			wantKeys(t, nodes...)
		}
		if _, err := n.SetFallbacks(t.Context(), 17); !errors.Is(err, dynamo.ErrInvalidRequest) {
			t.Errorf("17 fallbacks: %v", err)
		}
	})
}

// Changes that wait for a dead node can be cancelled.
func TestCancelChange(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 4, testnode.Config(3))
		n := nodes[0]
		fill(t, n)
		awaitLayout(t, n)
		if r, err := n.CancelChange(t.Context()); err != nil || r.Moves != nil || len(r.Notes) != 1 || !strings.HasPrefix(r.Notes[0], "there is nothing to cancel") {
			t.Errorf("cancelling nothing: %+v, %v", r, err)
		}
		stopAndWait(t, nodes[2], n)
		for name, change := range map[string]func() (*dynamo.ChangeResult, error){
			"n4 leaves":  func() (*dynamo.ChangeResult, error) { return n.Leave(t.Context(), "n4") },
			"two copies": func() (*dynamo.ChangeResult, error) { return n.SetReplicas(t.Context(), 2) },
		} {
			if _, err := change(); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			err := n.AwaitLayout(ctx, func(p dynamo.LayoutProgress) {
				if p.Phase == "copying" && slices.Equal(p.WaitsFor, []dynamo.LayoutWait{{Node: "n3", Why: "it does not answer, and has not copied its partitions"}}) {
					cancel()
				}
			})
			cancel()
			if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "waiting for n3: it does not answer") {
				t.Fatalf("%s: the change ended: %v", name, err)
			}
			r, err := n.CancelChange(t.Context())
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if len(r.Moves) == 0 || r.LeastBytes != 0 || r.Duration != 0 {
				t.Errorf("%s: going back is %+v", name, r)
			}
			awaitLayout(t, n)
			if s := n.Status(); s.Layout.Replicas != 3 || !s.Layout.Stable || memberOf(s, "n4").State != "active" {
				t.Errorf("%s: after going back, the status is %+v", name, s)
			}
		}
		wantKeys(t, nodes[0], nodes[1], nodes[3])
	})
}

// One node at a time may stop. Just after the start of the cluster it can be refused, as long as a node is slow.
func TestMayStop(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		for range 2 { // it can be repeated
			var until time.Time
			eventually.Succeeds(t, "n2 to be allowed to stop", func() (err error) {
				until, err = nodes[0].MayStop(t.Context(), "n2")
				return err
			})
			if time.Until(until) < time.Minute {
				t.Fatalf("n2 may stop until %v", until)
			}
		}
		if _, err := nodes[2].MayStop(t.Context(), "n3"); !errors.Is(err, dynamo.ErrChangeRefused) || !strings.Contains(err.Error(), "n2 may stop until") {
			t.Errorf("a second node: %v", err)
		}
	})
}

// The same operations work over HTTP, through any node.
func TestChangesOverHTTP(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 4, testnode.Config(3))
		eventually.Reaches(t, "n2 to be allowed to stop", func() string { // see TestMayStop
			_, body := ask(t, nodes[1], http.MethodPost, "/v1/may-stop?node=n2")
			return body
		}, func(body string) bool { return strings.HasPrefix(body, `{"node":"n2","until":"20`) })
		for _, test := range []struct{ target, want string }{
			{"/v1/leave?node=n4&dry_run=true", `{"moves":[{"node":"n1","gets":`},
			{"/v1/may-stop?node=n1", `{"error":{"code":"refused","message":"n2 may stop until `},
			{"/v1/leave?node=n4", `{"moves":[{"node":"n1","gets":`},
			{"/v1/remove?node=n9", `{"error":{"code":"refused","message":"there is no node n9 in the cluster; its nodes are n1, n2, n3, n4"`},
		} {
			if status, body := ask(t, nodes[1], http.MethodPost, test.target); !strings.HasPrefix(body, test.want) {
				t.Errorf("%s: %d %s", test.target, status, body)
			}
		}
		awaitLayout(t, nodes[1])
		_, body := ask(t, nodes[1], http.MethodGet, "/v1/layout")
		if !strings.Contains(body, `"phase":"stable"`) || !strings.Contains(body, `"id":"n4","status":"alive","state":"left","partitions":0,"delivered":true`) {
			t.Errorf("the layout is %s", body)
		}
	})
}

func TestInvalidChanges(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		ctx := t.Context()
		fails := func(_ *dynamo.ChangeResult, err error) error { return err }
		for name, test := range map[string]struct{ err, want error }{
			"a malformed name":           {fails(n.Leave(ctx, "n 1")), dynamo.ErrInvalidRequest},
			"no name":                    {fails(n.Remove(ctx, nil)), dynamo.ErrInvalidRequest},
			"no replacement":             {fails(n.Replace(ctx, "n1", "")), dynamo.ErrInvalidRequest},
			"no replicas":                {fails(n.SetReplicas(ctx, 0)), dynamo.ErrInvalidRequest},
			"no datacentre":              {fails(n.SetDatacentreReplicas(ctx, nil)), dynamo.ErrInvalidRequest},
			"no replicas in eu":          {fails(n.SetDatacentreReplicas(ctx, map[string]int{"eu": 0})), dynamo.ErrInvalidRequest},
			"R above N":                  {fails(n.SetReplicas(ctx, 2, dynamo.Quorums(3, 1))), dynamo.ErrInvalidRequest},
			"R of 0":                     {fails(n.SetReplicas(ctx, 2, dynamo.Quorums(0, 1))), dynamo.ErrInvalidRequest},
			"Force for a leaving node":   {fails(n.Leave(ctx, "n1", dynamo.Force())), dynamo.ErrInvalidRequest},
			"Quorums for a leaving node": {fails(n.Leave(ctx, "n1", dynamo.Quorums(1, 1))), dynamo.ErrInvalidRequest},
			"an unknown node":            {fails(n.Leave(ctx, "n9")), dynamo.ErrChangeRefused},
			"the last node":              {fails(n.Leave(ctx, "n1", dynamo.DryRun())), dynamo.ErrChangeRefused},
		} {
			var e *dynamo.Error
			if !errors.Is(test.err, test.want) || !errors.As(test.err, &e) || e.Detail == "" {
				t.Errorf("%s: %v", name, test.err)
			}
		}
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		if err := fails(n.Leave(ctx, "n1")); !errors.Is(err, dynamo.ErrStopped) {
			t.Errorf("a stopped node: %v", err)
		}
		if err := n.AwaitLayout(ctx, nil); !errors.Is(err, dynamo.ErrStopped) {
			t.Errorf("a stopped node: %v", err)
		}
	})
}
