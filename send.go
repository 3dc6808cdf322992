package dynamo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/host/wholenode"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// sender executes the requests of a node's calls in this process. It implements calls.Sender.
type sender struct {
	*Node
	list rules.Lister
}

func (s sender) Closed() <-chan struct{} { return s.Done() }

func (s sender) Send(ctx context.Context, q *calls.Request) (calls.Result, error) {
	var r calls.Result
	var e *Error
	if q.Op.HasPages() {
		r, e = s.sendPage(ctx, q)
	} else {
		r, e = s.sendSingle(ctx, q)
	}
	if e != nil {
		e.RequestID = q.RequestID
		return calls.Result{State: r.State, Attempts: r.Attempts}, e
	}
	return r, nil
}

// sendSingle executes a request for one key or row.
func (s sender) sendSingle(ctx context.Context, q *calls.Request) (calls.Result, *Error) {
	r, err := translate(q, s.service.Limits())
	if err != nil {
		return calls.Result{}, refused(q.Op, err)
	}
	if errors.Is(ctx.Err(), context.Canceled) { // the node would begin the request before it looks at ctx
		return calls.Result{}, calls.NotExecuted(q, context.Canceled, "")
	}
	result, err := s.execute(ctx, r, q)
	if err != nil {
		e := s.unavailable(q.Op.String(), err)
		e.Outcome = outcomeOf(q.Op, clientop.NotWritten)
		return calls.Result{}, e
	}
	attempts := s.attemptsOf(ctx, q, &result)
	result = rules.AsValue(r, result)
	quorum := calls.ReportQuorum(q, result.Acknowledged, result.Fallbacks, result.Required)
	readsMissingKey := result.Code == contract.CodeNotFound && (q.Op == clientop.OpGet || q.Op == clientop.OpGuardedGet)
	if result.Code != contract.CodeOK && !readsMissingKey {
		out, e := s.failure(ctx, q, r.Key, &result)
		out.Attempts = attempts
		return out, e
	}
	out, e := resultOf(q, r, &result)
	out.Quorum, out.Attempts = quorum, attempts
	return out, e
}

// attemptsOf returns what the attempts at a write may have left.
func (s sender) attemptsOf(ctx context.Context, q *calls.Request, r *clientop.Result) calls.Attempts {
	a := calls.Attempts{Written: r.Context, Latest: r.Attempts, Abandoned: r.Abandoned != nil || r.Outcome == clientop.Unknown}
	if r.Outcome != clientop.Written {
		a.Written = version.Clock{}
	}
	if r.Outcome == clientop.Unknown && errors.Is(ctx.Err(), context.Canceled) { // the node goes on until the timeout
		a.QuietAt = time.Now().Add(within(ctx, cmp.Or(q.Timeout, s.service.Limits().Timeout+id.TransferTime(len(q.Value)))))
	}
	return a
}

// translate returns the request that the machines get, or a *rules.Refused.
func translate(q *calls.Request, limits rules.Limits) (r *clientop.Request, err error) {
	r = &clientop.Request{Op: q.Op.Base(), Options: q.Options, BeginBy: core.Never} // if the node stands still, its caller does too
	r.Earlier, r.NodeRetries = q.Earlier, true
	if q.Collection == nil {
		r.Key, err = rules.KeyOf(q.Key)
	} else {
		r.Key, err = limits.RowOf(*q.Collection, []byte(q.Key))
	}
	if err == nil && q.Context != nil {
		err = rules.SetContext(r, calls.UnwrapContext(q.Context))
	}
	return r, cmp.Or(err, setArguments(r, q), limits.Check(r))
}

// setArguments gives r the arguments of the operation of q.
func setArguments(r *clientop.Request, q *calls.Request) (err error) {
	database := q.DatabaseOrNone()
	write := clientop.GuardedWrite{If: q.If.Kind, Version: q.If.Version, Losses: q.Losses}
	switch q.Op {
	case clientop.OpPut:
		r.Value = q.Value
		err = r.SetLifetime(q.Lifetime, time.Now())
	case clientop.OpUpdate:
		r.Update = new(q.Update)
		err = r.SetLifetime(q.Lifetime, time.Now())
	case clientop.OpGetFields:
		r.Options.Typed, r.Names = true, types.NamesOf(q.Names...)
	case clientop.OpGetExpiry, clientop.OpGuardedGetExpiry:
		rules.ReadExpiry(r, database)
	case clientop.OpSetExpiry, clientop.OpGuardedSetExpiry:
		err = rules.SetExpiry(r, database, q.Lifetime, time.Now())
	case clientop.OpGuardedGet, clientop.OpGuardedDelete:
		r.Guarded = &clientop.Guarded{Database: database, Write: write}
	case clientop.OpGuardedWrite:
		err = rules.SetGuardedValue(&write, q.Value, q.Lifetime, time.Now())
		r.Guarded = &clientop.Guarded{Database: database, Write: write}
	case clientop.OpHit:
		err = rules.SetHit(r, q.Amount, q.Window)
	case clientop.OpGuardedAdd:
		r.Guarded = &clientop.Guarded{Database: database, Write: write}
		err = rules.SetGuardedAdd(r, q.Amount, q.Lifetime, time.Now())
	default: // a get or delete has no arguments
	}
	return err
}

