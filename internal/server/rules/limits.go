package rules

import (
	"cmp"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// The limits of a request's timeout.
const (
	MinTimeout = contract.MinTimeout
	MaxTimeout = contract.MaxTimeout
)

// KeysTimeout is the timeout of a request for a page of keys that sets none. Listing waits while other
// requests are slow.
const KeysTimeout = 30 * time.Second

// Limits says which requests a node accepts from clients, over any protocol.
type Limits struct {
	Replicas      func() int    // returns the cluster's N; r and w must be between 1 and N
	Partitions    func() int    // returns the cluster's number of them, or 0 if the node has no cluster yet
	MaxValueBytes int           // largest value, in bytes
	Timeout       time.Duration // of requests that set none; see DefaultTimeout
}

// DefaultTimeout returns the timeout of a request that sets none. Writes of large values get more
// time.
func (l Limits) DefaultTimeout(q *clientop.Request) time.Duration {
	return min(l.Timeout+id.TransferTime(q.Size()), MaxTimeout)
}

// Refused is the error of a request that was not executed.
type Refused struct {
	Code    contract.Code // CodeInvalidRequest, CodeInvalidContext or CodeTooLarge
	Message string        // what is wrong, and what is allowed
}

// Error returns the message.
func (r *Refused) Error() string { return r.Message }

// Invalidf returns a *Refused for an invalid request.
func Invalidf(format string, args ...any) error {
	return &Refused{Code: contract.CodeInvalidRequest, Message: fmt.Sprintf(format, args...)}
}

// Check returns nil if the node accepts q, or else a *Refused. R and W may be 0, which
// means the configured value. If a client has set an explicit 0, the caller must check it
// with CheckReplicas.
func (l Limits) Check(q *clientop.Request) error {
	if q.Size() > l.MaxValueBytes {
		return l.TooLarge()
	}
	if q.Op.IsGuarded() {
		return cmp.Or(checkGuarded(q), checkOptions(q.Op, &q.Options))
	}
	if q.Options.R != 0 {
		if err := l.CheckReplicas("r", q.Options.R); err != nil {
			return err
		}
	}
	if q.Options.W != 0 {
		if err := l.CheckReplicas("w", q.Options.W); err != nil {
			return err
		}
	}
	return cmp.Or(checkOptions(q.Op, &q.Options), checkCausality(q))
}

// checkOptions returns a *Refused unless an operation takes all options that are set.
func checkOptions(op clientop.Op, o *clientop.Options) error {
	given := o.Given()
	err := op.CheckOptions(given)
	if err == nil && op == clientop.OpGet && o.Typed {
		err = clientop.OpGetFields.CheckOptions(given)
	}
	if err != nil {
		return Invalidf("%v", err)
	}
	return nil
}

// KeyOf returns the key of a client's request, or a *Refused. A key may have any bytes.
func KeyOf[T string | []byte](given T) (kvstore.Key, error) {
	key, err := kvstore.ParseKey(given)
	switch {
	case err == nil:
		return key, nil
	case len(given) == 0:
		return key, Invalidf("the key is empty; it must have 1 to %d bytes", id.MaxKeyBytes)
	}
	return key, &Refused{Code: contract.CodeTooLarge, Message: err.Error()}
}

// CheckReplicas returns an error if n is not allowed as r or w of a request.
func (l Limits) CheckReplicas(name string, n int) error {
	if most := l.Replicas(); n < 1 || n > most {
		return Invalidf("%s is %d; it must be between 1 and %d, the number of replicas of a key in this cluster", name, n, most)
	}
	return nil
}

// CheckTimeout returns an error if d is not allowed as the timeout of a request.
func CheckTimeout(d time.Duration) error {
	if err := contract.CheckTimeout(d); err != nil {
		return Invalidf("%v", err)
	}
	return nil
}

// BindContext returns the clock of a context, or a *Refused if the context belongs to
// another key.
func BindContext(c version.Context, key kvstore.Key) (version.Clock, error) {
	if err := c.For(uint64(key.Position())); err != nil {
		return version.Clock{}, &Refused{Code: contract.CodeInvalidContext, Message: err.Error()}
	}
	return c.Clock, nil
}

// ParseContext returns the clock of a token, or a *Refused if it is malformed or belongs to
// another key.
func ParseContext(token string, key kvstore.Key) (version.Clock, error) {
	c, err := version.ParseContext(token)
	if err != nil {
		return version.Clock{}, &Refused{Code: contract.CodeInvalidContext, Message: err.Error()}
	}
	return BindContext(c, key)
}

// checkCausality checks the combination of context, overwrite, repair and quorum.
func checkCausality(q *clientop.Request) error {
	switch {
	case q.Options.Repair == clientop.RepairBlocking && q.Options.Quorum == clientop.QuorumSloppy:
		return Invalidf("repair=blocking and quorum=sloppy contradict each other: " +
			"only owners vote in a blocking read; use one of them")
	case q.HasContext && q.Options.Overwrite:
		return Invalidf("a context and overwrite contradict each other: " +
			"a context replaces the versions that the client has read, and overwrite replaces all stored versions; use one of them")
	case q.Op == clientop.OpDelete && !q.HasContext && !q.Options.Overwrite:
		return Invalidf("a delete needs a context, which deletes the versions that the client has read, " +
			"or overwrite, which deletes all stored versions")
	}
	return nil
}

// TooLarge returns the *Refused for a value above the limit.
func (l Limits) TooLarge() error {
	return &Refused{Code: contract.CodeTooLarge, Message: fmt.Sprintf("the value has more than %d bytes, "+
		"the limit of this node (MaxValueBytes)", l.MaxValueBytes)}
}

// WriteIDFrom returns the write ID of an idempotency key, or a *Refused. See
// version.WriteIDFrom.
func WriteIDFrom(key string) (version.WriteID, error) {
	w, err := version.WriteIDFrom(key)
	if err != nil {
		return w, Invalidf("%v", err)
	}
	return w, nil
}
