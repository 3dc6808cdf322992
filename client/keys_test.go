package client_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// lists answers requests for pages of the keys k0 to k5, two at a time. The cursor is the next number.
func lists(r *dynamov1.Request) *dynamov1.Reply {
	ask := r.GetKeys()
	if ask == nil {
		return succeeds(r)
	}
	at := 0
	if len(ask.Cursor) > 0 {
		at = int(ask.Cursor[0] - '0')
	}
	page := &dynamov1.KeysReply{Keys: [][]byte{fmt.Appendf(nil, "%s%d", ask.Prefix, at), fmt.Appendf(nil, "%s%d", ask.Prefix, at+1)}}
	if at < 4 {
		page.Cursor = fmt.Append(nil, at+2)
	}
	return &dynamov1.Reply{Result: &dynamov1.Reply_Keys{Keys: page}}
}

func isList(r *dynamov1.Request) bool { return r.GetKeys() != nil }

// collect returns the keys of a list until its error or its end.
func collect(list iter.Seq2[string, error]) (keys []string, err error) {
	for key, err := range list {
		if err != nil {
			return keys, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// TestKeys checks that a list has the keys of all pages, and that a page is repeated at another node
// like any read.
func TestKeys(t *testing.T) {
	want := []string{"k0", "k1", "k2", "k3", "k4", "k5"}
	for name, fault := range map[string]func(*dynamov1.Request) *dynamov1.Reply{
		"no fault": lists, "a broken connection": breaks, "a node that stops": fails(dynamov1.Reason_REASON_STOPPED, noOutcome),
		"no quorum": fails(dynamov1.Reason_REASON_QUORUM, noOutcome), "an overload": fails(dynamov1.Reason_REASON_OVERLOADED, noOutcome),
	} {
		t.Run(name, func(t *testing.T) {
			answer := first(1, fault, lists)
			fakes, c := startFakes(t, patient(), answer, answer)
			keys, err := collect(c.Keys(t.Context(), "k", client.WithR(2), client.Strict(), client.WithRequestID("mine")))
			if err != nil || !slices.Equal(keys, want) {
				t.Errorf("the keys are %q, %v", keys, err)
			}
			for _, r := range slices.Concat(fakes[0].requests(), fakes[1].requests()) {
				if ask := r.GetKeys(); ask.GetR() != 2 || ask.Quorum != dynamov1.QuorumKind_QUORUM_KIND_STRICT || r.RequestId != "mine" ||
					time.Duration(r.Timeout) < 30*time.Second {
					t.Errorf("a node was asked %v", r)
				}
			}
		})
	}
}

// TestKeysOfNodes checks that lists of a client and of an embedded node have exactly the keys that exist.
func TestKeysOfNodes(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		c := connect(t, nil, nodes...)
		want := []string{"a\xff/", "a/"}
		for i := range 100 {
			want = append(want, fmt.Sprintf("a/%d", i))
		}
		for _, key := range append([]string{"b", "a/deleted", "a/ended"}, want...) {
			var options []client.Option
			if key == "a/ended" {
				options = append(options, client.WithTTL(time.Millisecond))
			}
			if _, err := c.Put(t.Context(), key, nil, nil, options...); err != nil {
				t.Fatal(err)
			}
		}
		eventually.True(t, "the key has expired", func() bool {
			_, err := c.Get(t.Context(), "a/ended")
			return errors.Is(err, client.ErrKeyNotFound)
		})
		if _, err := c.Delete(t.Context(), "a/deleted", nil, client.Overwrite()); err != nil {
			t.Fatal(err)
		}
		slices.Sort(want)
		for name, list := range map[string]iter.Seq2[string, error]{"client": c.Keys(t.Context(), "a"), "node": nodes[1].Keys(t.Context(), "a")} {
			keys, err := collect(list)
			slices.Sort(keys)
			if err != nil || !slices.Equal(keys, want) {
				t.Errorf("%s: the keys are %q, %v", name, keys, err)
			}
		}
	})
}

// TestKeysContinue checks that a list continues after an error where it was.
func TestKeysContinue(t *testing.T) {
	var cursor string
	answer := first(1, lists, fails(dynamov1.Reason_REASON_TIMEOUT, noOutcome))
	fakes, c := startFakes(t, patient(), answer)
	list := c.Keys(t.Context(), "k", client.WithCursor(&cursor))
	keys, err := collect(list)
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Op != "list" || !errors.Is(err, client.ErrTimeout) || e.Outcome != "" || len(keys) != 2 || cursor != "2" {
		t.Errorf("the keys are %q, %v, and the cursor is %q", keys, err, cursor)
	}
	if keys, err = collect(list); !errors.Is(err, client.ErrTimeout) || len(keys) != 0 {
		t.Errorf("then the keys are %q, %v", keys, err)
	}
	if asked := fakes[0].await(3, isList); string(asked[2].GetKeys().Cursor) != "2" {
		t.Errorf("the node was asked %v", asked)
	}
}

// TestKeysEnd checks that a list ends with its context, after one error.
func TestKeysEnd(t *testing.T) {
	_, c := startFakes(t, patient(), lists)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var all []string
	var errs []error
	for key, err := range c.Keys(ctx, "k") {
		cancel() // during the first page
		all, errs = append(all, key), append(errs, err)
	}
	if len(all) != 3 || errs[0] != nil || errs[1] != nil || !errors.Is(errs[2], context.Canceled) {
		t.Errorf("the keys are %q, %v", all, errs)
	}
}

func TestRefusedLists(t *testing.T) {
	fakes, c := startFakes(t, patient(), lists)
	for name, option := range map[string]client.Option{
		"overwrite": client.Overwrite(), "blocking": client.BlockingRepair(), "a report": client.ReportQuorum(new(client.QuorumMet)),
		"a ttl": client.WithTTL(time.Hour), "settle": client.Settle(client.LastWriteWins), "r": client.WithR(0),
		"seen": client.WithSeen(calls.WrapContext(contextOf(1))),
	} {
		if _, err := collect(c.Keys(t.Context(), "", option)); !errors.Is(err, client.ErrInvalidRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := collect(c.Keys(t.Context(), string(make([]byte, 2049)))); !errors.Is(err, client.ErrInvalidRequest) {
		t.Errorf("a long prefix: %v", err)
	}
	if _, err := c.Get(t.Context(), key, client.WithCursor(new(string))); !errors.Is(err, client.ErrInvalidRequest) {
		t.Errorf("a get with a cursor: %v", err)
	}
	if n := len(fakes[0].requests()); n > 0 {
		t.Errorf("%d requests were sent", n)
	}
}

// TestListsAreNoMeasure checks that slow pages do not make a node look slow for other requests.
func TestListsAreNoMeasure(t *testing.T) {
	fakes, c := startFakes(t, patient(), lists)
	for range 100 {
		if _, err := collect(c.Keys(t.Context(), "k")); err != nil {
			t.Fatal(err)
		}
	}
	if p := client.Slow(c, fakes[0].addr); p != 0 {
		t.Errorf("the latency of the node is %v after lists only", p)
	}
}