// execute gives the node r, which is the translation of q. A get that waits is repeated.
func (s sender) execute(ctx context.Context, r *clientop.Request, q *calls.Request) (clientop.Result, error) {
	timeout := cmp.Or(q.Timeout, s.service.Limits().DefaultTimeout(r))
	if q.Wait == nil {
		return s.service.Do(ctx, r, within(ctx, timeout))
	}
	watches, err := s.service.Watches()
	if err != nil {
		return clientop.Result{}, err
	}
	waiter, err := watches.Admit(rules.WaitingClient{})
	if err != nil {
		return clientop.NotExecuted(contract.CodeOverloaded), nil
	}
	defer waiter.Close()
	result, err := waiter.Await(ctx, r, rules.WaitWhile(q.Wait.Tag, q.Wait.For), func(again *clientop.Request) clientop.Result {
		return backend{s.service}.Do(ctx, again, within(ctx, timeout))
	})
	if ctx.Err() != nil {
		result = clientop.NotExecuted(contract.CodeTimeout)
	}
	return result, err
}

// within returns the timeout of a request, or the time until a little before the deadline of ctx if
// that is shorter.
func within(ctx context.Context, timeout time.Duration) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return timeout
	}
	left := time.Until(deadline)
	return min(timeout, left-min(calls.AnswerMargin, left/10))
}

// failure returns the error of a request for a key, and what a guarded key has if the caller wants to know that.
func (s sender) failure(ctx context.Context, q *calls.Request, key kvstore.Key, r *clientop.Result) (out calls.Result, e *Error) {
	e = failed(ctx, q.Op.Base(), *r)
	if r.Code == contract.CodeStopped {
		e.Cause = s.Err()
	}
	if open := rules.OpenBreakers(backend{s.service}, key, r.Code); len(open) > 0 {
		e.Detail, e.Cause = e.Detail+rules.ExplainBreakers(open), errors.Join(e.Cause, ErrBreakerOpen)
	}
	if q.Present && r.Code == contract.CodeConditionFailed && rules.IsReadable(r.Guarded) {
		out.State = stateOf(r.Guarded)
	}
	return out, e
}

// resultOf converts the result of a request for a key that has succeeded.
func resultOf(q *calls.Request, translated *clientop.Request, r *clientop.Result) (out calls.Result, _ *Error) {
	wantsContext := q.Remember != nil
	switch q.Op {
	case clientop.OpGet:
		var few [2]rules.Shown // saves an allocation, because most keys have one value
		out.Values, wantsContext = versionsOf(rules.Show(few[:0], r.Set)), true
	case clientop.OpPut, clientop.OpDelete:
		wantsContext = true
	case clientop.OpGetFields:
		out.Type, out.Fields = types.ReadAs(r.Set, time.Now().UnixNano(), q.Type)
		for i := range out.Fields {
			out.Fields[i].Value = bytes.Clone(out.Fields[i].Value) // the caller may change it
		}
	case clientop.OpUpdate:
		out.Number = r.Number
	case clientop.OpHit, clientop.OpGuardedAdd:
		out.State = &calls.State{Number: r.Number, Left: r.WindowLeft}
	case clientop.OpGuardedGet, clientop.OpGuardedWrite, clientop.OpGuardedDelete:
		if r.Code == contract.CodeNotFound {
			return calls.Result{State: new(calls.State)}, nil
		}
		out.State = stateOf(r.Guarded)
	default: // an expiry
		e := rules.ExpiryOf(q.Op.Base(), r, time.Now())
		if !e.Exists {
			return out, calls.NotExecuted(q, ErrKeyNotFound, "")
		}
		return calls.Result{State: &calls.State{Expires: e.At, Left: e.Left}}, nil
	}
	if wantsContext {
		out.Context = calls.WrapContext(rules.ContextOf(translated, r))
	}
	return out, nil
}

func stateOf(v *clientop.GuardedValue) *calls.State {
	return &calls.State{Version: v.Version, Data: bytes.Clone(v.Data), Expires: v.Expires}
}

func versionsOf(shown []rules.Shown) []Version {
	out := make([]Version, len(shown))
	for i, v := range shown {
		calls.SetVersion(&out[i], bytes.Clone(v.Data), v.Clock, v.Timestamp, v.Expires)
	}
	return out
}

