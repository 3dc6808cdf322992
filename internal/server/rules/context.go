package rules

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// maxCountsBytes limits the counts that a client sends. Beside the counters, they have a few bytes for their head.
const maxCountsBytes = types.MaxContextCounts + 16

// SetContext gives a request its client's context. It returns a *Refused if the context is malformed or belongs to another key.
func SetContext(q *clientop.Request, c version.Context) (err error) {
	if len(c.Counts) > maxCountsBytes || types.CheckCounts(c.Counts) != nil {
		return &Refused{Code: contract.CodeInvalidContext, Message: "malformed context: its amounts of counters are not valid"}
	}
	q.Context, err = BindContext(c, q.Key)
	q.HasContext = err == nil
	if q.Op == clientop.OpPut || q.Op == clientop.OpDelete {
		q.Counts = c.Counts
	}
	return err
}

// SetToken is SetContext for the text of a context.
func SetToken(q *clientop.Request, token string) error {
	c, err := version.ParseContext(token)
	if err != nil {
		return &Refused{Code: contract.CodeInvalidContext, Message: err.Error()}
	}
	return SetContext(q, c)
}

// ClientCode returns the code that a client gets. A replica refuses a write whose context cannot say how much of a counter was read, but
// machines cannot return contract.CodeInvalidContext.
func ClientCode(q *clientop.Request, r *clientop.Result) contract.Code {
	switch {
	case r.Code == contract.CodeRefused && q.Counts != "":
		return contract.CodeInvalidContext
	case r.IsStalled(): // no time limit has passed, and clients retry after this code
		return contract.CodeNotReady
	}
	return r.Code
}

// ContextOf returns the context that a client gets with a result.
func ContextOf(q *clientop.Request, r *clientop.Result) version.Context {
	c := version.ContextAt(uint64(q.Key.Position()), r.Context)
	switch {
	case q.Op == clientop.OpGet:
		return c.WithCounts(r.Counts)
	case q.Op != clientop.OpUpdate:
		// The next write replaces this one, perhaps at a node that has not got it and so does not know its amounts.
		return c.WithCounts(q.Counts)
	case q.WithCounts: // the context covers the whole key, and the result has none of its shares
		return c.WithCounts(types.UnknownCounts)
	}
	return c
}

// ContextAt returns the context of the listed key at a position.
func (c *Content) ContextAt(at ring.Position) version.Context {
	return version.ContextAt(uint64(at), c.Context).WithCounts(c.Counts)
}
