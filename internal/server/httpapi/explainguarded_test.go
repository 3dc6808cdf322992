package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func TestExplainOfGuardedKeys(t *testing.T) {
	l, err := ring.Form(2, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	live := []*ring.Layout{l}
	guard := decision.NewGuard(1, false, decision.NewGroup(live, []decision.Disk{{Node: "n1", Instance: 10}}))
	found := clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Type: types.Set, Data: []byte("secret"), Expires: 1e18, Version: 1<<60 + 1}}
	for _, c := range []struct {
		query  string
		guard  *decision.Guard
		result clientop.Result
		status int
		want   string
	}{
		{"db=2", guard, found, 200, `"available":true,"held":{"type":"set","version":"1152921504606846977","expires":"2001-09-09T01:46:40Z","bytes":6}}`},
		{"db=2", guard, clientop.Result{Code: contract.CodeNotFound}, 200, `"disk":"000000000000000a","disk_lost":false}]}],"available":true}`},
		{"db=2&timeout=1s", guard, clientop.Result{Code: contract.CodeNoMajority}, 200, `"error":"a guarded key needs more than half`},
		{"db=2", nil, found, 200, `"groups":[],"available":false}`}, // the key is not read
		{"db=0", guard, found, 200, `"database":16`},
		{"db=17", guard, found, 400, "databases 0 to 15"},
		{"db=1&own=true", guard, found, 400, "it must be db or timeout"},
	} {
		f := &fake{result: c.result}
		f.status.Layouts.Live, f.status.Guard = live, c.guard
		f.status.Members = []telemetry.MemberStatus{{ID: "n1", Instance: 10, Status: core.Alive}}
		if w := call(t, f, http.MethodGet, "/v1/explain/lock?"+c.query, ""); w.Code != c.status || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s: %d %s; want %d and %s", c.query, w.Code, w.Body, c.status, c.want)
		}
	}
}