// sendPage executes a request for a page of a list, range or watch.
func (s sender) sendPage(ctx context.Context, q *calls.Request) (calls.Result, *Error) {
	watches, err := s.service.Watches()
	if err != nil {
		return calls.Result{}, s.unavailable(q.Op.String(), err)
	}
	var page calls.Result
	var result clientop.Result
	switch {
	case q.Op.IsList():
		page, result, err = s.listPage(ctx, q)
	case q.Op == clientop.OpWatch:
		page, result, err = s.watchPage(ctx, q, watches)
	default:
		page, result, err = s.rangePage(ctx, q)
	}
	if err != nil {
		return page, refused(q.Op, err)
	}
	return page, failed(ctx, q.Op.Base(), result)
}

func (s sender) listPage(ctx context.Context, q *calls.Request) (out calls.Result, result clientop.Result, err error) {
	if err := s.service.Limits().Check(&clientop.Request{Op: q.Op.Base(), Options: q.Options}); err != nil {
		return out, result, err
	}
	page, result, err := s.list(ctx, backend{s.service}, rules.KeysQuery{
		Database: q.DatabaseOrNone(), Collections: q.Op == clientop.OpListCollections, Prefix: []byte(q.Key), Cursor: q.At, Values: q.ListsValues(),
		Options: q.Options, Timeout: within(ctx, cmp.Or(q.Timeout, rules.KeysTimeout)),
	})
	if !q.ListsValues() {
		return calls.Result{Keys: contract.Strings(page.Keys), Next: page.Cursor}, result, err
	}
	out = calls.Result{Entries: make([]Entry, len(page.Keys)), Next: page.Cursor}
	for i, key := range page.Keys {
		out.Entries[i] = entryOf(key, ring.Hash(key), &page.Contents[i])
	}
	return out, result, err
}

// rangePage reads or counts the rows of a page.
func (s sender) rangePage(ctx context.Context, q *calls.Request) (calls.Result, clientop.Result, error) {
	limits := s.service.Limits()
	query := rules.RangeQuery{
		Collection: *q.Collection, From: []byte(q.From), To: []byte(q.To), Prefix: []byte(q.Key), Reverse: q.Reverse,
		Limit: q.Limit, Cursor: q.At, Options: q.Options, Timeout: within(ctx, cmp.Or(q.Timeout, limits.Timeout)),
	}
	if q.Op == clientop.OpCount {
		counted, result, err := rules.CountRows(ctx, backend{s.service}, limits, query)
		return calls.Result{Rows: counted.Rows, Next: counted.Cursor}, result, err
	}
	page, result, err := rules.ReadRange(ctx, backend{s.service}, limits, query)
	return calls.Result{Entries: entriesOfRows(page.Rows), Next: page.Cursor}, result, err
}

func (s sender) watchPage(ctx context.Context, q *calls.Request, watches *rules.Watches) (out calls.Result, result clientop.Result, err error) {
	waiter, err := watches.Admit(rules.WaitingClient{Watches: true})
	if err != nil {
		return out, result, err
	}
	defer waiter.Close()
	b, result, err := waiter.Next(ctx, s.service.Limits(), rules.WatchQuery{
		Collection: *q.Collection, Prefix: []byte(q.Key), Cursor: q.At, Wait: q.Await, R: q.R, Quorum: q.Quorum,
	})
	if b == nil {
		return out, result, err
	}
	return calls.Result{Entries: entriesOfRows(b.Rows), Watch: b.WatchState, Next: b.Cursor}, clientop.Result{Code: contract.CodeOK}, nil
}

func entriesOfRows(rows []rules.Row) []Entry {
	out := make([]Entry, len(rows))
	for i := range rows {
		out[i] = entryOf(rows[i].Key.SortKey(), rows[i].Key.Position(), &rows[i].Content)
	}
	return out
}

// entryOf returns the key or the row at a position with its content.
func entryOf(key []byte, at ring.Position, c *rules.Content) Entry {
	e := calls.NewEntry(key, c.Type, c.Fields, c.Expires)
	if e.Version, e.Omitted = c.Version, c.Omitted; len(c.Values) > 0 {
		e.Values = versionsOf(c.Values)
	}
	if !c.Context.IsEmpty() {
		e.Context = calls.WrapContext(c.ContextAt(at))
	}
	return e
}

// backend is the node as a backend of package rules.
type backend struct{ *wholenode.Service }

// Do implements rules.Backend.
func (b backend) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	r, err := b.Service.Do(ctx, q, timeout)
	if err != nil {
		r.Code = contract.CodeOf(err)
	}
	return r
}

// Refuses implements rules.Backend. Do refuses requests.
func (backend) Refuses(clientop.Connection, clientop.Op, kvstore.Key, time.Duration) contract.Code {
	return contract.CodeOK
}

// Status implements rules.Backend.
func (b backend) Status() telemetry.ClusterStatus {
	st, _ := b.Service.Status() // empty if the node does not run
	return st
}
