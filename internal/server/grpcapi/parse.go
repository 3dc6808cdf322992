package grpcapi

import (
	"cmp"
	"math"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The parsed requests refer to the values in their messages, but not to keys, contexts and write IDs.

// keyed is implemented by the messages of all requests for one key.
type keyed interface {
	GetKey() []byte
	GetQuorum() dynamov1.QuorumKind
}

// parseKey adds the kind of quorum to q, and the key unless q has that of a row.
func parseKey(q *clientop.Request, m keyed) (err error) {
	if q.Key.IsZero() {
		q.Key, err = rules.KeyOf(m.GetKey())
	}
	if err == nil {
		q.Options.Quorum, err = quorumOf(m.GetQuorum())
	}
	return err
}

// readRequest is a GetRequest, a FieldsRequest or a GetExpiryRequest.
type readRequest interface {
	keyed
	GetR() uint32
	GetBlockingRepair() bool
	GetSeen() []byte
}

// valuesRequest is the message of a read that can return values: a GetRequest, KeysRequest or RangeRequest.
type valuesRequest interface {
	GetR() uint32
	GetQuorum() dynamov1.QuorumKind
	GetLatest() bool
}

// optionsOf returns the options that all reads of values have.
func optionsOf(m valuesRequest) (clientop.Options, error) {
	quorum, err := quorumOf(m.GetQuorum())
	return clientop.Options{R: int(m.GetR()), Quorum: quorum, Latest: m.GetLatest()}, err
}

func (s *Service) parseGet(q *clientop.Request, m *dynamov1.GetRequest) (err error) {
	q.Options, err = optionsOf(m)
	return cmp.Or(s.parseRead(q, m), err)
}

func (s *Service) parseRead(q *clientop.Request, m readRequest) error {
	q.Op, q.Options.R = clientop.OpGet, int(m.GetR())
	if m.GetBlockingRepair() {
		q.Options.Repair = clientop.RepairBlocking
	}
	if err := parseKey(q, m); err != nil {
		return err
	}
	return cmp.Or(parseContext(q, m.GetSeen()), s.Limits.Check(q))
}

func (s *Service) parsePut(q *clientop.Request, m *dynamov1.PutRequest) error {
	q.Op, q.Value = clientop.OpPut, m.Value
	return cmp.Or(parseLifetime(q, m.Ttl, m.Expires), s.parseWrite(q, m))
}

// parseLifetime adds the fields ttl and expires of a put or an update to q.
func parseLifetime(q *clientop.Request, ttl uint64, expires int64) (err error) {
	if ttl != 0 || expires != 0 {
		err = q.SetLifetime(lifetimeOf(ttl, expires), time.Now())
	}
	return err
}

// lifetimeOf returns the lifetime in the fields ttl and expires of a put.
func lifetimeOf(ttl uint64, expires int64) contract.Lifetime {
	l := contract.Lifetime{TTL: time.Duration(min(ttl, math.MaxInt64))}
	if expires != 0 {
		l.Expires = time.Unix(0, expires)
	}
	return l
}

func (s *Service) parseDelete(q *clientop.Request, m *dynamov1.DeleteRequest) error {
	q.Op = clientop.OpDelete
	return s.parseWrite(q, m)
}

// write is implemented by the messages of puts and deletes.
type write interface {
	keyed
	GetContext() []byte
	GetOverwrite() bool
	GetW() uint32
	GetWriteId() []byte
}

func (s *Service) parseWrite(q *clientop.Request, m write) error {
	q.Options.W, q.Options.Overwrite = int(m.GetW()), m.GetOverwrite()
	if err := parseKey(q, m); err != nil {
		return err
	}
	return cmp.Or(parseWriteID(q, m.GetWriteId()), parseContext(q, m.GetContext()), s.Limits.Check(q))
}

// parseContext adds the context with this binary form to q, unless it is empty.
func parseContext(q *clientop.Request, token []byte) error {
	if len(token) == 0 {
		return nil
	}
	c, err := version.DecodeContext(token)
	if err != nil {
		return &rules.Refused{Code: contract.CodeInvalidContext, Message: err.Error()}
	}
	return rules.SetContext(q, c)
}

// known converts an enum of the API to the type of the node, which has the same numbers. It returns 0 for a number that
// is negative or above last.
func known[E ~int32, T ~uint8](e E, last T) T {
	if e < 0 || e > E(last) {
		return 0
	}
	return T(e)
}

func quorumOf(k dynamov1.QuorumKind) (clientop.Quorum, error) {
	if k < 0 || k > dynamov1.QuorumKind_QUORUM_KIND_EACH {
		return 0, rules.Invalidf("quorum is %d; it must be between 0 and %d: as configured, sloppy, strict, local or each", k, dynamov1.QuorumKind_QUORUM_KIND_EACH)
	}
	return clientop.Quorum(k), nil // the numbers are the same
}

// parseWriteID adds a write ID to q, unless it is empty.
func parseWriteID(q *clientop.Request, b []byte) error {
	if len(b) == 0 {
		return nil
	}
	if size := len(q.Options.WriteID); len(b) != size {
		return rules.Invalidf("the write ID has %d bytes; it must have %d or none", len(b), size)
	}
	if q.Options.WriteID = version.WriteID(b); q.Options.WriteID.IsZero() {
		return rules.Invalidf("the write ID is all zeros, which means no write ID; use a random one")
	}
	return nil
}

// timeoutOf returns the timeout of a request in a stream, which the client sends in
// nanoseconds.
func (s *Service) timeoutOf(q *clientop.Request, ns uint64) (time.Duration, error) {
	if ns == 0 {
		return s.defaultTimeout(q), nil
	}
	d := time.Duration(min(ns, uint64(2*rules.MaxTimeout))) // avoids an overflow; the limit is still too long
	return d, rules.CheckTimeout(d)
}
