package manual

import (
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/conform"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// TestRoutes checks that a node serves each route that the manual names, and that the manual
// and the OpenAPI description name each route that a node lists.
func TestRoutes(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		node := server(testnode.Start(t, "n1", testnode.Config(3)).Addr())
		message := node.ask(t, http.MethodGet, "/unknown")
		if !strings.Contains(message, unknownPath) {
			t.Fatalf("a node answers an unknown path with %s", message)
		}
		route := regexp.MustCompile("`(GET|PUT|POST|DELETE|HEAD) (/[a-z0-9/{}._-]+)")
		named := map[string]bool{}
		for _, p := range pages(t) {
			_, prose := p.split()
			for i, line := range prose {
				for _, m := range route.FindAllStringSubmatch(line, -1) {
					named[m[2]] = true
					if answer := node.ask(t, m[1], m[2]); strings.Contains(answer, unknownPath) {
						t.Errorf("%s:%d: a node does not know %s %s: %s", p.path, i+1, m[1], m[2], answer)
					}
				}
			}
		}
		for _, path := range regexp.MustCompile(`/[a-z0-9/.-]+(\{[a-z]+\})?`).FindAllString(message, -1) {
			if !named[path] {
				t.Errorf("no page names the route %s", path)
			}
			if conform.Operations()[path] == nil && !strings.HasPrefix(path, "/rpc/") {
				t.Errorf("the OpenAPI description lacks the route %s", path)
			}
		}
	})
}

// unknownPath is in the answer to a request with an unknown path, which lists the routes.
const unknownPath = `"code":"no_such_path"`

// server is the address of a node.
type server string

// ask sends a request without a body, and returns the answer if it is an error.
func (s server) ask(t *testing.T, method, path string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+string(s)+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := testnode.HTTP(t).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	var body []byte
	if answer.StatusCode != http.StatusOK { // a watch has no end
		body, err = io.ReadAll(answer.Body)
	}
	if err := errors.Join(err, answer.Body.Close()); err != nil {
		t.Fatal(err)
	}
	return string(body)
}
