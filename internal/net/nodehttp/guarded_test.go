package nodehttp

import (
	"maps"
	"net/http"
	"testing"
)

func TestConditions(t *testing.T) {
	var missing, exists, version Request
	missing.IfMissing()
	exists.IfExists()
	version.IfVersion(42)
	for r, want := range map[*Request]map[string]string{&missing: {"If-None-Match": "*"}, &exists: {"If-Match": "*"}, &version: {"If-Match": `"42"`}} {
		if !maps.Equal(r.Header, want) {
			t.Errorf("the headers are %v; want %v", r.Header, want)
		}
	}
}

func TestVersion(t *testing.T) {
	for tag, want := range map[string]uint64{`"9223372036854775807"`: 1<<63 - 1, `W/"42"`: 42, "": 0, `"abc"`: 0} {
		a := Answer{Header: http.Header{"Etag": {tag}}}
		if got, err := a.Version(); got != want || (err == nil) != (want != 0) {
			t.Errorf("the ETag %s is version %d, %v", tag, got, err)
		}
	}
}
