package client_test

import (
	"errors"
	"testing"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
)

func TestIgnoredLatestIsAnError(t *testing.T) {
	_, c := startFakes(t, patient(), func(r *dynamov1.Request) *dynamov1.Reply {
		reply := succeeds(r)
		if got := reply.GetGot(); got != nil {
			got.Values = append(got.Values, got.Values[0])
		}
		return reply
	})
	if r, err := c.Get(t.Context(), key, client.Latest()); !errors.Is(err, client.ErrUnsupported) {
		t.Errorf("a read of two siblings returns %v, %v", r, err)
	}
}
