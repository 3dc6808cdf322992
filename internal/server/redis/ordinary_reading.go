package redis

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// fewNames is for how many names it is faster not to read all fields.
const fewNames = 16

// readingHandlers returns the handlers of database 100 for the commands that only read. They fetch the keys, and leave arguments
// and replies to an exec.Reader.
func readingHandlers() map[string]handler {
	all := map[string]handler{}
	for _, reader := range exec.Readers() {
		switch {
		case reader.Form == exec.KeyList:
			all[reader.Name] = readValues(&reader)
		case reader.Form == exec.KeyCount:
			all[reader.Name] = countExisting
		case reader.ReadsFields():
			all[reader.Name] = readFields(&reader)
		default:
			all[reader.Name] = readKey(&reader)
		}
	}
	return all
}

// readKey returns the handler of a command that needs a string, or the type and TTL of any key.
func readKey(reader *exec.Reader) handler {
	replyTo := func(q exec.Query) func(*call, *writer) {
		return func(c *call, w *writer) {
			v := c.first.view(reader)
			c.countLookup(v.Kind != kinds.None)
			reader.Answer(output{w}, v, q)
		}
	}
	withoutArgs := replyTo(exec.Query{}) // saves GET an allocation
	return func(c *call, args [][]byte) {
		c.reply = withoutArgs
		if len(args) > 2 {
			q, line := reader.Parse(args[2:])
			if line != "" {
				c.fail(line)
				return
			}
			c.reply = replyTo(q)
		}
		if reader.Kind == kinds.String {
			c.get(c.key, nil)
		} else {
			c.add(c.key).readHead(nil)
		}
	}
}

// view returns what a reader needs of the key that readKey has fetched.
func (r *request) view(reader *exec.Reader) exec.View {
	switch {
	case reader.Form == exec.Expiry:
		return exec.View{Kind: kinds.OfOrdinary(r.typ()), Expires: types.ExpiryOf(r.result.Set, now()), Now: now()}
	case reader.Kind == kinds.None:
		return exec.View{Kind: kinds.OfOrdinary(r.typ())}
	}
	if v := r.value(); v != nil {
		return exec.View{Kind: kinds.String, Data: v.Data}
	}
	return exec.View{}
}

// readFields returns the handler of a command for a set or hash.
func readFields(reader *exec.Reader) handler {
	return func(c *call, args [][]byte) {
		q, line := reader.Parse(args[2:])
		if line != "" {
			c.fail(line)
			return
		}
		if c.reserve(clientop.OpGet, bytesOf(q.Names)) {
			q.Names = cloneAll(q.Names)
			c.answerFromFields(reader, q)
		}
	}
}

// answerFromFields starts to read a set or hash, and replies with the reader's answer.
func (c *call) answerFromFields(reader *exec.Reader, q exec.Query) {
	c.add(c.key).readOnly(types.NamesOf(q.Names...), func(r *request) {
		typ, fields := r.fields(reader.Kind.Type(), q.Names)
		c.countLookup(typ != types.None)
		if len(q.Names) > 1 { // a name may be repeated, and then its value is too
			c.reserve(clientop.OpGet, replySize(fields, q.Names))
		}
		c.reply = func(_ *call, w *writer) {
			reader.Answer(output{w}, exec.View{Kind: kinds.OfOrdinary(typ), Fields: fields}, q)
		}
	})
}

// fields returns the type and the fields that a request for a type has read. If there are names, it may leave out other fields.
func (r *request) fields(as types.Type, names [][]byte) (types.Type, []types.Field) {
	if len(names) > 0 && len(names) <= fewNames {
		return types.ReadOnly(r.result.Set, now(), as, names)
	}
	return types.ReadAs(r.result.Set, now(), as)
}

// replySize returns the memory of a reply with a value for each name, in bytes.
func replySize(fields []types.Field, names [][]byte) (n int64) {
	for _, name := range names {
		n += replyEntryBytes + int64(len(syntax.Find(fields, name)))
	}
	return n
}

// readValues returns the handler of MGET. It keeps only strings, so the reader sees a set or hash as a missing key.
func readValues(reader *exec.Reader) handler {
	return func(c *call, args [][]byte) {
		if !c.reserve(clientop.OpGet, int64(c.keys)*replyEntryBytes) {
			return
		}
		values := make([][]byte, c.keys)
		c.reply = func(_ *call, w *writer) {
			w.array(len(values))
			for _, value := range values {
				v := exec.View{Data: value}
				if value != nil {
					v.Kind = kinds.String
				}
				reader.Answer(output{w}, v, exec.Query{})
			}
		}
		for i, key := range args[1:] {
			r := c.next(key)
			if r == nil {
				return
			}
			r.read(func(r *request) {
				v := r.shown()
				c.countLookup(v != nil)
				if v != nil {
					values[i] = notNil(v.Data)
					r.keep()
				}
			})
		}
	}
}

// countExisting counts a key as often as the command names it.
func countExisting(c *call, args [][]byte) {
	found := c.replyCount()
	for _, arg := range args[1:] {
		r := c.next(arg)
		if r == nil {
			return
		}
		r.readHead(func(r *request) {
			c.countLookup(r.typ() != types.None)
			found(r)
		})
	}
}
