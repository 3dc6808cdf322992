package client_test

import (
	"errors"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// TestExpiriesAreSent checks what a node gets for each option. Nodes that do not know the expiry of a value
// must get no ordinary put, in which they would ignore it.
func TestExpiriesAreSent(t *testing.T) {
	fakes, c := startFakes(t, patient(), succeeds)
	at := time.Date(2100, 1, 31, 10, 0, 0, 7, time.FixedZone("", 3600))
	for i, test := range []struct {
		option client.Option
		ttl    uint64
		expiry int64
	}{
		{client.WithTTL(30 * time.Minute), uint64(30 * time.Minute), 0},
		{client.WithExpires(at), 0, at.UnixNano()},
		{client.WithExpires(time.Time{}), 0, 0},
		{client.WithTTL(time.Hour), uint64(time.Hour), 0},
		{client.Overwrite(), 0, 0},
	} {
		if _, err := c.Put(t.Context(), key, []byte("v"), nil, test.option); err != nil {
			t.Fatal(err)
		}
		asked := fakes[0].requests()[i]
		put, expires := asked.GetPut(), test.ttl != 0 || test.expiry != 0
		if expires {
			put = asked.GetEndingPut()
		}
		if put == nil || put.Ttl != test.ttl || put.Expires != test.expiry || string(put.Value) != "v" {
			t.Errorf("put %d is %v", i, asked)
		}
	}
}

func TestRefusedExpiries(t *testing.T) {
	fakes, c := startFakes(t, patient(), succeeds)
	put := func(options ...client.Option) error {
		_, err := c.Put(t.Context(), key, nil, nil, options...)
		return err
	}
	_, get := c.Get(t.Context(), key, client.WithTTL(time.Hour))
	_, remove := c.Delete(t.Context(), key, nil, client.Overwrite(), client.WithExpires(time.Now().Add(time.Hour)))
	for name, err := range map[string]error{
		"no time": put(client.WithTTL(0)), "a negative time": put(client.WithTTL(-time.Hour)), "a thousand years": put(client.WithTTL(1 << 62)),
		"1970": put(client.WithExpires(time.Unix(0, 0))), "1066": put(client.WithExpires(time.Date(1066, 1, 1, 0, 0, 0, 0, time.UTC))),
		"2999": put(client.WithExpires(time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC))),
		"both": put(client.WithTTL(1), client.WithExpires(time.Now().Add(time.Hour))), "a get": get, "a delete": remove,
	} {
		if !errors.Is(err, client.ErrInvalidRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if n := len(fakes[0].requests()); n > 0 {
		t.Errorf("%d requests were sent", n)
	}
}

// TestUpdatesExpire checks that each write of an update has its ttl, and that Settle keeps the expiry
// of the newest sibling.
func TestUpdatesExpire(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, nil, testnode.StartCluster(t, 1, testnode.Config(1))...)
		for _, test := range []struct {
			options []client.Option
			expires bool
		}{
			{[]client.Option{client.WithTTL(time.Hour), client.Settle(client.Union(","))}, true},
			{[]client.Option{client.Settle(client.Union(","))}, true},
			{[]client.Option{client.WithExpires(time.Time{})}, false},
		} {
			_, err := c.Update(t.Context(), "k", func([]client.Version) ([]byte, error) {
				_, err := c.Put(t.Context(), "k", []byte("theirs"), nil) // a sibling, which Settle merges
				return []byte("mine"), err
			}, test.options...)
			if err != nil {
				t.Fatal(err)
			}
			r, err := c.Get(t.Context(), "k")
			if err != nil {
				t.Fatal(err)
			}
			for _, v := range r.Values {
				if expires := !v.Expires.IsZero(); expires != test.expires || expires && (time.Until(v.Expires) > time.Hour || time.Until(v.Expires) < 50*time.Minute) {
					t.Errorf("with %d options %q ends at %v", len(test.options), v.Data, v.Expires)
				}
			}
		}
	})
}
