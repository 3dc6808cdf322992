//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/server/sizes"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// One prefix is written until the nodes are full. It stands first, although another one has more keys, and also without one node.
func TestPrefixThatFillsTheDiskStandsFirst(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(3)
		cfg.StorageEngine = "memory" // its space can be limited
		cfg.MaxMemoryBytes = 64 << 20
		cfg.Partitions = 1024
		nodes := testnode.StartCluster(t, 3, cfg)
		ctx := t.Context()
		for i := range 5000 {
			must(nodes[0].Put(ctx, fmt.Sprint("session:", i), []byte("v"), nil, dynamo.WithTTL(time.Hour)))(t)
		}
		for i := range 50 {
			must(nodes[0].Guarded(fmt.Sprint("lock:", i)).Put(ctx, []byte("v")))(t)
			must(nodes[0].Collection(fmt.Sprint("inbox/", i)).Put(ctx, "first", []byte("v"), nil))(t)
		}
		photo := make([]byte, 16<<10)
		photos := uint64(0)
		for ; ; photos++ {
			_, err := nodes[0].Put(ctx, fmt.Sprint("photo/", photos), photo, nil)
			if errors.Is(err, dynamo.ErrStorageFull) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
		}

		check := func() error {
			var r sizes.Report
			if err := (testclient.Client{Addr: nodes[1].Addr(), HTTP: testnode.HTTP(t)}).JSON(ctx, http.MethodGet, sizes.Path+"?timeout=1m", nil, &r); err != nil {
				return err
			}
			var order []string
			for _, p := range r.Prefixes {
				order = append(order, p.Kind+" "+p.Prefix)
			}
			if strings.Join(order, ", ") != "ordinary photo/, ordinary session:, rows inbox/, guarded lock:" || len(r.Warnings) > 0 {
				return fmt.Errorf("the prefixes are %q, with the warnings %q", order, r.Warnings)
			}
			first := r.Prefixes[0]
			t.Logf("%d photos are estimated as %+v", photos, first.Usage)
			isClose := first.Keys > photos*9/10 && first.Keys < photos*11/10
			if r.Exact || !isClose || first.BytesWithoutTTL != first.Bytes || r.Prefixes[1].BytesWithoutTTL != 0 || !strings.HasPrefix(r.Largest[0].Key, "photo/") {
				return fmt.Errorf("the report is %+v", r)
			}
			return nil
		}
		eventually.Succeeds(t, "the photos stand first", check)
		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		eventually.Succeeds(t, "the photos stand first without n3", check)
	})
}

// A user gets only the names that a list would show, and no values.
func TestRightsForSizes(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(1)
		cfg.Users = filepath.Join(t.TempDir(), "users.txt")
		if err := os.WriteFile(cfg.Users, []byte("ann "+must(users.Hash("the-right-secret"))(t)+" read=cart/ write admin\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		n := testnode.StartCluster(t, 1, cfg)[0]
		ctx := t.Context()
		for _, name := range []string{"cart/1", "private/1"} {
			must(n.Put(ctx, name, []byte("private"), nil))(t)
			must(n.Guarded(name).Put(ctx, []byte("private")))(t)
			must(n.Collection(name).Put(ctx, "a", []byte("private"), nil))(t)
		}
		for query, want := range map[string]int{
			"":                                http.StatusForbidden,
			"prefix=cart":                     http.StatusForbidden,
			"prefix=cart/&prefix=":            http.StatusBadRequest,
			"prefix=cart/&cursor=1":           http.StatusBadRequest,
			"prefix=cart/&all=true&cursor=-1": http.StatusBadRequest,
			"prefix=cart/&timeout=1m":         http.StatusOK,
			"prefix=cart/&all=true":           http.StatusOK,
		} {
			request := must(http.NewRequestWithContext(ctx, http.MethodGet, "http://ann:the-right-secret@"+n.Addr()+sizes.Path+"?"+query, http.NoBody))(t)
			answer, err := checkedHTTP(t).Do(request)
			if err != nil {
				t.Fatal(err)
			}
			body := string(must(io.ReadAll(answer.Body))(t))
			_ = answer.Body.Close()
			isComplete := want == http.StatusOK && !strings.Contains(body, `"cursor"`)
			if answer.StatusCode != want || strings.Contains(body, "private") || isComplete && !strings.Contains(body, `"total":{"keys":3,`) {
				t.Errorf("?%s: %s %s", query, answer.Status, body)
			}
		}
	})
}
