package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// longestClock returns a clock with as many entries as writes can leave, with the longest
// names.
func longestClock(t *testing.T) version.Clock {
	t.Helper()
	vector := make([]version.Dot, id.MaxClockEntries)
	for i := range vector {
		name := fmt.Sprintf("%0*d", id.MaxNodeBytes, i)
		vector[i] = version.Dot{Actor: actorOf(id.Node(name)), Counter: version.MaxContextCounter - 1}
	}
	c, err := version.NewClock(vector, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// The context of the longest clock fits into a response header, and into a request header
// beside the longest key.
func TestLongestContextOnTheWire(t *testing.T) {
	set := siblings("v")
	set.Clock = longestClock(t)
	f := &fake{result: found(set)}
	key := strings.Repeat("%FF", id.MaxKeyBytes)
	got := roundTrip(t, f, "GET /v1/kv/"+key+" HTTP/1.1\r\nHost: x\r\n\r\n")
	context := got.header.Get(HeaderContext)
	if got.status != http.StatusOK || len(context) < 100<<10 || len(context) > id.MaxContextBytes {
		t.Fatalf("%d, with a context of %d characters", got.status, len(context))
	}
	f.result = clientop.Result{Code: contract.CodeOK, Context: set.Clock}
	got = roundTrip(t, f, "PUT /v1/kv/"+key+" HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nDynamo-Context: "+context+"\r\n\r\n")
	if got.status != http.StatusNoContent || !f.asked.Context.Equal(set.Clock) {
		t.Errorf("%d: %s", got.status, got.body)
	}
	got = roundTrip(t, f, "PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nDynamo-Context: "+strings.Repeat("A", id.MaxContextBytes+1)+"\r\n\r\n")
	if got.status != http.StatusBadRequest || errorOf(t, got.body).Code != "invalid_context" {
		t.Errorf("a context that is too long: %d: %s", got.status, got.body)
	}
}

// The answer about a key with very many siblings has only the first ones.
func TestExplainOfManySiblings(t *testing.T) {
	set := version.Siblings{Clock: longestClock(t)}
	for _, d := range set.Clock.Vector()[:102] {
		set.Versions = append(set.Versions, version.Version{Dot: d})
	}
	if got := explained(t, set); len(got.Siblings) != 100 || got.Omitted != 2 {
		t.Errorf("%d siblings are shown and %d omitted, of %d", len(got.Siblings), got.Omitted, len(set.Versions))
	}
}
