//go:build long || race || simbugs

package library

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// listPage asks a node for a page of keys over HTTP.
func listPage(ctx context.Context, client *http.Client, addr string, query url.Values) (keys []string, cursor string, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/v1/keys?"+query.Encode(), http.NoBody)
	if err != nil {
		return nil, "", err
	}
	resp, err := client.Do(r)
	if err != nil {
		return nil, "", err
	}
	body, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, "", err
	}
	var page struct {
		Keys   []struct{ Key string }
		Cursor string
	}
	if resp.StatusCode != http.StatusOK {
		return nil, "", fmt.Errorf("%d %s", resp.StatusCode, body)
	}
	if err := json.Unmarshal(body, &page); err != nil {
		return nil, "", err
	}
	for _, k := range page.Keys {
		keys = append(keys, k.Key)
	}
	return keys, page.Cursor, nil
}

// Keys that exist throughout are listed exactly once, whatever the sizes of the pages and the nodes that
// answer, while others come and go.
func TestKeysAreListedOnceWhileOthersChange(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		const lasting = 500
		nodes := testnode.StartCluster(t, 4, testnode.Config(3))
		want := make([]string, lasting)
		for i := range want {
			want[i] = fmt.Sprintf("lasting-%03d", i)
			put(t, nodes[i%4], want[i], "v", nil)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var changing sync.WaitGroup
		defer changing.Wait()
		defer cancel()
		for i, n := range nodes {
			changing.Go(func() {
				for j := 0; ctx.Err() == nil; j++ {
					key := fmt.Sprint("passing-", i, "-", j%100)
					if j%200 < 100 {
						_, _ = n.Put(ctx, key, []byte("v"), nil) // the last one is cancelled
					} else {
						_, _ = n.Delete(ctx, key, nil, dynamo.Overwrite())
					}
				}
			})
		}
		rng := rand.New(rand.NewPCG(1, 2))
		for range 5 {
			var got []string
			for query := (url.Values{}); ; {
				query.Set("limit", fmt.Sprint(1+rng.IntN(200)))
				keys, cursor, err := listPage(t.Context(), checkedHTTP(t), nodes[rng.IntN(4)].Addr(), query)
				if err != nil {
					t.Fatal(err)
				}
				for _, key := range keys {
					if key[0] == 'l' {
						got = append(got, key)
					}
				}
				if cursor == "" {
					break
				}
				query.Set("cursor", cursor)
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Fatalf("%d keys are listed; want each of %d once", len(got), len(want))
			}
		}
	})
}

// While the layout changes, each key is listed at least once.
func TestVirtualListDuringALayoutChange(t *testing.T) {
	inLab(t, 3, 21, nil, func(t *testing.T, l *lab) {
		client := &http.Client{Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
				return l.net.Dialer("client")(ctx, addr)
			},
		}}
		listed := map[string]int{}
		for i := range 200 {
			key := fmt.Sprint("key-", i)
			put(t, l.hosts[i%3].node, key, "v", nil)
			listed[key] = 0
		}
		query, versions := url.Values{"limit": {"4"}}, map[uint64]bool{}
		for pages := 0; ; pages++ {
			if pages == 5 {
				l.add(clone(l.hosts[1].config))
			}
			keys, cursor, err := listPage(t.Context(), client, l.hosts[pages%3].name+":7171", query)
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range keys {
				listed[key]++
			}
			versions[l.hosts[0].node.Status().Layout.Version] = true
			if cursor == "" {
				break
			}
			query.Set("cursor", cursor)
			l.pass(200 * time.Millisecond)
		}
		for key, n := range listed {
			if n == 0 {
				t.Errorf("%s is not listed", key)
			}
		}
		if len(listed) != 200 || len(versions) < 2 {
			t.Errorf("%d keys are listed, over %d layouts", len(listed), len(versions))
		}
	})
}
