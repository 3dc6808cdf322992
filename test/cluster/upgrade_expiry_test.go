//go:build upgrade

package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
)

// TestUpgradeToChangesWithTTL checks that no node of the release 0.3 ignores a TTL or the option for values, and that
// the expiry of a key can be set while it is a member.
func TestUpgradeToChangesWithTTL(t *testing.T) {
	t.Parallel()
	both := build(t, thirdProgram, presentProgram)
	u := newUpgrade(t, 3, both[0])
	want := func(node int, method, path, body string, status int, text string) {
		t.Helper()
		u.until(method+" "+path, func() error {
			a, err := u.all[node].request(patientRequest, method, path, []byte(body), nil)
			if err == nil && (a.Status != status || !bytes.Contains(fmt.Append(a.Body, a.Header), []byte(text))) {
				err = fmt.Errorf("status %d: %s", a.Status, a.Body)
			}
			return err
		})
	}
	upgrade := func(i int) {
		u.end(i, false)
		u.start(i, both[1])
		u.awaitStable()
	}
	want(0, http.MethodPut, "/v1/kv/two", "older", http.StatusNoContent, "")
	want(0, http.MethodPut, "/v1/kv/two", "newer", http.StatusNoContent, "")
	want(0, http.MethodPost, "/v1/counters/hits", "", http.StatusOK, "")
	checkClientOfOlderNodes(t, newClient(t, u.all[0]))

	upgrade(0)
	want(0, http.MethodPost, "/v1/counters/hits?ttl=1h", "", http.StatusNotImplemented, `"unsupported"`)
	want(0, http.MethodPut, "/v1/ttl/hits?ttl=1h", "", http.StatusNoContent, "")
	want(1, http.MethodGet, "/v1/counters/hits", "", http.StatusOK, "Dynamo-Expires")
	for i := range 12 { // so that older nodes propose some of them
		want(1, http.MethodPut, fmt.Sprint("/v1/guarded/", i), "kept", http.StatusNoContent, "")
		want(0, http.MethodPut, fmt.Sprint("/v1/ttl/", i, "?db=1&ttl=1h"), "", http.StatusNoContent, "")
		want(2, http.MethodGet, fmt.Sprint("/v1/guarded/", i), "", http.StatusOK, "Dynamo-Expires")
		want(2, http.MethodGet, fmt.Sprint("/v1/guarded/", i), "", http.StatusOK, "kept")
	}

	upgrade(1)
	upgrade(2)
	want(0, http.MethodPost, "/v1/sets/tags?ttl=1h", `{"add":["a"]}`, http.StatusOK, "")
	want(2, http.MethodGet, "/v1/ttl/tags", "", http.StatusOK, "ttl_ms")
}

// checkClientOfOlderNodes uses the present Go client with the keys two and hits of an older cluster.
func checkClientOfOlderNodes(t *testing.T, c *remote.Client) {
	t.Helper()
	ctx := t.Context()
	if r, err := c.Get(ctx, "two", remote.Latest()); err != nil || len(r.Values) != 1 || string(r.Values[0].Data) != "newer" {
		t.Errorf("the latest value is %+v, %v", r, err)
	}
	_, addErr := c.Counter("hits", remote.WithTTL(time.Hour)).Add(ctx, 1)
	var listErr error
	for _, listErr = range c.Entries(ctx, "") {
		break
	}
	for _, err := range []error{addErr, listErr, c.Expiry("hits").Remove(ctx)} {
		if !errors.Is(err, remote.ErrUnsupported) {
			t.Errorf("an older node answers with %v", err)
		}
	}
}
