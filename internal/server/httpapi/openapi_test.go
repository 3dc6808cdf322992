package httpapi

import (
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/server/openapi"
	"github.com/dynamo-kv/dynamo/internal/testkit/conform"
)

// checker compares the requests and answers of all tests with the OpenAPI description.
var checker conform.Checker

func TestMain(m *testing.M) { os.Exit(checker.Tests(m).Run()) }

// checkedServer is a server whose requests and answers go through the checker.
type checkedServer struct{ *Server }

func newChecked(o Options) *checkedServer {
	if o.Batches == nil {
		o.Batches = goroutineStarter{o.Backend}
	}
	s := New(o)
	s.http.Handler = checker.Handler(s)
	return &checkedServer{s}
}

func (s *checkedServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.http.Handler.ServeHTTP(w, r)
}

// No test makes a server that the checker does not see.
func TestAllServersAreChecked(t *testing.T) {
	files, err := filepath.Glob("*_test.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no tests: %v", err)
	}
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if name != "openapi_test.go" && regexp.MustCompile(`[^.\w]New\(`).Match(source) {
			t.Errorf("%s calls New; use newChecked", name)
		}
	}
}

func TestDescriptionIsServed(t *testing.T) {
	w := send(t, guarded(t, &fake{}), http.MethodGet, openapi.Path)
	wantStatus(t, w, http.StatusOK)
	if w.Body.String() != openapi.JSON() {
		t.Errorf("the answer is %.200s", w.Body)
	}
}

// The description has each method of each route, and nothing else. test/manual compares it with the paths of a whole node.
func TestDescribedRoutes(t *testing.T) {
	served := map[string][]string{"/health": {"GET", "HEAD"}, "/live": {"GET", "HEAD"}, "/metrics": {"GET", "HEAD"}}
	for pattern, methods := range withConsole(newServer(&fake{}), 0).routes {
		if pattern == rowsPrefix || pattern == rangePrefix || pattern == watchPrefix || pattern == collectionPrefix {
			pattern += "{collection}"
		} else if strings.HasSuffix(pattern, "/") {
			pattern += "{key}"
		}
		for _, m := range methods {
			served[pattern] = append(served[pattern], m.name)
		}
		slices.Sort(served[pattern])
	}
	described := map[string][]string{}
	for path, methods := range conform.Operations() {
		described[path] = slices.Sorted(maps.Keys(methods))
	}
	if diff := cmp.Diff(served, described); diff != "" {
		t.Errorf("internal/server/openapi/source.yaml has other routes than the server (-served +described):\n%s", diff)
	}
}

// The description says which operations need a user.
func TestDescribedSecurity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := guarded(t, &fake{})
		for path, methods := range conform.Operations() {
			for method, o := range methods {
				w := send(t, s, method, withKey(path))
				if needsUser := o.Security == nil; needsUser != (w.Code == http.StatusUnauthorized) {
					t.Errorf("%s %s gets %d without a user; that it needs one is %v in the description", method, path, w.Code, needsUser)
				}
			}
		}
	})
}

// A path knows the query parameters that are described for it, and no others. It names them when it refuses an unknown one.
func TestDescribedParameters(t *testing.T) {
	s := withConsole(newServer(&fake{}), 0)
	list := regexp.MustCompile(`is unknown[a-z ]*; (?:it must be|use) ([a-z_, ]+?)(?:, each once)?"`)
	for path, methods := range conform.Operations() {
		described, known := describedParameters(path), []string(nil)
		if len(described) == 0 || path == "/health" || path == statusPath { // these ignore unknown ones
			continue
		}
		for method := range methods {
			for _, query := range []string{"?unknown", "?unknown&db=1", "?unknown&row=1"} {
				if found := list.FindStringSubmatch(send(t, s, method, withKey(path)+query).Body.String()); found != nil {
					known = append(known, regexp.MustCompile(`, | or | and `).Split(found[1], -1)...)
				}
			}
		}
		shared := describedParameters(keyPrefix + "{key}") // other keys have the same parser, and refuse some of these later
		for _, name := range slices.Concat(known, described) {
			switch {
			case !slices.Contains(known, name):
				t.Errorf("%s does not know the parameter %s of its description", path, name)
			case !slices.Contains(described, name) && (!slices.Contains(shared, name) || !strings.HasSuffix(path, "}")):
				t.Errorf("the description of %s lacks the parameter %s", path, name)
			}
		}
	}
}

// describedParameters returns the names of the query parameters of all methods of a path.
func describedParameters(path string) (names []string) {
	for _, o := range conform.Operations()[path] {
		for _, p := range o.Parameters {
			if p.In == "query" {
				names = append(names, p.Name)
			}
		}
	}
	return names
}

func withKey(path string) string {
	return strings.NewReplacer("{key}", "k", "{collection}", "k").Replace(path)
}
