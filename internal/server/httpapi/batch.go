package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// batchPath is the path for many gets, puts and deletes in one request.
const batchPath = "/v1/batch"

const (
	// maxBatch limits the requests of a batch. More would not make them cheaper.
	maxBatch = 1000
	// maxBatchBytes limits the body of a batch, and the values in its answer.
	maxBatchBytes = id.MaxValueBytes
	// batchWindow is how many keys of a batch are in flight at a time. So they share messages and syncs.
	batchWindow = 64
	// batchTime is the time after which a batch begins no further request. The last one can then end before writeTimeout.
	batchTime = rules.MaxTimeout / 2
)

// batchRun executes the requests of a batch.
type batchRun struct {
	*Server
	w     http.ResponseWriter // only for its header, until all requests have ended
	r     *http.Request
	until time.Time
	// attempt is that of all writes.
	attempt attempt

	// These have an element for each request.
	requests []*keyRequest
	results  []batchResultJSON
	releases []func() // of the memory of results; may be nil

	bytes int64 // of the values in results
}

// batch executes many requests for keys, or for the rows of a collection, each with its own outcome. Those for the same key run in order.
func (s *Server) batch(w http.ResponseWriter, r *http.Request) {
	var (
		p  params
		in batchJSON
	)
	err := eachParam(r.URL.RawQuery, []string{"r", "w", "quorum", "repair", "timeout"}, "", func(name, value string) error {
		return s.parseParam(&p, name, value)
	})
	a, attemptErr := parseAttempt(r)
	if err = cmp.Or(err, attemptErr, refuseBatchHeaders(r.Header)); err != nil {
		s.fail(w, r, refusal(clientop.OpPut, err))
		return
	}
	body, release, err := s.bodies.read(byProgress(w, r), r.ContentLength, rules.Limits{MaxValueBytes: maxBatchBytes})
	if refused, ok := errors.AsType[*rules.Refused](err); ok {
		refused.Message = fmt.Sprintf("the batch has more than %d bytes; split it", maxBatchBytes)
	}
	if err == nil {
		defer release()
		example := batchExample
		if patternOf(r.URL.Path) == rowsPrefix {
			example = strings.ReplaceAll(example, `"key"`, `"row"`)
		}
		err = parseBody(body, &in, example)
	}
	if err != nil {
		s.fail(w, r, refusal(clientop.OpPut, err))
		return
	}
	n := len(in.Requests)
	b := &batchRun{
		Server: s, w: w, r: r, until: time.Now().Add(batchTime), attempt: a,
		requests: make([]*keyRequest, n), results: make([]batchResultJSON, n), releases: make([]func(), n),
	}
	defer b.release()
	b.run(r.Context(), b.accept(r.Context(), in.Requests, p))
	s.writeJSON(answerByProgress(w, b.bytes), http.StatusOK, batchResultsJSON{b.results})
}

// refuseBatchHeaders refuses the headers of single requests, which a client could take for applied.
func refuseBatchHeaders(h http.Header) error {
	for _, name := range [...]string{HeaderContext, HeaderSeen, HeaderIdempotencyKey, HeaderReceipts} {
		if h.Get(name) != "" {
			return rules.Invalidf("the %s header does not apply to a batch; each of its requests has context, seen, idempotency_key and receipts", name)
		}
	}
	return refuseConditions(h)
}

// accept parses and checks the requests. It returns the indexes of the valid ones, in a list for each key.
func (b *batchRun) accept(ctx context.Context, all batchRequests, p params) (byKey [][]int) {
	var session *users.Session
	if b.Users != nil {
		session = b.sessionOf(b.r)
	}
	place := make(map[string]int, len(all)) // in byKey
	for i := range all {
		c, err := all[i].parse(p, b.keyOf)
		c.inBatch = true
		if err == nil && c.Op.IsWrite() {
			err = c.setAttempt(b.attempt, all[i].Receipts)
		}
		if err == nil && session != nil {
			err = rules.CheckAccess(ctx, session, users.NeedOfOp(c.Op).In(c.Database()), string(c.Key.Name()))
		}
		if err = cmp.Or(err, b.Limits.Check(&c.Request)); err != nil {
			b.setError(i, refusal(c.Op, err))
			continue
		}
		at, found := place[c.Key.String()]
		if !found {
			at, place[c.Key.String()], byKey = len(byKey), len(byKey), append(byKey, nil)
		}
		b.requests[i], byKey[at] = c, append(byKey[at], i)
	}
	return byKey
}

// keyOf returns the key of a request, or its row if the path names a collection.
func (b *batchRun) keyOf(in *batchRequestJSON) (key kvstore.Key, err error) {
	ofRows := patternOf(b.r.URL.Path) == rowsPrefix
	name, sortKey := in.Key+string(in.KeyBase64), in.Row+string(in.RowBase64)
	switch {
	case ofRows && name != "", !ofRows && sortKey != "":
		return key, rules.Invalidf("the requests of %s have key, and those of %s{collection} have row", batchPath, rowsPrefix)
	case ofRows:
		key, err = b.Limits.RowOf(collectionIn(b.r), []byte(sortKey))
	default:
		key, err = rules.KeyOf(name)
	}
	return key, asInvalid(err)
}

// setResult sets the result of a request.
func (b *batchRun) setResult(i int, result clientop.Result) {
	c := b.requests[i]
	if c.Op == clientop.OpGuardedGet {
		b.setGuardedResult(i, rules.AsValue(&c.Request, result))
		return
	}
	if result.Code == contract.CodeOK && c.Op == clientop.OpGet && !b.setValues(i, rules.Show(nil, result.Set)) {
		return
	}
	if result.Code == contract.CodeOK || result.Code == contract.CodeNotFound {
		b.results[i].Context, b.results[i].Receipt = tokenOf(rules.ContextOf(&c.Request, &result)), c.newReceipt
	}
	if result.Code != contract.CodeOK {
		b.setError(i, failed(c.Op, result))
	}
}

// setGuardedResult is setResult for the get of a guarded key.
func (b *batchRun) setGuardedResult(i int, result clientop.Result) {
	if result.Code != contract.CodeOK {
		b.setError(i, failed(clientop.OpGuardedGet, result))
		return
	}
	if v := result.Guarded; b.setValues(i, []rules.Shown{{Data: v.Data, Expires: v.Expires}}) {
		b.results[i].Version = strconv.FormatUint(v.Version, 10)
	}
}

// setValues sets the values of a get. If they do not fit into the answer or the memory, it sets an error and returns false.
func (b *batchRun) setValues(i int, shown []rules.Shown) (ok bool) {
	size := sizeOf(shown)
	if b.bytes > 0 && b.bytes+size > maxBatchBytes {
		b.setError(i, newFailure(contract.CodeTooLarge, fmt.Sprintf("the values of the batch have more than %d bytes; read this key in another request", maxBatchBytes)))
		return false
	}
	if b.releases[i], ok = b.bodies.hold(size); !ok {
		b.setError(i, failed(clientop.OpGet, clientop.Result{Code: contract.CodeOverloaded}))
		return false
	}
	b.bytes += size
	b.results[i].Values = valuesOf(shown)
	return true
}

func (b *batchRun) setError(i int, f failure) {
	f.RequestID = b.w.Header().Get(HeaderRequestID)
	b.logFailure(b.w, b.r, &f)
	b.results[i].Error = &f
}

func (b *batchRun) release() {
	for _, release := range b.releases {
		if release != nil {
			release()
		}
	}
}
