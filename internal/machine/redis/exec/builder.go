package exec

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

const (
	// maxMatchSteps limits the time for matching a pattern, during which other commands for the key wait.
	maxMatchSteps = 1 << 27
	// shortPattern is the length up to which a pattern is allowed with any key. Few patterns need as many steps as they could.
	shortPattern = 64
)

// maxPattern returns the length of the longest pattern for a scan of these fields.
func (f fields) maxPattern() int {
	nameBytes := 1
	for i := range f {
		nameBytes += 1 + len(f[i].Name)
	}
	return max(shortPattern, maxMatchSteps/nameBytes)
}

// fieldsFor returns the fields of a stored set or hash that the reply to a query needs. valid is false if it cannot read them.
func (r *Reader) fieldsFor(q Query, data []byte) (f fields, valid bool) {
	stored, valid := kinds.OpenFields(data)
	switch {
	case !valid:
		return nil, false
	case r.Form == Named:
		return stored.Pick(named(q.Names...))
	}
	return stored.All()
}

// run is the handler of a Reader. If the command takes several keys, args repeat the first one.
func (r *Reader) run(k *key, args [][]byte) Reply {
	q, line := r.Parse(args)
	if line != "" {
		return Error(line)
	}
	v := k.view()
	if v.Kind == r.Kind && r.ReadsFields() {
		f, valid := r.fieldsFor(q, k.Data)
		if !valid {
			return Error(errUnreadable)
		}
		v.Fields, v.maxPattern = f, f.maxPattern()
	}
	k.out = builder{valueBytes: len(k.Data)}
	switch r.Form {
	case KeyCount:
		if !k.Exists() {
			return count(0)
		}
		return count(1 + len(args))
	case KeyList:
		k.out.Begin(KindArray, 1+len(args))
		for range 1 + len(args) {
			r.Answer(&k.out, v, q)
		}
	default:
		r.Answer(&k.out, v, q)
	}
	if k.out.size > MaxReplyBytes {
		return TooLargeReply()
	}
	return k.out.reply
}

// view returns the key without its fields.
func (k *key) view() View {
	return View{Kind: k.Kind(), Data: k.Data, Expires: k.Expires, Now: k.Now, left: k.Left, inScript: k.InScript}
}

// builder is an Output that builds a Reply.
type builder struct {
	valueBytes int // size of the stored value
	reply      Reply
	open       *Reply // the array, set or map that gets the next item; nil: none has begun
	size       int    // of all items in bytes; those beyond MaxReplyBytes are dropped
}

func (b *builder) Null()              { b.add(Reply{}) }
func (b *builder) Status(text string) { b.add(Status(text)) }
func (b *builder) Error(line string)  { b.add(Error(line)) }
func (b *builder) Integer(n int64)    { b.add(Integer(n)) }

// Bulk copies a part of the value, so that the reply does not keep the whole value in memory.
func (b *builder) Bulk(data []byte) {
	if added := b.add(Bulk(data)); added != nil && len(data) < b.valueBytes {
		added.Data = bytes.Clone(data)
	}
}

func (b *builder) Begin(kind Kind, items int) {
	if added := b.add(Reply{Kind: kind, Items: make([]Reply, 0, min(items, MaxReplyBytes/ItemBytes))}); added != nil {
		b.open = added
	}
}

// add adds r to the reply and returns its place there, or nil if the reply is too large.
func (b *builder) add(r Reply) *Reply {
	if b.open == nil {
		b.reply = r
		return &b.reply
	}
	if b.size += r.Size(); b.size > MaxReplyBytes {
		return nil
	}
	b.open.Items = append(b.open.Items, r)
	return &b.open.Items[len(b.open.Items)-1]
}
