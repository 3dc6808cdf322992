package httpapi

import (
	"io"
	"net/http"
	"regexp"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// maxEmptyBody limits a body that says nothing, in bytes.
const maxEmptyBody = 256

// emptyBody matches what libraries send if a request has no content.
var emptyBody = regexp.MustCompile(`^\s*(\{\s*\}|null)?\s*$`)

// checkNoBody returns an error if a request has content. Its client may have put a prefix, a condition or dry_run there, and
// would lose data if the node ignored it.
func checkNoBody(r *http.Request) error {
	if r.ContentLength == 0 {
		return nil
	}
	if r.ContentLength <= maxEmptyBody {
		body, err := io.ReadAll(io.LimitReader(r.Body, maxEmptyBody+1))
		if err == nil && len(body) <= maxEmptyBody && emptyBody.Match(body) {
			return nil
		}
	}
	return rules.Invalidf("this request takes no body; put its parameters into the query, and a context or condition into a header")
}

// hasNoBody reports whether a delete passes checkNoBody. Otherwise it answers the request.
func (s *Server) hasNoBody(w http.ResponseWriter, r *http.Request) bool {
	err := checkNoBody(r)
	if err != nil {
		s.fail(w, r, refusal(opOf(r), err))
	}
	return err == nil
}
