package dynamo_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestMain(m *testing.M) { leaks.Main(m) }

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
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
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
		keys, err := keysOf(dynamo.KeysFrom(t.Context(), n, list, "prefix", []dynamo.Option{dynamo.WithR(1), dynamo.Strict(), dynamo.WithTimeout(time.Second)}))
		if err != nil || !slices.Equal(keys, []string{"a", "b", "c"}) {
			t.Errorf("the keys are %q, %v", keys, err)
		}
		for _, q := range asked {
			if string(q.Prefix) != "prefix" || q.Options.R != 1 || q.Options.Quorum != clientop.QuorumStrict || q.Timeout != time.Second {
				t.Errorf("the list asks for %+v", q)
			}
		}
		cursor := "2"
		if keys, err = keysOf(dynamo.KeysFrom(t.Context(), n, list, "", []dynamo.Option{dynamo.WithCursor(&cursor)})); err != nil || !slices.Equal(keys, []string{"c"}) || cursor != "" {
			t.Errorf("from a cursor the keys are %q, %v", keys, err)
		}
		if last := asked[len(asked)-1]; last.Timeout != rules.KeysTimeout {
			t.Errorf("the default timeout of a page is %v", last.Timeout)
		}
		cursor = "nonsense"
		_, err = keysOf(dynamo.KeysFrom(t.Context(), n, list, "", []dynamo.Option{dynamo.WithCursor(&cursor)}))
		if e, ok := errors.AsType[*dynamo.Error](err); !ok || !errors.Is(err, dynamo.ErrInvalidRequest) || e.Op != "list" || e.Outcome != "" {
			t.Errorf("a malformed cursor: %v", err)
		}
	})
}

func TestKeysFail(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		fails := func(context.Context, rules.Backend, rules.KeysQuery) (rules.KeysPage, clientop.Result, error) {
			return rules.KeysPage{}, clientop.Result{Code: contract.CodeQuorum, Required: 2}, nil
		}
		_, err := keysOf(dynamo.KeysFrom(t.Context(), n, fails, "", nil))
		if e, ok := errors.AsType[*dynamo.Error](err); !ok || !errors.Is(err, dynamo.ErrQuorum) || e.Outcome != "" {
			t.Errorf("no quorum: %v", err)
		}
		for name, option := range map[string]dynamo.Option{
			"overwrite": dynamo.Overwrite(), "blocking": dynamo.BlockingRepair(), "a report": dynamo.ReportQuorum(new(dynamo.QuorumMet)), "a ttl": dynamo.WithTTL(time.Hour), "r": dynamo.WithR(2),
			"a context": dynamo.WithSeen(new(dynamo.Context)),
		} {
			if _, err := keysOf(n.Keys(t.Context(), "", option)); !errors.Is(err, dynamo.ErrInvalidRequest) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if _, err := n.Get(t.Context(), "k", dynamo.WithCursor(new(string))); !errors.Is(err, dynamo.ErrInvalidRequest) {
			t.Errorf("a get with a cursor: %v", err)
		}
		idle, err := testnode.New(t, "n2", testnode.AnyPort, testnode.Config(1))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := keysOf(idle.Keys(t.Context(), "")); !errors.Is(err, dynamo.ErrNotReady) {
			t.Errorf("a node that is not started: %v", err)
		}
	})
}
