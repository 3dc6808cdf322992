package coordinator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// announce lets this node learn that a member has hints or markers of a partition for an owner.
func (b *bench) announce(holder, owner id.Node, p ring.Partition) {
	v, hints := *b.Coordinator.view, core.Undelivered{Known: true}
	hints.Add(p, owner)
	v.HintHolders = append(slices.Clip(v.HintHolders), core.HintHolder{ID: holder, Undelivered: hints})
	b.SetView(b.now, &v, &b.out)
	b.collect()
}

// listInHints is the scenario list-in-hints: the owners lack a key that a fallback has acknowledged.
func listInHints(t *testing.T) string {
	b := newBench(t, "a", 5)
	p, keys := b.keysOf(b.key(true), 2)
	owners, fallbacks := b.preference(b.key(true))
	b.hold(keys[0])
	b.announce(fallbacks[0], owners[0], p)
	b.list(p, kvstore.Key{}, clientop.Options{}, clientop.ListOptions{})
	if e := b.sent[0]; e.To == fallbacks[0] && e.Msg.(*core.List).Hints {
		b.answer(b.take(e.To), listed(true, keys[1]))
	}
	b.answer(b.take(b.sent[0].To), listed(true, keys[0]))
	b.commit()
	if r := b.result(); r.Page == nil || len(r.Page.Items) != 2 {
		return fmt.Sprintf("the list lacks an acknowledged key: %+v", r)
	}
	return ""
}

// listFailedDelete is the scenario list-failed-delete: only this node has the tombstone of a key.
func listFailedDelete(t *testing.T) string {
	b := newBench(t, "a", 3)
	before, after := valueAndTombstone()
	b.keep(after)
	key := newKey(b.key(true))
	b.list(b.Coordinator.view.ReadLayout().At(key.Position()), kvstore.Key{}, clientop.Options{}, clientop.ListOptions{})
	page := clientop.Page{Items: []clientop.Item{{Key: key, Set: before.Shape()}}, Through: key, Done: true}
	b.answer(b.take(b.sent[0].To), &core.Listed{Page: page})
	if len(b.sent) == 0 {
		return "the list omits a key whose tombstone is on one node"
	}
	b.answer(b.take(b.sent[0].To), &core.ReadReply{Set: before})
	b.silent()
	e := b.take("c")
	if m := e.Msg.(*core.Apply); !m.Set.Equal(after) {
		return fmt.Sprintf("the owner gets %v; want %v", m.Set, after)
	}
	b.answer(e, &core.Applied{})
	b.pass(0)
	if r := b.result(); r.Code != contract.CodeOK {
		return fmt.Sprintf("the list fails with %v", r.Code)
	}
	return ""
}

func TestScenariosOfListsWithMissingKeys(t *testing.T) {
	for name, run := range map[string]func(*testing.T) string{"list-in-hints": listInHints, "list-failed-delete": listFailedDelete} {
		t.Run(name, func(t *testing.T) {
			if failure := run(t); failure != "" {
				t.Error(failure)
			}
		})
	}
}

// Without an owner, requests that would report the key as missing fail. Other writes, and the reads before them, go on.
func TestRequestsOnFallbacksAlone(t *testing.T) {
	for name, c := range map[string]struct {
		request clientop.Request
		fails   bool
	}{
		"a get of a field":     {clientop.Request{Op: clientop.OpGet, Names: types.NamesOf("f"), Options: clientop.Options{Typed: true}}, true},
		"a new TTL":            {clientop.Request{Op: clientop.OpUpdate, Update: types.ExpireUpdate()}, true},
		"a get before a write": {clientop.Request{Op: clientop.OpGet, Options: clientop.Options{Typed: true, ForWrite: true}}, false},
		"an increment":         {clientop.Request{Op: clientop.OpUpdate, Update: increment(1)}, false},
		"an overwrite":         {clientop.Request{Op: clientop.OpPut, Value: []byte("x"), Options: clientop.Options{Overwrite: true}}, false},
		"a delete":             {clientop.Request{Op: clientop.OpDelete, Options: clientop.Options{Overwrite: true}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, "a", 5)
			owners, _ := b.preference(b.key(false))
			b.believe(core.Dead, owners...)
			c.request.Key = newKey(b.key(false))
			b.submit(c.request)
			for range 100 {
				b.answerAsEmptyFallbacks(owners)
				b.commit()
				b.pass(10 * time.Millisecond)
			}
			r := b.result()
			if r.IsFallbacksOnly() != c.fails || !c.fails && r.Code != contract.CodeOK || r.Incomplete != c.request.Options.ForWrite {
				t.Errorf("the result is %+v", r)
			}
		})
	}
}

// answerAsEmptyFallbacks answers all questions. Owners get none, and no other node executes a forwarded write.
func (b *bench) answerAsEmptyFallbacks(owners []id.Node) {
	for len(b.sent) > 0 {
		e := b.take(b.sent[0].To)
		_, isRead := e.Msg.(*core.Read)
		_, isHint := e.Msg.(*core.Hint)
		switch {
		case isRead && !slices.Contains(owners, e.To):
			b.answer(e, &core.ReadReply{})
		case isHint:
			b.answer(e, &core.Hinted{})
		default:
			b.refuse(e)
		}
	}
}
