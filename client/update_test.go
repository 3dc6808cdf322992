package client_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// counts is a counter for several writers. Each writer increases only its own count.
type counts map[string]int

func parseCounts(data []byte) (counts, error) {
	c := counts{}
	if len(data) == 0 {
		return c, nil
	}
	return c, json.Unmarshal(data, &c)
}

func (c counts) sum() (n int) {
	for _, m := range c {
		n += m
	}
	return n
}

// mergeCounts is a [client.Resolver] that takes the highest count of each writer.
func mergeCounts(siblings []client.Version) ([]byte, error) {
	all := counts{}
	for _, s := range siblings {
		c, err := parseCounts(s.Data)
		if err != nil {
			return nil, err
		}
		for who, n := range c {
			all[who] = max(all[who], n)
		}
	}
	return json.Marshal(all)
}

// TestCountersLoseNothing checks that no update is lost when several clients update the
// same keys at the same time and their connections break again and again.
func TestCountersLoseNothing(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		const clients, each = 4, 60
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		cut := newCutter(t)
		cfg := soonQuiet() // a put may lose its connection several times, and waits after each
		cfg.Dial = cut.dial
		key := func(i int) string { return fmt.Sprint("counter-", i%3) }
		var counting sync.WaitGroup
		var done atomic.Int64
		for i := range clients {
			c := connect(t, cfg, nodes[i%len(nodes)])
			counting.Go(func() {
				who := fmt.Sprint("client-", i)
				for j := range each {
					_, err := c.Update(t.Context(), key(j), client.Modify(mergeCounts, func(value []byte) ([]byte, error) {
						all, err := parseCounts(value)
						if err != nil {
							return nil, err
						}
						all[who]++
						return json.Marshal(all)
					}), client.Settle(mergeCounts))
					if err != nil {
						t.Errorf("%s: %v", who, err)
					}
					if done.Add(1)%10 == 0 { // while other updates are running
						cut.all()
					}
				}
			})
		}
		counting.Wait()
		sum := 0
		c := connect(t, nil, nodes...)
		for i := range 3 {
			r, err := c.Get(t.Context(), key(i))
			if err != nil {
				t.Fatal(err)
			}
			merged, err := mergeCounts(r.Values)
			if err != nil {
				t.Fatal(err)
			}
			all, err := parseCounts(merged)
			if err != nil {
				t.Fatal(err)
			}
			sum += all.sum()
		}
		if sum != clients*each {
			t.Errorf("the counters have %d; %d were added", sum, clients*each)
		}
		if cut.count() == 0 {
			t.Error("no connection was cut")
		}
	})
}

// TestUpdateRetries checks that an update is repeated if it was not written, and not if its
// outcome is unknown.
func TestUpdateRetries(t *testing.T) {
	for _, c := range []struct {
		outcome dynamov1.WriteOutcome
		changes int
	}{{notWritten, 2}, {unknown, 1}} {
		fail := first(1, fails(dynamov1.Reason_REASON_TOO_MANY_SIBLINGS, c.outcome), succeeds)
		_, cl := startFakes(t, patient(), func(r *dynamov1.Request) *dynamov1.Reply {
			if r.GetPut() != nil {
				return fail(r)
			}
			return succeeds(r)
		})
		changes := 0
		_, err := cl.Update(t.Context(), key, func([]client.Version) ([]byte, error) { changes++; return nil, nil })
		if changes != c.changes || (err == nil) != (c.outcome == notWritten) {
			t.Errorf("%v: %d changes, %v", c.outcome, changes, err)
		}
	}
}

// TestUpdateEnds checks the limits of an update: five tries, three merges, and its timeout.
func TestUpdateEnds(t *testing.T) {
	contended := func(r *dynamov1.Request) *dynamov1.Reply {
		reply := succeeds(r)
		if got := reply.GetGot(); got != nil {
			got.Values = append(got.Values, got.Values[0]) // there is always a second sibling
		}
		return reply
	}
	full := fails(dynamov1.Reason_REASON_TOO_MANY_SIBLINGS, notWritten)
	fakes, c := startFakes(t, patient(), func(r *dynamov1.Request) *dynamov1.Reply {
		if r.GetPut() != nil {
			return full(r)
		}
		return succeeds(r)
	})
	changes := 0
	_, err := c.Update(t.Context(), key, func([]client.Version) ([]byte, error) { changes++; return nil, nil })
	if !errors.Is(err, client.ErrTooManySiblings) || changes != 5 || len(fakes[0].puts()) != 5 {
		t.Errorf("%d changes and %d puts, %v; want five", changes, len(fakes[0].puts()), err)
	}
	fakes, c = startFakes(t, patient(), contended)
	_, err = c.Update(t.Context(), key, client.LastWriteWins, client.Settle(client.LastWriteWins))
	if err != nil || len(fakes[0].puts()) != 1+3 {
		t.Errorf("%d puts, %v; want its own and three that merge", len(fakes[0].puts()), err)
	}
	const timeout = 50 * time.Millisecond
	_, err = c.Update(t.Context(), key, func([]client.Version) ([]byte, error) {
		time.Sleep(2 * timeout) // real time: longer than the timeout of the update
		return nil, nil
	}, client.WithTimeout(timeout))
	if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, client.ErrTimeout) || e.Outcome != client.NotWritten {
		t.Errorf("an update that takes too long: %v", err)
	}
}
