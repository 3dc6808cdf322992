package dynamo

import (
	"cmp"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/public/opaque"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// request is a request with its options.
type request struct {
	core.Request
	kind       opaque.Op         // says which options fit
	timeout    time.Duration     // 0: the default for the size of the value
	lifetime   contract.Lifetime // of the value of a put, or of the key of a change
	met        *QuorumMet        // set at the end, if not nil
	cursor     *string           // of Keys; may be nil
	name       string            // of WithRequestID
	seen       *Context          // of WithSeen; may be nil
	remember   func(*Context)    // of a session; may be nil
	wait       *opaque.Wait      // of a get; may be nil
	collection *string           // of a row; may be nil
	limits     rules.Limits
	err        error // the first error of an argument or option
}

// request returns a request. If an argument is invalid, its err is set.
func (n *Node) request(op core.Op, kind opaque.Op, key string, c *Context, options []Option) *request {
	r := &request{limits: n.service.Limits(), kind: kind}
	var err error
	r.Op = op
	if n.apply(r, options); r.collection == nil {
		r.Key, err = rules.KeyOf(key)
	} else {
		r.Key, err = r.limits.RowOf(*r.collection, []byte(key))
	}
	r.err = cmp.Or(err, r.err)
	r.setContext(cmp.Or(c, r.seen))
	return r
}

// apply applies options to a request. They need their memory only meanwhile, so it comes from a pool.
func (n *Node) apply(r *request, options []Option) {
	if len(options) == 0 {
		return
	}
	o := n.options.Get().(*wrap.Options)
	for _, option := range options {
		option(o)
	}
	r.setOptions(o)
	*o = wrap.Options{}
	n.options.Put(o)
}

// setOptions checks options, and copies them into the request.
func (r *request) setOptions(o *wrap.Options) {
	r.setErr(o.Check(r.kind))
	r.seen, r.remember, r.wait, r.collection = o.Seen, o.Remember, o.Wait, o.Collection
	r.timeout, r.lifetime, r.met, r.cursor, r.name = o.Timeout, o.Lifetime, o.Report, o.Cursor, o.RequestID
	r.Options = core.Options{R: int(o.R), W: int(o.W), Overwrite: o.Overwrite, Latest: o.Latest, WriteID: o.WriteID}
	switch o.Quorum {
	case opaque.QuorumStrict:
		r.Options.Quorum = core.QuorumStrict
	case opaque.QuorumSloppy:
		r.Options.Quorum = core.QuorumSloppy
	case opaque.QuorumLocal:
		r.Options.Quorum = core.QuorumLocal
	case opaque.QuorumEach:
		r.Options.Quorum = core.QuorumEach
	case opaque.QuorumDefault:
	}
	if o.Blocking {
		r.Options.Repair = core.RepairBlocking
	}
	if o.Named {
		r.Options.Repeat = core.RepeatNamed
	}
}

// setErr stores the first error.
func (r *request) setErr(err error) { r.err = cmp.Or(r.err, err) }

// setContext sets the context of a request, unless c is nil.
func (r *request) setContext(c *Context) {
	if c == nil || r.err != nil {
		return
	}
	clock, err := rules.BindContext(wrap.Inner(c), r.Key)
	r.setErr(err)
	r.Context, r.HasContext = clock, true
}

// check completes a request, and returns the first error of its arguments and options.
func (r *request) check() error {
	if r.Op.IsWrite() && !r.Options.OnlyExpiry {
		var err error
		r.Options.Expires, err = r.lifetime.End(time.Now())
		r.setErr(err)
	}
	r.setErr(r.limits.Check(&r.Request))
	return r.err
}
