package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// askQuery is the query of a request that other nodes are asked about.
type askQuery struct {
	own     bool // only this node answers
	all     bool // all nodes with partitions are asked
	timeout time.Duration
}

// parseAsk parses a query that may have the allowed parameters. usual is the default timeout.
func parseAsk(rawQuery string, usual time.Duration, allowed ...string) (q askQuery, err error) {
	q.timeout = usual
	err = eachParam(rawQuery, allowed, "", func(name, value string) (err error) {
		switch name {
		case "timeout":
			q.timeout, err = parseTimeout(value)
		case "own":
			q.own, err = parseBool(name, value)
		case "all":
			q.all, err = parseBool(name, value)
		}
		return err
	})
	return q, err
}

func parseBool(name, value string) (bool, error) {
	if value != "true" && value != "false" {
		return false, rules.Invalidf("%s is %q; it must be true or false", name, value)
	}
	return value == "true", nil
}

// nodeQuery is the request that all nodes get. It has a key if it is about one.
type nodeQuery struct {
	key       kvstore.Key
	timeout   time.Duration
	requestID string
	last      time.Duration // how much history an overview has; 0 in other requests
}

// ask gets the JSON of a path, which a key may follow, from another node, which answers only for
// itself. The answer may have up to limit bytes.
func (s *Server) ask(ctx context.Context, addr, path string, q nodeQuery, limit int64, to any) error {
	if addr == "" {
		return errors.New("the address of the node is unknown")
	}
	query := url.Values{"own": {"true"}, "timeout": {q.timeout.String()}}
	if q.last > 0 {
		query.Set("last", q.last.String())
	}
	if q.key.IsRow() {
		query.Set("row", string(q.key.SortKey()))
	}
	r := &nodehttp.Request{
		Addr: addr, Path: peerPrefix + path, Key: string(q.key.Name()), Header: map[string]string{HeaderRequestID: q.requestID}, Query: query.Encode(),
	}
	a, err := s.Peers.Do(ctx, r, limit)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no answer within %v", q.timeout)
	case errors.Is(err, nodehttp.ErrTooLarge):
		return fmt.Errorf("the answer has more than %d bytes; for a key, it has too many siblings to explain", limit)
	case err != nil:
		return err
	case a.Status == http.StatusNotFound && path == overviewPath:
		return errors.New("its console is off")
	case a.Status != http.StatusOK:
		return errors.New(cmp.Or(a.Failure().Message, fmt.Sprintf("status %d", a.Status)))
	}
	if err := json.Unmarshal(a.Body, to); err != nil {
		return fmt.Errorf("the answer is malformed: %w", err)
	}
	return nil
}
