//go:build long || race || simbugs

package library

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestCounter(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, ctx := testnode.StartAlone(t), t.Context()
		visits := n.Counter("visits")
		if got, err := visits.Value(ctx); got != 0 || err != nil {
			t.Errorf("a missing counter is %d, %v", got, err)
		}
		for i, want := range []int64{5, 3} {
			if got, err := visits.Add(ctx, []int64{5, -2}[i]); got != want || err != nil {
				t.Errorf("the sum is %d, %v; want %d", got, err, want)
			}
		}
		if got, err := visits.Value(ctx); got != 3 || err != nil {
			t.Errorf("the counter is %d, %v", got, err)
		}
		if r, err := n.Get(ctx, "visits"); err != nil || string(r.Values[0].Data) != "3" {
			t.Errorf("its value is %v, %v", r, err)
		}
		put(t, n, "visits", "many", nil, dynamo.Overwrite())
		_, err := visits.Value(ctx)
		_, addErr := visits.Add(ctx, 1)
		if e, ok := errors.AsType[*dynamo.Error](addErr); !errors.Is(err, dynamo.ErrNotNumber) || !errors.Is(addErr, dynamo.ErrNotNumber) || !ok || e.Outcome != dynamo.NotWritten {
			t.Errorf("a value that is no number: %v, %v", err, addErr)
		}
	})
}

func TestSet(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, ctx := testnode.StartAlone(t), t.Context()
		basket := n.Set("basket", dynamo.WithTimeout(10*time.Second))
		if err := errors.Join(basket.Add(ctx), basket.Add(ctx, "tea", "milk", "\xff"), basket.Remove(ctx, "milk", "bread")); err != nil {
			t.Fatal(err)
		}
		if got, err := basket.Members(ctx); !slices.Equal(got, []string{"tea", "\xff"}) || err != nil {
			t.Errorf("the members are %q, %v", got, err)
		}
		for member, want := range map[string]bool{"tea": true, "milk": false} {
			if got, err := basket.Contains(ctx, member); got != want || err != nil {
				t.Errorf("%s is a member: %v, %v", member, got, err)
			}
		}
		if _, err := n.Get(ctx, "basket"); !errors.Is(err, dynamo.ErrWrongType) {
			t.Errorf("the value of a set: %v", err)
		}
		_, counted := n.Counter("basket").Add(ctx, 1)
		_, read := n.Map("basket").All(ctx)
		if !errors.Is(counted, dynamo.ErrWrongType) || !errors.Is(read, dynamo.ErrWrongType) {
			t.Errorf("a set as another type: %v, %v", counted, read)
		}
		if got, err := n.Set("none").Members(ctx); len(got) != 0 || err != nil {
			t.Errorf("a missing set has %q, %v", got, err)
		}
	})
}

func TestMap(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, ctx := testnode.StartAlone(t), t.Context()
		user := n.Map("user")
		value := []byte("Ada")
		if err := errors.Join(user.Put(ctx, "name", value), user.Put(ctx, "old", nil), user.Remove(ctx, "old", "older")); err != nil {
			t.Fatal(err)
		}
		if got, err := user.Add(ctx, "visits", 2); got != 2 || err != nil {
			t.Errorf("the sum is %d, %v", got, err)
		}
		for range 2 { // the first result may be changed
			got, err := user.All(ctx)
			if diff := cmp.Diff(map[string][]byte{"name": value, "visits": []byte("2")}, got); diff != "" || err != nil {
				t.Errorf("the fields (-want +got): %v\n%s", err, diff)
			}
			for _, v := range got {
				v[0]++
			}
		}
		if got, err := user.Get(ctx, "name"); string(got) != "Ada" || err != nil {
			t.Errorf("the name is %q, %v", got, err)
		}
		if _, err := user.Get(ctx, "old"); !errors.Is(err, dynamo.ErrKeyNotFound) {
			t.Errorf("a missing field: %v", err)
		}
	})
}

func TestRefusedTypedRequests(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, ctx := testnode.StartAlone(t), t.Context()
		for name, s := range map[string]*dynamo.Set{"an empty key": n.Set(""), "a negative ttl": n.Set("k", dynamo.WithTTL(-time.Hour)), "w": n.Set("k", dynamo.WithW(9))} {
			if err := s.Add(ctx, "x"); !errors.Is(err, dynamo.ErrInvalidRequest) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
