package httpapi

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func TestHealthOfDatacentres(t *testing.T) {
	for _, c := range []struct {
		here, there, query string
		want               int
	}{
		{"aad", "aaa", "available=all", 200},
		{"add", "aaa", "available=ordinary", 503},
		{"add", "aaa", "filled=true", 200},
		{"aaa", "ddd", "available=ordinary", 200},
		{"aaa", "ddd", "available=all", 503},
		{"raa", "aaa", "available=ordinary", 200},
		{"rrr", "aaa", "available=ordinary", 503},
		{"rrr", "aaa", "filled=true", 503},
		{"rrr", "ddd", "filled=true", 200},
		{"aaa", "aaa", "available=true", 400},
	} {
		st := coretest.Status(t, c.here, c.there)
		var disks []decision.Disk
		for _, m := range st.Members {
			disks = append(disks, m.Acceptor())
		}
		st.Guard = decision.NewGuard(1, false, decision.NewGroup([]*ring.Layout{st.Layouts.Newest(), st.OtherDatacentres[0].Layouts.Newest()}, disks))
		if w := call(t, &fake{status: *st}, http.MethodGet, "/health?"+c.query, ""); w.Code != c.want {
			t.Errorf("%+v: %d %s", c, w.Code, w.Body)
		}
	}
}

func TestHealthAndStatusWithAWrongClock(t *testing.T) {
	for tied, want := range map[bool]struct {
		health  int
		summary string
	}{
		false: {503, "writes with a TTL fail, because this node's clock is 30s off"},
		true:  {200, "TTLs up to 30s and those of guarded keys fail"},
	} {
		f := &fake{status: *coretest.Status(t, "aaa", "aaa")}
		f.status.Clock, f.status.ClockOffset, f.status.ClockTied = core.ClockWrong, -30*time.Second, tied
		wantStatus(t, call(t, f, http.MethodGet, "/health", ""), http.StatusOK)
		wantStatus(t, call(t, f, http.MethodGet, "/health?available=ordinary", ""), want.health)
		if got := call(t, f, http.MethodGet, "/v1/status", "").Body.String(); !strings.Contains(got, want.summary) {
			t.Errorf("the status lacks %q: %s", want.summary, got)
		}
	}
}
