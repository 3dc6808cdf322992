package client_test

import (
	"strconv"
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// TestVeryLargeSetsAreRead checks that the client can read the largest sibling set. Such a
// set exists when separated owners have each accepted as much as clients may write.
func TestVeryLargeSetsAreRead(t *testing.T) {
	long.Only(t)
	const values = id.MaxMessageBytes/id.MaxValueBytes + 1
	value := &dynamov1.Value{Data: make([]byte, id.MaxValueBytes), Clock: version.Clock{}.AppendBinary(nil), Timestamp: 1}
	large := func(*dynamov1.Request) *dynamov1.Reply {
		got := &dynamov1.GetReply{Context: seen.AppendBinary(nil)}
		for range values {
			got.Values = append(got.Values, value)
		}
		return &dynamov1.Reply{Result: &dynamov1.Reply_Got{Got: got}}
	}
	cfg := client.DefaultConfig()
	cfg.Timeout, cfg.AttemptTimeout = time.Minute, time.Minute
	for _, onlyGRPC := range []bool{false, true} {
		fakes, c := startNodes(t, cfg, onlyGRPC, large)
		r, err := c.Get(t.Context(), key)
		if err != nil || len(r.Values) != values {
			t.Fatalf("%v; want %d values", err, values)
		}
		if !onlyGRPC {
			continue
		}
		fakes[0].mu.Lock()
		if takes, err := strconv.Atoi(fakes[0].takes); err != nil || takes < 3*id.MaxSetBytes {
			t.Errorf("the client announces that it accepts messages of %q bytes", fakes[0].takes)
		}
		fakes[0].mu.Unlock()
	}
}
