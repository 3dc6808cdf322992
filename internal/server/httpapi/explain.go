package httpapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/explain"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// explainPrefix is the path before a key to explain.
	explainPrefix = "/v1/explain/"

	// maxExplains limits the keys that are explained at the same time, because each of them
	// needs requests to many nodes.
	maxExplains = 4
)

// explainJSON is the body of /v1/explain/{key}.
type explainJSON struct {
	keyJSON
	sortKeyJSON // if the key is the name of a collection
	explain.Report
}

// explainGuardedJSON is the body of /v1/explain/{key} with the parameter db.
type explainGuardedJSON struct {
	keyJSON
	nodestatus.GuardedKey
}

// explain handles /v1/explain/{key}. With ?own=true it answers with this node's own replica
// only. Otherwise it also asks the other nodes that may store the key.
func (s *Server) explain(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("db") {
		s.explainGuarded(w, r)
		return
	}
	key, own, timeout, err := s.parseExplain(r)
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	st := s.Backend.Status()
	if st.Layouts.Reading() == nil {
		s.fail(w, r, failed(clientop.OpGet, clientop.Result{Code: contract.CodeNotReady}))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	if own {
		c, code := explain.Own(ctx, s.Backend, &st, key, timeout, s.bodies.reserve)
		if code != contract.CodeOK {
			s.fail(w, r, failed(clientop.OpGet, clientop.Result{Code: code}))
			return
		}
		s.writeJSON(w, http.StatusOK, c)
		return
	}
	if !s.explains.TryAcquire(1) {
		s.fail(w, r, failed(clientop.OpGet, clientop.Result{Code: contract.CodeOverloaded}))
		return
	}
	defer s.explains.Release(1)
	q := nodeQuery{key: key, timeout: timeout, requestID: w.Header().Get(HeaderRequestID)}
	report := explain.Key(&st, key, s.askReplica(ctx, &st, q))
	s.writeJSON(w, http.StatusOK, explainJSON{keyOf(key.Name()), sortKeyOf(key), *report})
}

// askReplica returns a function that reads this node's replica itself, and asks other nodes for theirs.
func (s *Server) askReplica(ctx context.Context, st *telemetry.ClusterStatus, q nodeQuery) explain.Ask {
	return func(node id.Node, addr string) (*explain.Replica, error) {
		if node != st.Self {
			held := new(explain.Replica)
			return held, s.ask(ctx, addr, explainPrefix, q, explain.MaxReplicaBytes, held)
		}
		held, code := explain.Own(ctx, s.Backend, st, q.key, q.timeout, s.bodies.reserve)
		if code != contract.CodeOK {
			return nil, errors.New(rules.Explain(clientop.OpGet, clientop.Result{Code: code}))
		}
		return held, nil
	}
}

// parseExplain parses the key and the query of an explain request.
func (s *Server) parseExplain(r *http.Request) (key kvstore.Key, own bool, timeout time.Duration, err error) {
	var q askQuery
	if key, err = s.parseKeyOrRow(r); err == nil {
		q, err = parseAsk(r.URL.RawQuery, s.Limits.Timeout, "row", "own", "timeout")
	}
	return key, q.own, q.timeout, err
}

// explainGuarded handles /v1/explain/{key}?db=N.
func (s *Server) explainGuarded(w http.ResponseWriter, r *http.Request) {
	get, timeout, err := s.parseExplainGuarded(r)
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGuardedGet, err))
		return
	}
	st := s.Backend.Status()
	if st.Layouts.Newest() == nil {
		s.fail(w, r, failed(clientop.OpGuardedGet, clientop.Result{Code: contract.CodeNotReady}))
		return
	}
	out := explainGuardedJSON{keyOf(get.Key.Bytes()), explain.Guarded(r.Context(), s.Backend, &st, get, timeout)}
	s.writeJSON(w, http.StatusOK, out)
}

// parseExplainGuarded returns the read of the key that is to be explained.
func (s *Server) parseExplainGuarded(r *http.Request) (get *clientop.Request, timeout time.Duration, err error) {
	get, timeout = &clientop.Request{Op: clientop.OpGuardedGet, Guarded: new(clientop.Guarded)}, s.Limits.Timeout
	if get.Key, err = parseKey(r.URL.EscapedPath()); err != nil {
		return nil, 0, err
	}
	err = eachParam(r.URL.RawQuery, []string{"db", "timeout"}, "", func(name, value string) (err error) {
		if name == "timeout" {
			timeout, err = parseTimeout(value)
		} else {
			get.Guarded.Database, err = parseDatabase(name, value)
		}
		return err
	})
	return get, timeout, err
}
