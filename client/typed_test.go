package client_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func isUpdate(r *dynamov1.Request) bool { return r.GetUpdate() != nil }

// updated answers an update with success.
func updated(*dynamov1.Request) *dynamov1.Reply {
	return &dynamov1.Reply{Result: &dynamov1.Reply_Updated{Updated: &dynamov1.UpdateReply{Number: 7, Replicas: 2, Required: 2}}}
}

// The client repeats changes at other nodes, but no addition that a node may have executed.
func TestAttemptsOfUpdates(t *testing.T) {
	notReady := fails(dynamov1.Reason_REASON_NOT_READY, notWritten)
	for name, c := range map[string]struct {
		first        func(*dynamov1.Request) *dynamov1.Reply
		added, named int // nodes that are asked for an addition, and to put a field
		outcome      client.Outcome
	}{
		"success":                   {updated, 1, 1, ""},
		"a broken connection":       {breaks, 1, 2, client.Unknown},
		"a node that is not ready":  {notReady, 2, 2, ""},
		"a quorum that was missed":  {fails(dynamov1.Reason_REASON_QUORUM, unknown), 1, 2, client.Unknown},
		"a quorum that was refused": {fails(dynamov1.Reason_REASON_QUORUM, notWritten), 2, 2, ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, counts := range []bool{true, false} {
				fakes, cl := startFakes(t, soonQuiet(), c.first, updated)
				user := cl.Map(key)
				asked, err := c.named, error(nil)
				if counts {
					asked = c.added
					_, err = user.Add(t.Context(), "visits", 1)
				} else {
					err = user.Put(t.Context(), "name", []byte("Ada"))
				}
				outcome := client.Outcome("")
				if e, ok := errors.AsType[*client.Error](err); ok {
					outcome = e.Outcome
				}
				if want := c.outcome; counts && outcome != want || !counts && err != nil {
					t.Errorf("counts %v: %v", counts, err)
				}
				got := 0
				for _, f := range fakes {
					for _, r := range f.requests() {
						if isUpdate(r) {
							got++
						}
					}
				}
				if got != asked {
					t.Errorf("counts %v: %d nodes were asked; want %d", counts, got, asked)
				}
			}
		})
	}
}

// A node that does not answer an addition in time may still execute it.
func TestSilentNodesAreNotReplaced(t *testing.T) {
	cfg := patient()
	cfg.AttemptTimeout = time.Millisecond
	fakes, c := startFakes(t, cfg, silent, updated)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		fakes[0].await(1, isUpdate)
		_ = c.Set(key).Add(ctx, "x") // is repeated at the second node, after a later timeout than that of the addition
		cancel()
	}()
	_, err := c.Counter(key).Add(ctx, 1)
	if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, context.Canceled) || e.Outcome != client.Unknown {
		t.Errorf("an unanswered addition: %v", err)
	}
	for _, r := range fakes[1].requests() {
		if isUpdate(r) && r.GetUpdate().Type == dynamov1.KeyType_KEY_TYPE_VALUE {
			t.Errorf("the second node was asked %v", r)
		}
	}
}

// Changes through all nodes of a cluster merge.
func TestTypes(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		ctx := t.Context()
		var clients sync.WaitGroup
		for _, n := range nodes {
			c := connect(t, nil, n)
			clients.Go(func() {
				for range 10 {
					if _, err := c.Counter("visits").Add(ctx, 2); err != nil {
						t.Error(err)
					}
				}
				if err := errors.Join(c.Set("nodes").Add(ctx, n.ID(), "gone\xff"), c.Map("addrs").Put(ctx, n.ID(), []byte(n.ID()))); err != nil {
					t.Error(err)
				}
				if _, err := c.Map("addrs").Add(ctx, "changes", 1); err != nil {
					t.Error(err)
				}
			})
		}
		clients.Wait()
		c := connect(t, nil, nodes...)
		var met client.QuorumMet
		if got, err := c.Counter("visits", client.ReportQuorum(&met)).Value(ctx); got != 60 || err != nil || met.Replicas < 2 {
			t.Errorf("the counter is %d, %v, by %+v", got, err, met)
		}
		if err := c.Set("nodes").Remove(ctx, "gone\xff", "never"); err != nil {
			t.Error(err)
		}
		members, err := c.Set("nodes").Members(ctx)
		if diff := cmp.Diff([]string{"n1", "n2", "n3"}, members); diff != "" || err != nil {
			t.Errorf("the members (-want +got): %v\n%s", err, diff)
		}
		if has, err := c.Set("nodes").Contains(ctx, "n2"); !has || err != nil {
			t.Errorf("n2 is missing: %v", err)
		}
		fields, err := c.Map("addrs").All(ctx)
		want := map[string][]byte{"n1": []byte("n1"), "n2": []byte("n2"), "n3": []byte("n3"), "changes": []byte("3")}
		if diff := cmp.Diff(want, fields); diff != "" || err != nil {
			t.Errorf("the fields (-want +got): %v\n%s", err, diff)
		}
		_, missing := c.Map("addrs").Get(ctx, "n4")
		_, wrong := c.Map("nodes").All(ctx)
		_, number := c.Map("addrs").Add(ctx, "n1", 1)
		if !errors.Is(missing, client.ErrKeyNotFound) || !errors.Is(wrong, client.ErrWrongType) || !errors.Is(number, client.ErrNotNumber) {
			t.Errorf("a missing field: %v; another type: %v; no number: %v", missing, wrong, number)
		}
		for name, o := range map[string]client.Option{"a negative ttl": client.WithTTL(-time.Hour), "a blocking repair": client.BlockingRepair()} {
			if err := c.Set("nodes", o).Add(ctx, "x"); !errors.Is(err, client.ErrInvalidRequest) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
