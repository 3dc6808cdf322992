package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// Package backup has the tests of whole backups through these routes.

// TestBackupRefusals checks the answers to requests that are not executed.
func TestBackupRefusals(t *testing.T) {
	layout, err := ring.Form(2, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	f := &fake{result: clientop.Result{Code: contract.CodeQuorum, Required: 2}}
	f.status.Layouts.Live = []*ring.Layout{layout}
	other := kvstore.NewKey("k")
	partition := 1 - int(layout.At(other.Position()))
	block := string(backup.NewCodec(1<<20).AppendBlock(nil, &backup.Block{}))
	large := string(backup.NewCodec(1<<30).AppendBlock(nil, &backup.Block{Records: []backup.Record{{Key: other, Values: []backup.Value{{Data: make([]byte, maxTransferBytes)}}}}}))
	for _, tt := range []struct {
		method, target, body string
		status               int
		want                 string
	}{
		{"DELETE", "/v1/backup", "", 405, "use GET, POST"},
		{"GET", "/v1/backup", "", 400, `partition is \"\"; it must be a number between 0 and 1`},
		{"GET", "/v1/backup?partition=2", "", 400, "between 0 and 1"},
		{"GET", "/v1/backup?partition=0&partition=1", "", 400, "each once"},
		{"GET", "/v1/backup?part=0", "", 400, `\"part\" is unknown`},
		{"GET", fmt.Sprint("/v1/backup?after=k&partition=", partition), "", 400, "does not belong to partition"},
		{"GET", fmt.Sprint("/v1/backup?after=k&after_database=17&partition=", 1-partition), "", 400, "databases 0 to 15"},
		{"GET", "/v1/backup?partition=0&after_database=1", "", 400, "the key"},
		{"GET", "/v1/backup?partition=0&skip_guarded=maybe", "", 400, "must be true or false"},
		{"GET", "/v1/backup?partition=0", "", 503, "0 of 2 replicas answered"},
		{"POST", "/v1/backup?partition=0", "x", 400, "not a backup block"},
		{"GET", "/v1/restore", "", 405, "use POST"},
		{"POST", "/v1/restore?force=true", block, 400, "it must be replace, dry_run or above"},
		{"POST", "/v1/restore?above=4611686018427387904", block, 400, "it must be a version between 0 and 4611686018427387903"},
		{"POST", "/v1/restore?replace=maybe", block, 400, "must be true or false"},
		{"POST", "/v1/restore", "", 400, "not a backup block"},
		{"POST", "/v1/restore", block + "x", 400, "1 bytes follow the block"},
		{"POST", "/v1/restore", large, 413, "the limit for a request"},
		{"POST", "/v1/restore", block, 200, `{"written":0,"present":0,"ended":0,"failed":[],"different_keys":[]}`},
	} {
		w := call(t, f, tt.method, tt.target, tt.body)
		if w.Code != tt.status || !strings.Contains(w.Body.String(), tt.want) {
			t.Errorf("%s %s: %d %s; want %d and %q", tt.method, tt.target, w.Code, w.Body, tt.status, tt.want)
		}
	}
	// A web page could send this request without asking first.
	w := call(t, f, http.MethodPost, "/v1/restore", block, "Sec-Fetch-Site", "cross-site")
	if wantStatus(t, w, 400); !strings.Contains(w.Body.String(), "web pages") {
		t.Error(w.Body)
	}
	w = call(t, f, http.MethodGet, "/v1/backup?partition=0", "", backup.PartialHeader, "yes")
	if wantStatus(t, w, 400); !strings.Contains(w.Body.String(), "must be true or false") {
		t.Error(w.Body)
	}
	w = call(t, f, http.MethodGet, "/v1/backup?partition=0", "", backup.PartialHeader, "true", backup.PartialHeader, "false")
	if wantStatus(t, w, 400); !strings.Contains(w.Body.String(), "send it once") {
		t.Error(w.Body)
	}
	f.status.Layouts.Live = nil
	wantStatus(t, call(t, f, http.MethodGet, "/v1/backup?partition=0", ""), http.StatusServiceUnavailable)
}

// TestRestoreReadsQuorum checks that --min-r does not apply to the question whether a key has values.
func TestRestoreReadsQuorum(t *testing.T) {
	f := &fake{result: clientop.Result{Code: contract.CodeNotFound}}
	f.status.Quorums = ring.Quorums{R: 2, W: 2}
	block := string(backup.NewCodec(1<<20).AppendBlock(nil, &backup.Block{
		Records: []backup.Record{{Key: kvstore.NewKey("k"), Digest: 1, Values: []backup.Value{{Data: []byte("v")}}}},
	}))
	wantStatus(t, call(t, f, http.MethodPost, "/v1/restore?dry_run=true", block), http.StatusOK)
	if f.asked == nil || f.asked.Op != clientop.OpGet || f.asked.Options.R != 2 {
		t.Errorf("asked %+v; want a get with R = 2", f.asked)
	}
}
