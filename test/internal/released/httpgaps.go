package released

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

var (
	// knownPath matches the paths in a node's answer to an unknown one.
	knownPath = regexp.MustCompile(`/[a-z0-9/-]+(\.json)?(\{key\})?`)
	// knownParameters matches the list of parameters in a node's answer to an unknown one.
	knownParameters = regexp.MustCompile(`(?:it must be|; use) ([a-z_]+(?:(?:, | or | and )[a-z_]+)+)`)
	parameter       = regexp.MustCompile(`[a-z_]+`)
)

// httpGaps returns an error for each route, method and parameter that a node has and the requests lack. The node names
// them itself: it lists its paths in the answer to an unknown one, and does the same with methods and parameters.
func httpGaps(ctx context.Context, node testclient.Client, all []httpRequest) error {
	unknown, err := node.Do(ctx, http.MethodGet, "/nowhere", nil, nil)
	if err != nil {
		return err
	}
	paths := knownPath.FindAllString(strings.ReplaceAll(string(unknown.Body), "{collection}", "{key}"), -1)
	if len(paths) < 20 {
		return fmt.Errorf("a node lists only %d paths: %s", len(paths), unknown.Body)
	}
	var faults []error
	// Paths with the same parameters share their parser, so a request to one of them is enough.
	byParameters := make(map[string][]httpRequest)
	for _, path := range paths {
		requests := slices.DeleteFunc(slices.Clone(all), func(q httpRequest) bool { return !q.isFor(path) })
		methods, err := methodsOf(ctx, node, path)
		if err != nil {
			return err
		}
		for _, method := range methods {
			same := slices.DeleteFunc(slices.Clone(requests), func(q httpRequest) bool { return q.method != method })
			if len(same) == 0 {
				faults = append(faults, fmt.Errorf("scripts/http.txt has no %s %s, which the program serves", method, path))
			}
			parameters, err := parametersOf(ctx, node, method, path)
			if err != nil {
				return err
			}
			byParameters[parameters] = append(byParameters[parameters], same...)
		}
	}
	for parameters, requests := range byParameters {
		if len(requests) == 0 {
			continue // the route is reported above
		}
		for _, name := range parameter.FindAllString(parameters, -1) {
			if !slices.Contains([]string{"or", "and", "each"}, name) && !slices.ContainsFunc(requests, func(q httpRequest) bool { return q.hasParameter(name) }) {
				faults = append(faults, fmt.Errorf("scripts/http.txt has no request with %s to %s", name, requests[0].path))
			}
		}
	}
	return errors.Join(faults...)
}

// isFor reports whether the request is for a path, which may end with {key}.
func (q *httpRequest) isFor(path string) bool {
	own, _, _ := strings.Cut(q.path, "?")
	prefix, takesKey := strings.CutSuffix(path, "{key}")
	return own == path || takesKey && strings.HasPrefix(own, prefix)
}

func (q *httpRequest) hasParameter(name string) bool {
	_, query, _ := strings.Cut(q.path, "?")
	return slices.ContainsFunc(strings.Split(query, "&"), func(p string) bool { return p == name || strings.HasPrefix(p, name+"=") })
}

// methodsOf returns the methods that a path allows, without HEAD.
func methodsOf(ctx context.Context, node testclient.Client, path string) ([]string, error) {
	a, err := node.Do(ctx, http.MethodPatch, strings.Replace(path, "{key}", "one", 1), nil, nil)
	if a.Status != http.StatusMethodNotAllowed {
		return []string{http.MethodGet}, err // the path allows any
	}
	methods := strings.Split(a.Header.Get("Allow"), ", ")
	return slices.DeleteFunc(methods, func(m string) bool { return m == http.MethodHead }), err
}

// parametersOf returns the parameters that a route knows, as a node lists them, or nothing.
func parametersOf(ctx context.Context, node testclient.Client, method, path string) (string, error) {
	a, err := node.Do(ctx, method, strings.Replace(path, "{key}", "one", 1)+"?nonsense=1", nil, nil)
	if list := knownParameters.FindSubmatch(a.Body); list != nil && a.Status == http.StatusBadRequest {
		return string(list[1]), err
	}
	return "", err
}
