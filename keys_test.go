package dynamo

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// startNode starts a single node with its data in memory. It stops at the end of the test.
func startNode(t *testing.T) *Node {
	t.Helper()
	c := DefaultConfig()
	c.N, c.R, c.W, c.Partitions = 1, 1, 1, 16
	c.StorageEngine, c.RequestTimeout = "memory", time.Minute
	n, err := NewNode("n1", "127.0.0.1:0", c)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Errorf("Stop: %v", err)
		}
	})
	return n
}

// keysOf returns the keys of a list until its error or its end.
func keysOf(list iter.Seq2[string, error]) (keys []string, err error) {
	for key, err := range list {
		if err != nil {
			return keys, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// TestKeys checks what the list of a node asks for, and that it uses the node.
func TestKeys(t *testing.T) {
	n := startNode(t)
	if _, err := n.Put(t.Context(), "a", []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	var asked []rules.KeysQuery
	list := func(ctx context.Context, b rules.Backend, q rules.KeysQuery) (rules.KeysPage, clientop.Result, error) {
		asked = append(asked, q)
		if r := b.Do(ctx, &clientop.Request{Op: clientop.OpGet, Key: kvstore.NewKey("a")}, q.Timeout); r.Code != contract.CodeOK {
			t.Errorf("a read of the list: %v", r.Code)
		}
		if st := b.Status(); st.Self != "n1" || b.Refuses(0, clientop.OpList, kvstore.Key{}, time.Second) != contract.CodeOK {
			t.Errorf("the backend of the list is %s", st.Self)
		}
		switch q.Cursor {
		case "":
			return rules.KeysPage{Keys: [][]byte{[]byte("a"), []byte("b")}, Cursor: "2"}, clientop.Result{Code: contract.CodeOK}, nil
		case "2":
			return rules.KeysPage{Keys: [][]byte{[]byte("c")}}, clientop.Result{Code: contract.CodeOK}, nil
		}
		return rules.KeysPage{}, clientop.Result{}, &rules.Refused{Code: contract.CodeInvalidRequest, Message: "the cursor is malformed"}
	}
	keys, err := keysOf(keysFrom(t, n, list, "prefix", []Option{WithR(1), Strict(), WithTimeout(time.Second)}))
	if err != nil || !slices.Equal(keys, []string{"a", "b", "c"}) {
		t.Errorf("the keys are %q, %v", keys, err)
	}
	for _, q := range asked {
		if string(q.Prefix) != "prefix" || q.Options.R != 1 || q.Options.Quorum != clientop.QuorumStrict || q.Timeout != time.Second {
			t.Errorf("the list asks for %+v", q)
		}
	}
	cursor := "2"
	if keys, err = keysOf(keysFrom(t, n, list, "", []Option{WithCursor(&cursor)})); err != nil || !slices.Equal(keys, []string{"c"}) || cursor != "" {
		t.Errorf("from a cursor the keys are %q, %v", keys, err)
	}
	if last := asked[len(asked)-1]; last.Timeout != rules.KeysTimeout {
		t.Errorf("the default timeout of a page is %v", last.Timeout)
	}
	cursor = "nonsense"
	_, err = keysOf(keysFrom(t, n, list, "", []Option{WithCursor(&cursor)}))
	if e, ok := errors.AsType[*Error](err); !ok || !errors.Is(err, ErrInvalidRequest) || e.Op != "list" || e.Outcome != "" {
		t.Errorf("a malformed cursor: %v", err)
	}
}

func TestKeysFail(t *testing.T) {
	n := startNode(t)
	fails := func(context.Context, rules.Backend, rules.KeysQuery) (rules.KeysPage, clientop.Result, error) {
		return rules.KeysPage{}, clientop.Result{Code: contract.CodeQuorum, Required: 2}, nil
	}
	_, err := keysOf(keysFrom(t, n, fails, "", nil))
	if e, ok := errors.AsType[*Error](err); !ok || !errors.Is(err, ErrQuorum) || e.Outcome != "" {
		t.Errorf("no quorum: %v", err)
	}
	for name, option := range map[string]Option{
		"overwrite": Overwrite(), "blocking": BlockingRepair(), "a report": ReportQuorum(new(QuorumMet)), "a ttl": WithTTL(time.Hour), "r": WithR(2),
		"a context": WithSeen(new(Context)),
	} {
		if _, err := keysOf(n.Keys(t.Context(), "", option)); !errors.Is(err, ErrInvalidRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := n.Get(t.Context(), "k", WithCursor(new(string))); !errors.Is(err, ErrInvalidRequest) {
		t.Errorf("a get with a cursor: %v", err)
	}
	idle, err := NewNode("n2", "127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := keysOf(idle.Keys(t.Context(), "")); !errors.Is(err, ErrNotReady) {
		t.Errorf("a node that is not started: %v", err)
	}
}

// keysFrom is Node.Keys with pages from read.
func keysFrom(t *testing.T, n *Node, read rules.Lister, prefix string, options []Option) iter.Seq2[string, error] {
	t.Helper()
	return calls.New(sender{n, read}, time.Minute, time.Minute).Names(t.Context(), clientop.OpListKeys, prefix, options)
}
